package action

import (
	"encoding/hex"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/page/internal/address"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
)

func retireDialog(r Request) (*Dialog, error) {
	pubkey, err := hex.DecodeString(strings.TrimPrefix(r.Object, "0x"))
	k := r.View.Key(pubkey)
	if err != nil || k == nil {
		return nil, problem.New(problem.NotFound, "the key does not exist")
	}
	name := httpserver.Hex(pubkey)
	risks, force := retirementRisks(conditions.Recorded(r.View, k))
	return &Dialog{
		Title: "Retire key " + name[:10] + "…", Reason: true,
		Text: "The key is not assigned again, unless an admin brings it back.",
		Seen: fmt.Sprint(k.GetState(), k.GetFence()), Back: address.Key(name), object: name,
		Danger: &Danger{
			Title: "This does not exit the validator", Name: name[:10], Button: "Retire key",
			Text: "Its stake stays deposited and shrinks while the validator does not run. " +
				"Exit it first with keysteward keys exit." + risks,
		},
		run: func(form url.Values) error {
			return r.Invoke(http.MethodPost, "/v1/keys/"+name+"/retire",
				wire.Retirement{Reason: form.Get("reason"), Force: force}, nil)
		},
	}, nil
}

// retirementRisks describes the risks of retiring a key, and reports whether the API requires
// `force` for them.
func retirementRisks(key conditions.Facts) (risks string, force bool) {
	var text strings.Builder
	for _, found := range conditions.Check(conditions.Retire, key) {
		text.WriteString(" " + strings.ToUpper(found.Text[:1]) + found.Text[1:] + ".")
		force = force || found.Decision == conditions.Force
	}
	return text.String(), force
}
