package page

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"iter"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// search selects pods and keys by the parameters q, ns, pool and state.
type search struct {
	state                              *fsm.View
	call                               *httpserver.Call
	text, namespace, pool, stateFilter string
	// digits is the search text as a hexadecimal prefix of a public key. It is empty if the text is
	// not such a prefix.
	digits []byte
	// index is the search text as a validator index. It is -1 if the text is not used as an index.
	index int64
	// silent has the public keys that silentFilter selects. It is nil with any other filter.
	silent map[string]bool
}

// pubkeyPrefixPattern matches the start of a public key. Without 0x it requires eight digits,
// because a shorter text is more likely part of a name or a validator index.
var pubkeyPrefixPattern = regexp.MustCompile(`^(?:0x([0-9a-f]{1,96})|([0-9a-f]{8,96}))(?:….*)?$`)

// silentFilter is the value of the parameter state for the keys that the overview counts as silent,
// because they have not attested recently.
const silentFilter = "silent"

var searchParameters = []string{"q", "ns", "pool", "state"}

// refuseEmptyFilters keeps a script's unset variable from selecting all keys.
func refuseEmptyFilters(c *httpserver.Call, names []string) error {
	for _, name := range names {
		if c.Query.Has(name) && strings.TrimSpace(c.Query.Get(name)) == "" {
			return problem.BadField(name, "empty, so all keys would match: give it a value, or omit the parameter")
		}
	}
	return nil
}

func (s *Service) newSearch(c *httpserver.Call) *search {
	wanted := &search{
		state:       c.View,
		call:        c,
		pool:        c.Query.Get("pool"),
		index:       -1,
		text:        strings.ToLower(strings.TrimSpace(c.Query.Get("q"))),
		namespace:   c.Query.Get("ns"),
		stateFilter: c.Query.Get("state"),
	}
	if m := pubkeyPrefixPattern.FindStringSubmatch(wanted.text); m != nil {
		wanted.digits = []byte(m[1] + m[2])
	}
	if c.Caller.Role == "" { // Anonymous callers learn nothing about validators.
		return wanted
	}
	if n, err := strconv.ParseUint(strings.TrimPrefix(wanted.text, "index:"), 10, 63); err == nil {
		wanted.index = httpserver.Int(n)
	}
	if wanted.stateFilter == silentFilter {
		wanted.silent = s.cfg.Overview.SilentKeys()
	}
	return wanted
}

func (v *viewRequest) search() *search { return v.newSearch(v.call) }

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
	return s.text == "" || strings.Contains(p.FullName(), s.text) || strings.EqualFold(p.GetUid(), s.text) ||
		strings.Contains(strings.ToLower(p.holding.Node), s.text)
}

func (s *search) matchesKeyPrefix(pubkey []byte) bool {
	if len(s.digits) == 0 {
		return false
	}
	var digits [2 * fsm.PubkeyLength]byte
	prefix := pubkey[:min(len(pubkey), len(s.digits)/2+1)]
	return bytes.HasPrefix(hex.AppendEncode(digits[:0], prefix), s.digits)
}

func (s *search) matchesKey(k *fsmpb.Key) bool {
	namesIndex := s.index >= 0 && httpserver.Int(k.GetValidatorIndex()) == s.index && k.GetValidatorStatus() != ""
	return namesIndex || s.matchesKeyPrefix(k.GetPubkey())
}

// matchingKeys returns the keys whose public key or validator index matches the search. Only a
// search for an index scans all keys.
func (s *search) matchingKeys() (named []*fsmpb.Key) {
	var from []byte
	if s.index < 0 {
		from, _ = hex.DecodeString(string(s.digits) + strings.Repeat("0", len(s.digits)%2))
	}
	for k := range s.state.Keys(from) {
		if s.matchesKey(k) {
			named = append(named, k)
		} else if s.index < 0 {
			break
		}
	}
	return named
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
func (s *search) pods(visible []listedPod, named []*fsmpb.Key) []listedPod {
	owners := make(map[string]bool)
	for _, k := range named {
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
	named := make(map[string]bool)
	for _, k := range s.matchingKeys() {
		named[string(k.GetPubkey())] = true
	}
	return func(yield func(shares.Holding) bool) {
		for h := range all {
			matches := s.matchesPod(listedPod{Pod: h.Pod, holding: h})
			if !matches {
				h.Keys = slices.DeleteFunc(slices.Clone(h.Keys), func(pubkey []byte) bool {
					return !named[string(pubkey)]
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
func (s *search) keys(visible []listedPod, named []*fsmpb.Key, from []byte) iter.Seq[*fsmpb.Key] {
	candidates := s.state.Keys(from)
	if s.text != "" || s.namespace != "" {
		candidates = s.keysOf(visible, named, from)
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
func (s *search) keysOf(visible []listedPod, named []*fsmpb.Key, from []byte) iter.Seq[*fsmpb.Key] {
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
	for _, k := range named {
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
