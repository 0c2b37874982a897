package overview

import (
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/format"
)

// overdueExits counts the overdue exits of one pool. key and submitted describe the oldest exit.
type overdueExits struct {
	count     int
	key       []byte
	submitted time.Time
}

// overdueExitItems returns one item for each pool with submitted exits that the chain still lacks.
// It needs only the replicated state, so a change of the leader neither ends nor delays an item.
func overdueExitItems(view *fsm.View, now time.Time, epoch time.Duration) (items []item) {
	overdueAfter := beacon.ExitOverdueAfter(epoch)
	byPool := make(map[string]overdueExits)
	for k, exit := range view.AwaitedExits() {
		submitted := httpserver.Time(exit.GetSinceWallMs())
		if now.Sub(submitted) < overdueAfter {
			continue
		}
		overdue := byPool[view.PoolOf(k)]
		overdue.count++
		if overdue.key == nil || submitted.Before(overdue.submitted) {
			overdue.key = k.GetPubkey()
			overdue.submitted = submitted
		}
		byPool[view.PoolOf(k)] = overdue
	}
	for pool, overdue := range byPool {
		key := httpserver.Hex(overdue.key)
		items = append(items, item{
			kind:             attention.ExitOverdue,
			object:           pool,
			visibleToLimited: hasPool(pool),
			since:            overdue.submitted.Add(overdueAfter),
			title:            "Exits of pool " + pool + " do not reach the chain",
			text: fmt.Sprintf("The beacon chain lacks %s. The oldest is that of key %s.",
				format.Plural(overdue.count, "submitted exit"), key),
			action: "Sign each exit with keysteward keys exit PUBLICKEY --print, " +
				"and submit it elsewhere, such as to another beacon node. " +
				"The leader keeps sending the exits, but Lighthouse does not pass on a repeated one. " +
				"Also check that the beacon nodes have peers, and read the leader's log.",
			command: "keysteward keys show " + key,
		})
	}
	return items
}
