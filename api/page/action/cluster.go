package action

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/operation"
	"github.com/keysteward/keysteward/api/wire"
)

func transferDialog(r Request) (*Dialog, error) {
	d := &Dialog{
		Title: "Transfer leadership", Button: "Transfer leadership", Seen: r.Cluster.Leader,
		Text: "Changes and signatures pause briefly. Pending deposits continue.",
	}
	d.run = func(form url.Values) error {
		d.object = cmp.Or(r.View.Member(form.Get("choice")).GetName(), form.Get("choice"))
		return r.Invoke(http.MethodPost, "/v1/cluster/transfer", wire.Transfer{To: form.Get("choice")}, nil)
	}
	if r.Unused.Validators {
		d.Text = "Changes pause briefly."
	}
	var others []Choice
	for _, m := range r.Cluster.Members {
		switch {
		case m.ID == r.Cluster.Leader:
			d.Title += " from " + m.Name
		case m.Voter && m.State == wire.MemberStateInSync:
			d.Choices = append(d.Choices, Choice{Value: m.ID, Label: m.Name, Text: "In sync"})
		default:
			others = append(others, Choice{
				Value: m.ID, Label: m.Name, Text: "Cannot lead: " + string(m.State), Disabled: true,
			})
		}
	}
	d.Choices = append(d.Choices, others...)
	return d, nil
}

func restoreDialog(r Request) (*Dialog, error) {
	if !r.View.RestoreOpen() {
		return nil, problem.New(problem.NotFound, "no restore is waiting for confirmation")
	}
	number := httpserver.Int(r.View.Meta().GetRestore().GetNumber())
	confirmation := wire.RestoreWord{Number: number, ValidatorsStopped: true, HoldDeposits: true}
	const payments = "It makes no new deposits or stake changes until you also resume deposits."
	if err := operation.CheckFeeRecipients(r.View, confirmation); err != nil {
		return nil, err
	}
	resumed := "it assigns keys, signs duties and changes logical clouds again. "
	if r.Unused.Clouds {
		resumed = "it assigns keys and signs duties again. "
	}
	const unknown = "The cluster does not know what happened after the backup. Once you confirm, "
	d := &Dialog{
		Title: "Confirm the restore", Seen: strconv.FormatInt(number, 10), Text: unknown + resumed + payments,
		object: "number " + strconv.FormatInt(number, 10),
		Danger: &Danger{
			Title: "A key that signs in two places is slashed", Name: "validators stopped", Button: "Confirm restore",
			Text: "You confirm that each keystore from this cluster is in use only in the pod that the Assignments " +
				"page lists for it. First, permanently stop the lost cluster and all other validators that " +
				"have keystores. Pods of shared pools can keep running.",
		},
		run: func(url.Values) error {
			return r.Invoke(http.MethodPost, "/v1/restore/confirm", confirmation, nil)
		},
	}
	if r.Unused.Validators {
		d.Text = unknown + "it acts on the restored state."
		d.Danger.Title = "Two clusters with the same data undo each other's changes"
		d.Danger.Text = "You confirm that the lost cluster is stopped permanently."
		d.Danger.Name = "cluster stopped"
	}
	return d, nil
}
