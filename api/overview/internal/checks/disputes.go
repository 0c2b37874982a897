package checks

import (
	"bytes"
	"fmt"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

var (
	RemovedKEKRestored = &Kind{
		Code: "removed-kek-restored", Severity: critical, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: "restore-a-backup",
		When: "a restore has undone the removal of a key-encryption key, and the leader has not removed it again",
	}
	RestoreRedirects = &Kind{
		Code: "restore-redirects", Severity: critical, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: "restore-a-backup",
		When: "a pool's fee recipient or withdrawal address differs between a restored backup and the state that " +
			"it replaced, and the pool has not been applied since",
	}
	RestoreDisputes = &Kind{
		Code: "restore-disputes", Severity: warning, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: "restore-a-backup",
		When: "a restore withholds access that the backup grants to pools or clouds, until those pools or clouds " +
			"are applied again",
	}
)

const adviceChooseVersion = "Apply your current file. " +
	"If you want the restore to undo the change, run keysteward restore accept."

var disputesOfRestore = Check{Kinds: []*Kind{RemovedKEKRestored, RestoreRedirects, RestoreDisputes}, Find: disputeItems}

// disputeItems returns the items about disputes. A dispute is something that a restored backup
// contains, but that was removed or changed after the backup was made. A revoked token raises no
// item, because it stays unusable after the restore.
func disputeItems(f *facts.Facts) (items []Item) {
	restore := f.View.Meta().GetRestore()
	if restore == nil {
		return nil
	}
	for _, id := range f.View.RemovedKEKs() {
		items = append(items, Item{
			Kind: RemovedKEKRestored, Object: id, Title: "A removed key-encryption key was restored",
			Text: "A restore has undone the removal of " + id +
				". Anyone who has that key can decrypt new backups. As a precaution, the members do not share " +
				"sign-in sessions.",
			Action: "Run keysteward seal add with a key that all members have. " +
				"The leader then removes the old key again.",
		})
	}
	pools := 0
	for p := range f.View.Pools() {
		if text := changedAddresses(p); text != "" {
			items = append(items, Item{
				Kind:   RestoreRedirects,
				Scope:  scope.Pool(p.GetName()),
				Text:   text,
				Action: adviceChooseVersion,
				Title:  "An address of pool " + p.GetName() + " is disputed after a restore",
			})
		} else if p.GetDisputed() != nil {
			pools++
		}
	}
	clouds := 0
	for c := range f.View.AllClouds() {
		if c.GetDisputed() != nil {
			clouds++
		}
	}
	if pools+clouds > 0 && !f.View.RestoreOpen() {
		items = append(items, Item{
			Kind:   RestoreDisputes,
			Title:  "A restore withholds access that may have been revoked",
			Action: adviceChooseVersion,
			Text: fmt.Sprintf("%s and %s differ from the backup.",
				format.Plural(pools, "pool"), format.Plural(clouds, "logical cloud")),
		})
	}
	for i := range items {
		items[i].Since = httpserver.Time(restore.GetWallMs())
		items[i].Command = "keysteward restore status"
	}
	return items
}

// changedAddresses names the addresses in which the two versions of a disputed pool differ.
func changedAddresses(p *fsmpb.Pool) (text string) {
	name := func(what string, of func(*fsmpb.PoolSettings) []byte) {
		saved := of(p.GetDisputed().GetBackup())
		earlier := of(p.GetDisputed().GetDiscarded())
		if bytes.Equal(saved, earlier) {
			return
		}
		if text != "" {
			text += " "
		}
		text += fmt.Sprintf("Its %s is %s in the backup, and was %s before the restore. It is now %s.",
			what, addressOrNone(saved), addressOrNone(earlier), addressOrNone(of(p.GetSettings())))
	}
	name("fee recipient", (*fsmpb.PoolSettings).GetFeeRecipient)
	name("withdrawal address", (*fsmpb.PoolSettings).GetWithdrawalAddress)
	return text
}

func addressOrNone(address []byte) string {
	if len(address) == 0 {
		return "none"
	}
	return validator.FormatAddress([20]byte(address))
}
