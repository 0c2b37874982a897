// Package shares divides the keys of shared pools among their pods.
//
// Every node computes the same shares from the state (table.go, shares.go). The leader hears from the pods, records who is ready,
// and tells each pod which keys its client is to have (tracker.go, answer.go). No signature is safe because of a share: the signing
// history decides between pods. Shares only keep pods from doing needless work, and a compromised one from blocking all keys.
package shares

import (
	"cmp"
	"hash/fnv"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// table has the shares of one pool. It never changes.
type table struct {
	copies int
	keys   [][]byte
	ready  []*fsmpb.PoolPod
	// owners are places in ready, plus one, and end with zeros.
	owners map[validator.PublicKey][fsm.MaxCopies]uint16
	shares map[podID][][]byte
	// former has when a key left a pod's share, as far as this node has seen it.
	former map[podID]map[validator.PublicKey]time.Time
}

type podID struct{ namespace, name, uid string }

func idOf(p *fsmpb.Pod) podID { return podID{p.GetNamespace(), p.GetName(), p.GetUid()} }

// divide gives each key to the ready pods with the highest scores (rendezvous hashing) that have room, on different nodes where
// that is possible. All keys get a first copy before any gets a second. Members of different versions must agree on the result,
// so a change needs a new feature level.
func divide(keys [][]byte, ready []*fsmpb.PoolPod, copies int) *table {
	t := &table{
		copies: copies, keys: keys, ready: ready,
		owners: make(map[validator.PublicKey][fsm.MaxCopies]uint16, len(keys)), shares: make(map[podID][][]byte, len(ready)),
	}
	seats := seatsOf(ready)
	owners := make([][fsm.MaxCopies]uint16, len(keys))
	for round := range min(copies, len(ready)) {
		for i, key := range keys {
			if round > 0 && owners[i][round-1] == 0 {
				continue
			}
			if best := choose(seats, hash(key), owners[i][:round]); best >= 0 {
				owners[i][round] = uint16(best) + 1 //nolint:gosec // at most fsm.MaxPoolPods
				seats[best].room--
				seats[best].keys = append(seats[best].keys, key)
			}
		}
	}
	for i, key := range keys {
		t.owners[validator.PublicKey(key)] = owners[i]
	}
	for i, m := range ready {
		t.shares[idOf(m.GetPod())] = seats[i].keys
	}
	return t
}

// seat is a ready pod while keys are divided.
type seat struct {
	hash       uint64
	node, room int // node is the place of the first pod on it
	keys       [][]byte
}

func seatsOf(ready []*fsmpb.PoolPod) []seat {
	seats := make([]seat, len(ready))
	for i, m := range ready {
		p := m.GetPod()
		seats[i] = seat{
			hash: mix(hash([]byte(p.GetNamespace() + "/" + p.GetName() + "/" + p.GetUid()))), room: cmp.Or(int(m.GetMaxKeys()), math.MaxInt),
			node: slices.IndexFunc(ready, func(other *fsmpb.PoolPod) bool {
				return other == m || m.GetNode() != "" && other.GetNode() == m.GetNode()
			}),
		}
	}
	return seats
}

// choose returns the place of a key's next pod, -1 if none can take it.
func choose(seats []seat, key uint64, taken []uint16) int {
	const otherNode = 1 << 63
	best := -1
	highest := uint64(0)
	for i := range seats {
		score := mix(key^seats[i].hash) | otherNode | 1
		if score <= highest || seats[i].room == 0 {
			continue
		}
		for _, owner := range taken {
			if int(owner)-1 == i {
				score = 0
			} else if seats[owner-1].node == seats[i].node {
				score &^= otherNode
			}
		}
		if score > highest {
			best = i
			highest = score
		}
	}
	return best
}

func hash(data []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(data)
	return h.Sum64()
}

// mix is the output function of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// ownersOf iterates over the pods whose share has the key.
func (t *table) ownersOf(key validator.PublicKey) iter.Seq[podID] {
	return func(yield func(podID) bool) {
		for _, owner := range t.owners[key] {
			if owner == 0 || !yield(idOf(t.ready[owner-1].GetPod())) {
				return
			}
		}
	}
}

func (t *table) owns(pod podID, key validator.PublicKey) bool {
	for owner := range t.ownersOf(key) {
		if owner == pod {
			return true
		}
	}
	return false
}
