package page

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

type keyRow struct {
	Pubkey, Pod, Pool, Detail                   string
	Status                                      status
	Index, Validator, Explorer, Balance, Signed string
	MayRetire, MayPause                         bool
}

var keyStates = [...]struct{ shape, filter string }{
	fsmpb.KeyState_KEY_STATE_GENERATED:  {"wait", "generated"},
	fsmpb.KeyState_KEY_STATE_DEPOSITING: {"wait", "depositing"},
	fsmpb.KeyState_KEY_STATE_FREE:       {"", "free"},
	fsmpb.KeyState_KEY_STATE_HELD:       {"", "assigned"},
	fsmpb.KeyState_KEY_STATE_RESTING:    {"wait", "quarantined"},
	fsmpb.KeyState_KEY_STATE_RETIRED:    {"", "retired"},
	fsmpb.KeyState_KEY_STATE_OFFERED:    {"wait", "offered"},
	fsmpb.KeyState_KEY_STATE_SHARED:     {"", "shared"},
}

func (v *visit) keyRow(k *fsmpb.Key) keyRow {
	k = v.shown(k)
	state := keyStates[k.GetState()]
	row := keyRow{
		Pubkey: httpserver.Hex(k.GetPubkey()), Pod: v.owners(k)[0], Pool: v.poolLabel(fsm.PoolID(k)),
		Status:    status{state.shape, capital(state.filter)},
		Detail:    strings.TrimSuffix(k.GetRetiredReason()+": "+k.GetRetiredDetail(), ": "),
		Validator: validatorStatus(k.GetValidatorStatus()), Balance: billions(k.GetEffectiveBalanceGwei()),
		Signed:    v.epochText(v.signedEpoch(k.GetPubkey())),
		MayRetire: k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED && v.May("retire"),
	}
	v.showPause(&row, k)
	if row.Validator != "" {
		row.Index = strconv.FormatUint(k.GetValidatorIndex(), 10)
	}
	row.Explorer = v.Explorer("validator", cmp.Or(row.Index, row.Pubkey))
	return row
}

// owners returns the names of the pods that use a key. That is the key's holder or, in a shared pool, all pods that the key
// is assigned to. If no pod uses the key, the result is a single empty name.
func (v *visit) owners(k *fsmpb.Key) (names []string) {
	for _, p := range v.call.Shares().PodsOf(k) {
		if k.GetHolder() == nil && v.call.Caller.Sees(p.GetNamespace(), p.GetName()) {
			names = append(names, podName(p))
		}
	}
	if names == nil {
		return []string{owner(k)}
	}
	return names
}

// poolLabel returns the name of a pool, or "" for the default pool.
func (v *visit) poolLabel(id uint32) string {
	if id == 0 {
		return ""
	}
	return v.state.PoolName(id)
}

// validatorStatus converts a status of the Beacon API to words.
func validatorStatus(name string) string {
	return strings.ReplaceAll(strings.TrimSuffix(name, "_ongoing"), "_", " ")
}

// signedEpoch returns the epoch of the key's last signed block or attestation, or -1 if there is none. It ignores entries
// without a signing root, because those are low watermarks and not signatures.
func (v *visit) signedEpoch(pubkey []byte) int64 {
	h := v.state.SigningHistory(pubkey)
	epoch := int64(-1)
	if a := h.GetAttestation(); len(a.GetSigningRoot()) > 0 {
		epoch = httpserver.Int(a.GetTarget())
	}
	b := h.GetBlock()
	chain := v.cfg.Validators.Chain
	if len(b.GetSigningRoot()) > 0 && chain != nil {
		epoch = max(epoch, httpserver.Int(b.GetSlot())/chain.SlotsPerEpoch)
	}
	return epoch
}

func (v *visit) epochText(epoch int64) string {
	chain := v.cfg.Validators.Chain
	switch {
	case epoch < 0:
		return ""
	case chain == nil:
		return "Epoch " + number(epoch)
	}
	present := int64(time.Since(chain.GenesisTime).Seconds()) / chain.SecondsPerSlot / chain.SlotsPerEpoch
	if epoch >= present {
		return "This epoch"
	}
	return count(present-epoch, "epoch ago", "epochs ago")
}
