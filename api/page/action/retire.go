package action

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func retire(r Request) (*Dialog, error) {
	pubkey, err := hex.DecodeString(strings.TrimPrefix(r.Object, "0x"))
	k := r.View.Key(pubkey)
	if err != nil || k == nil {
		return nil, problem.New(problem.NotFound, "the key does not exist")
	}
	name := httpserver.Hex(pubkey)
	risks := retirementRisks(k)
	return &Dialog{
		Title: "Retire key " + name[:10] + "…", Text: "The key is never assigned again.", Reason: true,
		Seen: fmt.Sprint(k.GetState(), k.GetFence()),
		Danger: &Danger{
			Title: "This does not exit the validator", Name: name[:10], Button: "Retire key",
			Text: "Its stake stays deposited and shrinks while the validator does not run. Exit it first with keysteward keys exit." + risks,
		},
		run: func(form url.Values) error {
			return r.Invoke(http.MethodPost, "/v1/keys/"+name+"/retire", wire.Retirement{Reason: form.Get("reason"), Force: risks != ""}, nil)
		},
	}, nil
}

// retirementRisks describes the risks of retiring a key. If there are any, the API requires `force`.
func retirementRisks(k *fsmpb.Key) string {
	risks := map[fsmpb.KeyState]string{
		fsmpb.KeyState_KEY_STATE_HELD: " Pod " + k.GetHolder().GetNamespace() + "/" + k.GetHolder().GetName() +
			" holds the key. With a keystore it signs until it is stopped. Its next request gets another key, which may need a deposit.",
		fsmpb.KeyState_KEY_STATE_RESTING:    " The key is quarantined and may still be in use: do not run it elsewhere.",
		fsmpb.KeyState_KEY_STATE_DEPOSITING: " A signed deposit continues, and no pod gets its key.",
	}[k.GetState()]
	if k.GetImported() {
		risks += " The key was imported, so the mnemonic cannot restore it: without another keystore its validator can neither attest nor exit."
	}
	return risks
}
