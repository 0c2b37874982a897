package validators

import (
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
)

// usesOf reports whether a key may be used now for remote signing, for a keystore and for an
// export. The state machine's gate (its central check for every use of a key) decides. If a pod
// holds the key, the answer applies to that pod, and otherwise to any pod that would get the key.
func usesOf(view *fsm.View, k *fsmpb.Key) wire.KeyUses {
	ask := func(purpose fsm.Purpose) wire.KeyUse {
		refusal := view.RefuseUse(k.GetPubkey(), fsm.Use{
			Purpose: purpose, Pod: k.GetHolder(), AnyPod: k.GetState() != fsmpb.KeyState_KEY_STATE_HELD,
			Export: &fsmpb.ExportKeys{Force: true},
		})
		if refusal == nil {
			return wire.KeyUse{Allowed: true}
		}
		detail := strings.ReplaceAll(refusaltext.Of(refusal.Detail), "key "+httpserver.Hex(k.GetPubkey()), "this key")
		detail = strings.Replace(detail, "("+k.GetRetiredReason()+")", "("+conditions.RetiredReason(k)+")", 1)
		return wire.KeyUse{Code: string(refusal.Code), Detail: detail}
	}
	return wire.KeyUses{
		Signer: ask(fsm.ForDuty), Keystore: ask(fsm.ForKeystore), Export: ask(fsm.ForExport),
		WaitEndsAt: httpserver.EndOfWait(view, view.WaitEndsAt(k)),
	}
}
