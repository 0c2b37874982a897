package action

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
)

func resumeDialog(r Request) (*Dialog, error) {
	for a := range r.View.Accounts() {
		address := httpserver.Hex(a.GetAddress())
		stop := r.View.StopOf(a)
		if stop == nil || !strings.EqualFold(address, r.Object) {
			continue
		}
		seen := wire.SeenStop{
			Account: address,
			ChainID: httpserver.Int(a.GetChainId()),
			Nonce:   httpserver.Int(stop.GetNonce()),
			Reason:  stop.GetReason(),
		}
		d := &Dialog{
			Title: "Resume deposits", Seen: fmt.Sprint(seen.ChainID, seen.Nonce, fsm.StopKindsOf(stop.GetReason())),
			Text: fmt.Sprintf("Deposits from %s stopped before nonce %d: %s", address, seen.Nonce, stop.GetReason()),
			Danger: &Danger{
				Title:  "Another party may have the key of the funding account",
				Name:   address[:8],
				Button: "Resume deposits",
				Text: "You confirm that you recognize the account's transactions, and that nothing else uses the " +
					"account anymore. If a second cluster has the same seed, keys can be deposited twice.",
			},
			run: func(url.Values) error { return r.Invoke(http.MethodPost, "/v1/deposits/resume", seen, nil) },
		}
		if kinds := fsm.StopKindsOf(a.GetStop().GetReason()); slices.Contains(kinds, fsm.StoppedByFork) {
			if len(kinds) == 1 {
				d.Danger.Title = "A deposit cannot be undone"
				d.Danger.Text = ""
			}
			d.Danger.Text = strings.TrimSpace(d.Danger.Text +
				" You confirm that deposits still work as before the fork.")
		}
		if !r.View.PaymentsHeld() {
			return d, nil
		}
		if a.GetStop() == nil {
			d.Text = "Payments are held after a restore."
			d.Danger.Title = "A deposit cannot be undone"
			d.Danger.Text = "The backup may contain orders that were withdrawn or corrected later."
		}
		return d, addHeldOrders(r, d)
	}
	return nil, problem.New(problem.NotFound, "deposits from this account are not stopped")
}

// addHeldOrders adds to the dialog the deposits that would be paid once the hold on payments after
// a restore ends. The form is rejected if that list changes while the dialog is open.
func addHeldOrders(r Request, d *Dialog) error {
	var restore wire.Restore
	if err := r.Invoke(http.MethodGet, "/v1/restore", nil, &restore); err != nil {
		return err
	}
	sentences := []string{
		strings.TrimSuffix(d.Text, "."), "Reasons for the hold: " + strings.Join(restore.HoldReasons, "; "),
	}
	for _, order := range restore.UnpaidOrders {
		sentences = append(sentences, "Resuming would pay for: "+order.String())
	}
	if len(restore.UnpaidOrders) == 0 {
		sentences = append(sentences, "Nothing would be paid until a pod asks for more keys")
	}
	d.Text = strings.Join(sentences, ". ") + "."
	d.Danger.Text += " You confirm that the pools, pods and imported keys are as you want them."
	d.Seen += fmt.Sprintf(" %d %x", restore.Number, sha256.Sum256([]byte(d.Text)))
	return nil
}
