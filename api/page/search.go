package page

import (
	"bytes"
	"cmp"
	"iter"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/searchtext"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// search selects pods and keys by the parameters q, ns, pool and state.
type search struct {
	state                        *fsm.View
	call                         *httpserver.Call
	namespace, pool, stateFilter string
	text                         searchtext.Search
	// named has the keys whose validator index or public key matches the text. isNamed has their
	// public keys.
	named   []*fsmpb.Key
	isNamed map[string]bool
	// silent has the public keys that silentFilter selects. It is nil with any other filter.
	silent map[string]bool
}

// silentFilter is the value of the parameter state for the keys that the overview counts as silent,
// because they have not attested recently.
const silentFilter = "silent"

var searchParameters = []string{"q", "ns", "pool", "state", "health", "by"}

// newSearch reads the parameters. onPage is false if a script may act on the result: its number is
// a validator index, and must not find another key by its digits.
func (s *Service) newSearch(c *httpserver.Call, onPage bool) *search {
	wanted := &search{
		state:       c.View,
		call:        c,
		pool:        c.Query.Get("pool"),
		text:        searchtext.Parse(c.Query.Get("q")),
		namespace:   c.Query.Get("ns"),
		stateFilter: c.Query.Get("state"),
	}
	wanted.named = wanted.matchingKeys(onPage)
	wanted.isNamed = make(map[string]bool, len(wanted.named))
	for _, k := range wanted.named {
		wanted.isNamed[string(k.GetPubkey())] = true
	}
	if wanted.stateFilter == silentFilter && c.Caller.Role != "" {
		wanted.silent = s.cfg.Overview.SilentKeys()
	}
	return wanted
}

func (v *viewRequest) search() *search { return v.newSearch(v.call, true) }

// listedPod is a pod that has keys, a pending request, or both.
type listedPod struct {
	*fsmpb.Pod

	// holding describes the pod's keys. It is zero if the pod has only a pending request.
	holding shares.Holding
	request *fsmpb.Request
}

// compare orders pods by namespace and name. A trailing number is compared by value, so web-2 comes
// before web-10.
func (p listedPod) compare(q listedPod) int {
	if order := strings.Compare(p.GetNamespace(), q.GetNamespace()); order != 0 {
		return order
	}
	a := p.GetName()
	b := q.GetName()
	return cmp.Or(strings.Compare(withoutOrdinal(a), withoutOrdinal(b)), len(a)-len(b), strings.Compare(a, b))
}

func withoutOrdinal(name string) string {
	for name != "" && name[len(name)-1]-'0' <= 9 {
		name = name[:len(name)-1]
	}
	return name
}

func (p listedPod) pool() uint32 { return cmp.Or(p.holding.Pool, p.request.GetPool()) }

func (p listedPod) hasState(state string) bool {
	switch state {
	case "assigned":
		return p.holding.Serves() && p.holding.PoolPod == nil
	case "shared":
		return p.holding.PoolPod != nil
	case "quarantined":
		return p.holding.Allocation.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_RESTING
	case "waiting":
		return p.request != nil
	}
	return state == ""
}

// visiblePods returns the pods that the caller sees, sorted by namespace and name.
func (s *search) visiblePods() []listedPod {
	var all []listedPod
	for h := range s.call.Shares().Holdings(s.state) {
		all = append(all, listedPod{Pod: h.Pod, holding: h})
	}
	slices.SortFunc(all, listedPod.compare)
	holders := len(all)
	for r := range s.state.Requests() {
		if s.call.Caller.Role == "" { // Anonymous callers see no pending requests.
			break
		}
		waiting := listedPod{Pod: r.GetPod(), request: r}
		if i, found := slices.BinarySearchFunc(all[:holders], waiting, listedPod.compare); found {
			all[i].request = r
		} else {
			all = append(all, waiting)
		}
	}
	slices.SortFunc(all, listedPod.compare)
	return slices.DeleteFunc(all, func(p listedPod) bool { return !s.call.Caller.Sees(p.GetNamespace(), p.GetName()) })
}

func (s *search) inNamespace(namespace string) bool {
	return s.namespace == "" || s.namespace == namespace
}

func (s *search) inPool(id uint32) bool { return s.pool == "" || s.pool == s.state.PoolName(id) }

func (s *search) matchesPod(p listedPod) bool {
	return s.text.In(p.FullName()) || strings.EqualFold(p.GetUid(), s.text.Text()) ||
		s.text.In(strings.ToLower(p.holding.Node))
}

// matchingKeys returns the keys whose validator index or public key matches the search. A number
// that is the index of a key finds only that key, although it can also be digits of another.
func (s *search) matchingKeys(onPage bool) (named []*fsmpb.Key) {
	index, err := strconv.ParseUint(strings.TrimPrefix(s.text.Text(), "index:"), 10, 63)
	if err == nil && s.call.Caller.Role != "" { // Anonymous callers learn nothing about validators.
		for k := range s.state.Keys(nil) {
			if k.GetValidatorIndex() == index && k.GetValidatorStatus() != "" && s.sees(k) {
				named = append(named, k)
			}
		}
	}
	if named != nil || (err == nil && !onPage) || s.text.HasFewDigits() {
		return named
	}
	return slices.Collect(s.text.Keys(s.state))
}

// holderName returns the name of the pod that holds or has reserved a key, or "" if there is no
// such pod.
func holderName(k *fsmpb.Key) string {
	if h := k.GetHolder(); h != nil {
		return h.FullName()
	}
	return k.GetReservedBy()
}

// pods returns the visible pods that match the search.
func (s *search) pods(visible []listedPod) []listedPod {
	owners := make(map[string]bool)
	for _, k := range s.named {
		owners[holderName(k)] = true
		for _, p := range s.call.PodsOf(k) {
			owners[p.FullName()] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(visible), func(p listedPod) bool {
		passesFilters := s.inNamespace(p.GetNamespace()) && s.inPool(p.pool()) && p.hasState(s.stateFilter)
		matchesText := s.matchesPod(p) || owners[p.FullName()]
		return !passesFilters || !matchesText
	})
}

// holdings filters the pods by the search. A pod that matches the text keeps all its keys. Any
// other pod keeps only its matching keys, and is dropped if it has none.
func (s *search) holdings(all iter.Seq[shares.Holding]) iter.Seq[shares.Holding] {
	return func(yield func(shares.Holding) bool) {
		for h := range all {
			matches := s.matchesPod(listedPod{Pod: h.Pod, holding: h})
			if !matches {
				h.Keys = slices.DeleteFunc(slices.Clone(h.Keys), func(pubkey []byte) bool {
					return !s.isNamed[string(pubkey)]
				})
				matches = len(h.Keys) > 0
			}
			if matches && s.inNamespace(h.Pod.GetNamespace()) && !yield(h) {
				return
			}
		}
	}
}

// keys iterates over the matching keys in the order of their public keys, starting at from.
func (s *search) keys(visible []listedPod, from []byte) iter.Seq[*fsmpb.Key] {
	candidates := s.state.Keys(from)
	if s.text.Text() != "" || s.namespace != "" {
		candidates = s.keysOf(visible, from)
	}
	return func(yield func(*fsmpb.Key) bool) {
		for k := range candidates {
			hasState := s.stateFilter == "" || s.stateFilter == keyStates[k.GetState()].filter
			passesFilter := hasState || s.silent[string(k.GetPubkey())]
			if passesFilter && s.inPool(fsm.PoolID(k)) && s.sees(k) && !yield(k) {
				return
			}
		}
	}
}

// sees reports whether the caller sees a key. An anonymous caller sees only keys that a pod has.
func (s *search) sees(k *fsmpb.Key) bool {
	return s.call.Lists(k) && (s.call.Caller.Role != "" || k.GetHolder() != nil || len(s.call.PodsOf(k)) > 0)
}

// keysOf iterates over the keys that match the search text, and over the keys of the pods that
// match it.
func (s *search) keysOf(visible []listedPod, from []byte) iter.Seq[*fsmpb.Key] {
	// The keys are split into buckets by their first byte, so that only the buckets needed for the
	// current page have to be sorted.
	var buckets [256][][]byte
	add := func(namespace string, pubkeys ...[]byte) {
		for _, pubkey := range pubkeys {
			if s.inNamespace(namespace) && bytes.Compare(pubkey, from) >= 0 {
				buckets[pubkey[0]] = append(buckets[pubkey[0]], pubkey)
			}
		}
	}
	for _, k := range s.named {
		namespace, _, _ := strings.Cut(holderName(k), "/")
		add(namespace, k.GetPubkey())
		for _, p := range s.call.PodsOf(k) {
			add(p.GetNamespace(), k.GetPubkey())
		}
	}
	for _, p := range visible {
		if s.matchesPod(p) {
			add(p.GetNamespace(), p.holding.Keys...)
			add(p.GetNamespace(), p.request.GetReserved()...)
		}
	}
	return func(yield func(*fsmpb.Key) bool) {
		for _, bucket := range &buckets {
			slices.SortFunc(bucket, bytes.Compare)
			for _, pubkey := range slices.CompactFunc(bucket, bytes.Equal) {
				if !yield(s.state.Key(pubkey)) {
					return
				}
			}
		}
	}
}
