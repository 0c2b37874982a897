package shares

import (
	"cmp"
	"hash/fnv"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// assignmentTable says which keys of one shared pool are assigned to which pods. It is immutable.
type assignmentTable struct {
	copies int
	groups []string
	keys   [][]byte
	ready  []*fsmpb.PoolPod
	owners map[validator.PublicKey]owners
	// shares lists each pod's keys: first its regular keys, then extra copies of failed pods' keys.
	// ownCount is the number of regular keys.
	shares   map[podID][][]byte
	ownCount map[podID]int
	// byNamespace returns the result of countByNamespace, which is computed once.
	byNamespace func() map[string]int
	// former records when this node saw each key being taken away from a pod.
	former map[podID]map[validator.PublicKey]time.Time
}

// owners lists the pods to which a key is assigned: first its regular pods, then those that stand
// in for failed pods. Each entry is an index into assignmentTable.ready, plus one. Unused entries
// at the end are 0.
type owners [2 * fsm.MaxCopies]uint16

func (o *owners) list() []uint16 {
	if n := slices.Index(o[:], 0); n >= 0 {
		return o[:n]
	}
	return o[:]
}

type podID struct{ namespace, name, uid string }

func podIDOf(p *fsmpb.Pod) podID { return podID{p.GetNamespace(), p.GetName(), p.GetUid()} }

func (id podID) String() string { return id.namespace + "/" + id.name + "/" + id.uid }

func (id podID) proto() *fsmpb.Pod {
	return &fsmpb.Pod{Namespace: id.namespace, Name: id.name, Uid: id.uid}
}

func isReady(m *fsmpb.PoolPod) bool { return m.GetState() == fsmpb.PoolPod_STATE_READY }

func hasFailed(m *fsmpb.PoolPod) bool { return m.GetWork() == fsmpb.PoolPod_WORK_FAILED }

func maxKeysOf(m *fsmpb.PoolPod) int { return cmp.Or(int(m.GetMaxKeys()), math.MaxInt) }

// assignKeys assigns each key to the ready pods with the highest scores (rendezvous hashing),
// skipping pods that are full. It then assigns the keys of failed pods to other pods as well.
// Members of different versions must agree on the result, so a change needs a new feature level.
func assignKeys(keys [][]byte, ready []*fsmpb.PoolPod, copies int, groups []string) *assignmentTable {
	t := &assignmentTable{
		copies:   copies,
		groups:   groups,
		keys:     keys,
		ready:    ready,
		owners:   make(map[validator.PublicKey]owners, len(keys)),
		shares:   make(map[podID][][]byte, len(ready)),
		ownCount: make(map[podID]int, len(ready)),
	}
	t.byNamespace = sync.OnceValue(t.countByNamespace)
	candidates := t.candidates()
	all := make([]owners, len(keys))
	t.assignCopies(candidates, all)
	for i, m := range ready {
		t.ownCount[podIDOf(m.GetPod())] = len(candidates[i].keys)
		candidates[i].ignored = hasFailed(m)
	}
	if slices.ContainsFunc(ready, hasFailed) {
		t.assignCopies(candidates, all)
	}
	for i, key := range keys {
		t.owners[validator.PublicKey(key)] = all[i]
	}
	for i, m := range ready {
		t.shares[podIDOf(m.GetPod())] = candidates[i].keys
	}
	return t
}

// assignCopies assigns keys to pods until each key has t.copies pods. A candidate that is marked as
// ignored (a failed pod) gets no further keys, and does not count toward that number. Every key
// gets its first pod before any key gets a second.
func (t *assignmentTable) assignCopies(candidates []candidate, all []owners) {
	taken := make([]*candidate, 0, fsm.MaxCopies)
	for round := range min(t.copies, len(candidates)) {
		for i, key := range t.keys {
			has := all[i].list()
			taken = taken[:0]
			for _, owner := range has {
				if !candidates[owner-1].ignored {
					taken = append(taken, &candidates[owner-1])
				}
			}
			if len(taken) != round {
				continue
			}
			if best := chooseCandidate(candidates, hash(key), taken); best >= 0 {
				all[i][len(has)] = uint16(best) + 1 //nolint:gosec // at most fsm.MaxPoolPods
				candidates[best].capacityLeft--
				candidates[best].keys = append(candidates[best].keys, key)
			}
		}
	}
}

// candidate is the working data that assignKeys keeps for one ready pod.
type candidate struct {
	hash uint64
	// group and node are numeric IDs for the pod's group and Kubernetes node. The ID of a group or
	// node is the index of its first pod in assignmentTable.ready.
	group, node  int
	capacityLeft int
	ignored      bool
	keys         [][]byte
}

func (t *assignmentTable) candidates() []candidate {
	candidates := make([]candidate, len(t.ready))
	for i, m := range t.ready {
		p := m.GetPod()
		sameGroup := func(other *fsmpb.PoolPod) bool { return t.groupOf(other) == t.groupOf(m) }
		sameNode := func(other *fsmpb.PoolPod) bool {
			sameName := m.GetNode() != "" && other.GetNode() == m.GetNode()
			return other == m || sameName
		}
		candidates[i] = candidate{
			hash: mix(hash([]byte(p.FullName() + "/" + p.GetUid()))), capacityLeft: maxKeysOf(m),
			group: slices.IndexFunc(t.ready, sameGroup), node: slices.IndexFunc(t.ready, sameNode),
		}
	}
	return candidates
}

// groupOf returns the pod's group. Pods that claim none of the pool's groups are together in the
// group "".
func (t *assignmentTable) groupOf(m *fsmpb.PoolPod) string {
	if slices.Contains(t.groups, m.GetGroup()) {
		return m.GetGroup()
	}
	return ""
}

// These weights spread the copies of a key across failure domains. A candidate pod scores otherNode
// if no pod on its Kubernetes node has the key yet, and otherGroup if no pod in its group has it.
// The sum is called the pod's distance, and the largest distance wins.
const (
	otherNode  = 1
	otherGroup = 2
)

// chooseCandidate picks the pod that gets the next copy of a key. It returns an index into
// candidates, or -1 if no pod can take the key. taken lists the pods that already have the key, and
// chooseCandidate prefers a pod whose group and Kubernetes node differ from theirs. The highest
// rendezvous hash score breaks ties.
func chooseCandidate(candidates []candidate, key uint64, taken []*candidate) int {
	best := -1
	bestDistance := -1
	bestScore := uint64(0)
	for i := range candidates {
		c := &candidates[i]
		// All versions must compute the same score. Feature level 5 defines it without the hash's
		// highest and lowest bit.
		score := mix(key^c.hash)&^(1<<63) | 1
		cannotWin := bestDistance == otherGroup+otherNode && score <= bestScore
		if cannotWin || c.capacityLeft == 0 || c.ignored || slices.Contains(taken, c) {
			continue
		}
		distance := c.distanceFrom(taken)
		winsTie := distance == bestDistance && score > bestScore
		if distance > bestDistance || winsTie {
			best = i
			bestDistance = distance
			bestScore = score
		}
	}
	return best
}

func (c *candidate) distanceFrom(taken []*candidate) int {
	distance := otherGroup + otherNode
	for _, other := range taken {
		if other.group == c.group {
			distance &^= otherGroup
		}
		if other.node == c.node {
			distance &^= otherNode
		}
	}
	return distance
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

// shareOf returns the keys of a pod. The table can be nil.
func (t *assignmentTable) shareOf(m *fsmpb.PoolPod) [][]byte {
	if t == nil {
		return nil
	}
	return t.shares[podIDOf(m.GetPod())]
}

// isCurrentFor reports whether the table was computed with the pod in its present state.
func (t *assignmentTable) isCurrentFor(m *fsmpb.PoolPod) bool {
	if isReady(m) {
		return slices.ContainsFunc(t.ready, func(listed *fsmpb.PoolPod) bool { return sameAssignmentInputs(listed, m) })
	}
	_, listed := t.ownCount[podIDOf(m.GetPod())]
	return !listed
}

// ownersOf returns the pods to which the key is assigned.
func (t *assignmentTable) ownersOf(key validator.PublicKey) (pods []*fsmpb.PoolPod) {
	o := t.owners[key]
	for _, owner := range o.list() {
		pods = append(pods, t.ready[owner-1])
	}
	return pods
}

// responsiblePods returns the pods that should have the key and have not failed, as indexes into
// t.ready.
func (t *assignmentTable) responsiblePods(key validator.PublicKey) (positions []int) {
	o := t.owners[key]
	for _, owner := range o.list() {
		if !hasFailed(t.ready[owner-1]) {
			positions = append(positions, int(owner)-1)
		}
	}
	return positions
}

// assigns reports whether the table assigns the key to the pod. The table can be nil.
func (t *assignmentTable) assigns(pod podID, key validator.PublicKey) bool {
	if t == nil {
		return false
	}
	o := t.owners[key]
	return slices.ContainsFunc(o.list(), func(owner uint16) bool { return podIDOf(t.ready[owner-1].GetPod()) == pod })
}
