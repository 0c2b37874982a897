package action

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/api/wire"
)

func resume(r Request) (*Dialog, error) {
	for a := range r.View.Accounts() {
		address := httpserver.Hex(a.GetAddress())
		stop := a.GetStop()
		if stop == nil || !strings.EqualFold(address, r.Object) {
			continue
		}
		seen := wire.SeenStop{Account: address, ChainID: httpserver.Int(a.GetChainId()), Nonce: httpserver.Int(stop.GetNonce())}
		return &Dialog{
			Title: "Resume deposits", Seen: fmt.Sprint(seen.ChainID, seen.Nonce),
			Text: fmt.Sprintf("Deposits from %s stopped before nonce %d: %s", address, seen.Nonce, stop.GetReason()),
			Danger: &Danger{
				Title: "Another party may have the key of the funding account", Name: address[:8], Button: "Resume deposits",
				Text: "You confirm that you know the account's transactions, and that nothing else uses it any more. " +
					"If a second cluster has the same seed, keys can be deposited twice.",
			},
			run: func(url.Values) error { return r.Invoke(http.MethodPost, "/v1/deposits/resume", seen, nil) },
		}, nil
	}
	return nil, problem.New(problem.NotFound, "deposits from this account are not stopped")
}
