package facts

import (
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
)

// MisplacedKeys counts the keys of a pool that have the withdrawal address of one other pool.
type MisplacedKeys struct {
	Pool, RightPool string
	Address         [20]byte
	Count           int
}

// misplacedScan visits all keys, so it runs only after they have changed, and pauses like a [Scan].
type misplacedScan struct {
	found   []MisplacedKeys
	changes *fsm.Changes
	next    time.Time
}

// reusePerKey is the pause that each key adds. It makes 10 s for 100,000 keys.
const reusePerKey = 100 * time.Microsecond

func (s *misplacedScan) recent(view *fsm.View, now time.Time) []MisplacedKeys {
	if s.changes != nil && (!s.changes.Happened() || now.Before(s.next)) {
		return s.found
	}
	var keys int
	s.found, keys = findMisplaced(view)
	s.changes = new(view.WatchShares()) // It covers keys and pools.
	s.next = now.Add(time.Duration(keys-RowsWithoutReuse) * reusePerKey)
	return s.found
}

func findMisplaced(view *fsm.View) (found []MisplacedKeys, visited int) {
	owners := conditions.OwnersOf(view)
	if !owners.AreSeveral() {
		return nil, 0
	}
	places := make(map[[2]uint32]int)
	for k := range view.Keys(nil) {
		visited++
		if k.GetState() == fsmpb.KeyState_KEY_STATE_RETIRED {
			continue
		}
		present := view.PoolByID(fsm.PoolID(k))
		right := owners.RightPool(present, view.OwnerOf(k))
		if right == nil || present == nil {
			continue
		}
		pair := [2]uint32{present.GetId(), right.GetId()}
		if _, has := places[pair]; !has {
			places[pair] = len(found)
			found = append(found, MisplacedKeys{
				Pool: present.GetName(), RightPool: right.GetName(), Address: [20]byte(view.OwnerOf(k)),
			})
		}
		found[places[pair]].Count++
	}
	return found, visited
}
