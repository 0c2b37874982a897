package overview

import (
	"bytes"
	"fmt"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

const adviceChooseVersion = "Apply your present file. " +
	"If the restore is meant to undo the change, run keysteward restore accept."

// disputeItems returns the items about disputes. A dispute is something that a restored backup
// contains, but that was removed or changed after the backup was made. A revoked token raises no
// item, because it stays unusable after the restore.
func disputeItems(view *fsm.View) (items []item) {
	restore := view.Meta().GetRestore()
	if restore == nil {
		return nil
	}
	for _, id := range view.RemovedKEKs() {
		items = append(items, item{
			kind: attention.RemovedKEKRestored, object: id, title: "A removed key-encryption key is back",
			text: "A restore has undone the removal of " + id +
				". Its holder can open new backups, so the members share no sessions.",
			action: "Add a key that all members have with keysteward seal add. The leader then removes this one again.",
		})
	}
	pools := 0
	for p := range view.Pools() {
		if text := changedAddresses(p); text != "" {
			items = append(items, item{
				kind:             attention.RestoreRedirects,
				object:           p.GetName(),
				visibleToLimited: hasPool(p.GetName()),
				text:             text,
				action:           adviceChooseVersion,
				title:            "A restore disputes where pool " + p.GetName() + " is paid",
			})
		} else if p.GetDisputed() != nil {
			pools++
		}
	}
	clouds := 0
	for c := range view.AllClouds() {
		if c.GetDisputed() != nil {
			clouds++
		}
	}
	if pools+clouds > 0 && !view.RestoreOpen() {
		items = append(items, item{
			kind:   attention.RestoreDisputes,
			title:  "A restore withholds what may have been taken back",
			action: adviceChooseVersion,
			text: fmt.Sprintf("%s and %s are not as in the backup.",
				format.Plural(pools, "pool"), format.Plural(clouds, "logical cloud")),
		})
	}
	for i := range items {
		items[i].since = httpserver.Time(restore.GetWallMs())
		items[i].command = "keysteward restore status"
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
