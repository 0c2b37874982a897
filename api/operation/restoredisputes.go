package operation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ethereum/go-ethereum/common"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/restoreadvice"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/seal"
)

// listDisputes lists the disputes that no operator has decided yet. A dispute arises if a restore
// would bring back something that was revoked, removed or changed after the backup.
func listDisputes(view *fsm.View) (list []wire.RestoreChange) {
	add := func(kind, name string, details ...string) {
		list = append(list, wire.RestoreChange{
			Operation: wire.RestoreDispute, Kind: kind, Name: name, Details: details,
		})
	}
	for _, id := range view.RemovedKEKs() {
		add(wire.RestoredKEK, id, kekDispute(view, id))
	}
	for p := range view.Pools() {
		if p.GetDisputed() != nil {
			add(wire.RestoredPool, p.GetName(), poolDispute(p)...)
		}
	}
	for c := range view.AllClouds() {
		if c.GetDisputed() != nil {
			add(wire.RestoredCloud, cloudName(c), cloudDispute(c)...)
			list[len(list)-1].Action = actionForBackup(c)
		}
	}
	for t := range view.Tokens("") {
		if t.GetRevoked() && !tokenOf(t).Expired {
			add(wire.RestoredToken, t.GetId(), "was revoked after the backup, and stays suspended")
		}
	}
	return list
}

func kekDispute(view *fsm.View, id string) string {
	if err := seal.WhyNotRemoved(view, id); err != nil {
		return fmt.Sprintf("was removed after the backup, "+
			"and can decrypt new backups until it is removed again (%v)", err)
	}
	return "was removed after the backup: the leader will remove it again"
}

func poolDispute(p *fsmpb.Pool) (details []string) {
	d := p.GetDisputed()
	if d.GetDeleted() {
		details = append(details, "was deleted after the backup, and gives keys to no namespace")
	}
	saved := fieldsOf(d.GetBackup())
	earlier := fieldsOf(d.GetDiscarded())
	now := settingsInForce(p)
	for _, field := range differingFields(saved, earlier) {
		details = append(details, fmt.Sprintf("%s: %s in the backup, %s before the restore; now %s",
			field, orNone(saved[field]), orNone(earlier[field]), orNone(now[field])))
	}
	if fsm.WithdrawalAddressReverted(p) {
		details = append(
			details,
			"no new deposits or top-ups are made for either withdrawal address until you choose one",
		)
	}
	if d.GetUnordered() {
		details = append(details,
			"the cluster cannot determine which version you chose last, so these changes may have been made in the "+
				"opposite order")
	}
	return details
}

func settingsInForce(p *fsmpb.Pool) fieldTexts {
	s := proto.CloneOf(p.GetSettings())
	s.Bidding = fsm.BiddingOf(p)
	return fieldsOf(s)
}

func cloudDispute(c *fsmpb.LogicalCloud) (details []string) {
	withheld := c.GetDisputed().GetWithheld()
	if slices.Contains(withheld, fsm.WithheldAll) {
		details = append(details, "is terminated, because all the access that it granted was revoked after the backup")
	} else {
		details = append(details, "not as in the backup: "+strings.Join(withheld, ", "))
	}
	if fsm.WithholdsParts(c) && !fsm.IsUp(c) {
		details = append(details, restoreadvice.TerminatedSince)
	}
	return append(details, "keeps namespace "+c.GetNamespace())
}

// actionForBackup returns the action that settles a cloud's dispute in favor of the backup.
func actionForBackup(c *fsmpb.LogicalCloud) string {
	switch {
	case fsm.IsUp(c):
		return "update"
	case slices.Contains(c.GetDisputed().GetWithheld(), fsm.WithheldAll), fsm.WithholdsParts(c):
		return "instantiate"
	}
	return "terminate"
}

func cloudName(c *fsmpb.LogicalCloud) string { return c.GetProject() + "/" + c.GetMetadata().GetName() }

func orNone(value string) string { return cmp.Or(value, "(none)") }

// CheckFeeRecipients refuses a confirmation that leaves a disputed fee recipient undecided. The
// state machine need not repeat the check: only another restore can add a dispute, and that
// outdates the confirmation's number.
func CheckFeeRecipients(view *fsm.View, confirmation wire.RestoreWord) error {
	isLast := httpserver.Int(view.Meta().GetRestore().GetNumber()) == confirmation.Number
	decided := confirmation.KeepFeeRecipients || confirmation.RevertFeeRecipients
	if !view.RestoreOpen() || !isLast || decided {
		return nil
	}
	var disputed []string
	for p := range view.Pools() {
		if fsm.FeeRecipientReverted(p) {
			disputed = append(disputed, p.GetName())
		}
	}
	if len(disputed) == 0 {
		return nil
	}
	return problem.New(problem.WrongState, "%s", restoreadvice.Undecided(disputed, confirmation))
}

// addFeeRecipients adds what the operator needs to know about fee recipients before confirming the
// restore. After the confirmation, pools sign with these fee recipients.
func addFeeRecipients(w *wire.Restore, view *fsm.View) {
	uncompared := w.ReplacedCluster != view.Meta().GetClusterId() || view.Meta().GetRestore().GetUncompared()
	if uncompared {
		w.FeeRecipients = make(map[string]string)
	}
	for p := range view.Pools() {
		switch {
		case !fsm.FeeRecipientReverted(p):
		case p.GetDisputed().GetUnordered():
			w.UnorderedFeeRecipients = append(w.UnorderedFeeRecipients, p.GetName())
		default:
			w.FeeRecipientsDiffer = true
		}
		if !uncompared {
			continue
		}
		w.FeeRecipients[p.GetName()] = ""
		if address := p.GetSettings().GetFeeRecipient(); len(address) > 0 {
			w.FeeRecipients[p.GetName()] = common.BytesToAddress(address).Hex()
		}
	}
}
