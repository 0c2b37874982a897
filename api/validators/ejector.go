package validators

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// ejectorBody is the request of Lido's validator ejector. Unlike other bodies it may have unknown
// fields, because the ejector posts its whole record of an event, and new versions of the ejector
// add fields.
type ejectorBody wire.EjectorRequest

// UnmarshalJSON implements json.Unmarshaler.
func (b *ejectorBody) UnmarshalJSON(data []byte) error {
	return json.Unmarshal(data, (*wire.EjectorRequest)(b))
}

// requestExit is the webhook for Lido's validator ejector. The ejector repeats its request for as
// long as it sees the validator as active.
func (s *Service) requestExit(c *httpserver.Call, body ejectorBody) (httpserver.Answer, error) {
	index, err := strconv.ParseInt(body.ValidatorIndex, 10, 64)
	if err != nil {
		return httpserver.Answer{}, problem.BadField("validatorIndex", "%s is not a number",
			problem.Quote(body.ValidatorIndex))
	}
	_, err = s.signExit(c, body.ValidatorPubkey, wire.ExitRequest{Submit: true, ValidatorIndex: &index})
	if errors.Is(err, errExiting) {
		s.cfg.RefusedExits.forget(subjectOfExit(c).Key)
		err = nil
	}
	return httpserver.OK(wire.EjectorRequest(body)), err
}

// recordRefusedExit records every error of the webhook, including failed authentication. It does
// not change the answer.
func (s *Service) recordRefusedExit(c *httpserver.Call, p *problem.Problem) (httpserver.Answer, error) {
	if p.Kind.Status < http.StatusBadRequest {
		return httpserver.Answer{}, p
	}
	refused := subjectOfExit(c)
	refused.Detail = p.Detail
	if s.cfg.RefusedExits.add(refused, time.Now()) {
		c.Log().Warn("exit request refused",
			"pubkey", refused.Key, "pool", refused.Pool, "type", p.Kind.Name, "reason", p.Detail)
	}
	return httpserver.Answer{}, p
}

// subjectOfExit returns the key and the pool that a request is about. The key is left empty unless
// the caller has access to the key's pool, so that a caller cannot cause an alert about another
// owner's validator.
func subjectOfExit(c *httpserver.Call) RefusedExit {
	var subject RefusedExit
	if c.Caller.Name == "" {
		return subject
	}
	if len(c.Caller.Pools) == 1 {
		subject.Pool = c.Caller.Pools[0]
	}
	body, err := httpserver.Body[ejectorBody](c)
	if err != nil {
		return subject
	}
	pubkey, err := validator.ParsePublicKey(body.ValidatorPubkey)
	view := c.Node().View()
	if k := view.Key(pubkey[:]); err == nil && k != nil && c.Caller.HasPool(view.PoolOf(k)) {
		subject.Key = pubkey.String()
		subject.Pool = view.PoolOf(k)
	}
	return subject
}

const (
	// A refused exit request is remembered until the validator exits, or until refusedExitRetention
	// has passed since the last request. If the refusal is not tied to a key of this cluster, there
	// is no way to tell that the problem is solved. Such a refusal expires after
	// unknownRefusalRetention instead. Its 20 minutes are about three of the ejector's polling
	// rounds of 384 seconds.
	refusedExitRetention    = 24 * time.Hour
	unknownRefusalRetention = 20 * time.Minute
	// These constants bound the list of refused exit requests. Once a pool has maxRefusedOfPool
	// entries, refusals for further keys share one entry for that pool. Once the list has
	// maxRefusedExits entries, refusals for further pools share one entry too.
	maxRefusedOfPool = 10
	maxRefusedExits  = 100
	// maxRefusalDetail is the maximum length of a stored error text in bytes.
	maxRefusalDetail = 400
	// refusalLogInterval is the minimum time between log messages about repeated refusals that have
	// no validator key.
	refusalLogInterval = time.Second
)

// RefusedExit sums up the refused requests for the exit of one validator. Key is empty if the
// validator is unknown.
type RefusedExit struct {
	Key, Pool, Detail string
	Count             int
	First, Last       time.Time
	// OverLimit marks the sum of all that the daily limit has refused in a pool. Count is then the
	// number of validators, and Key is the one that was refused first.
	OverLimit bool
}

// RefusedExits remembers the requests from Lido's validator ejector that this node has refused, and
// the exits of any caller that exceeded the daily limit. The zero value is ready to use.
type RefusedExits struct {
	mu     sync.Mutex
	list   []*RefusedExit
	logged time.Time
	// overLimit has at most one entry for each key of the cluster.
	overLimit map[validator.PublicKey]limitRefusal
}

// Recent returns the refusals that have not expired, and whose validators are not exiting yet.
func (r *RefusedExits) Recent(view *fsm.View, now time.Time) (recent []RefusedExit) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = slices.DeleteFunc(r.list, func(refused *RefusedExit) bool { return refused.hasEnded(view, now) })
	for _, refused := range r.list {
		recent = append(recent, *refused)
	}
	return append(recent, r.recentOverLimit(view, now)...)
}

func (r *RefusedExit) hasEnded(view *fsm.View, now time.Time) bool {
	pubkey, err := validator.ParsePublicKey(r.Key)
	if err != nil {
		return now.Sub(r.Last) > unknownRefusalRetention
	}
	return fsm.HasExitEpoch(view.Key(pubkey[:])) || now.Sub(r.Last) > refusedExitRetention
}

// add counts a refusal, and reports whether the caller should log it.
func (r *RefusedExits) add(refused RefusedExit, now time.Time) (log bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	entry := r.entryFor(refused.Key, refused.Pool)
	entry.Detail = strings.ToValidUTF8(refused.Detail[:min(len(refused.Detail), maxRefusalDetail)], "")
	entry.First = cmp.Or(entry.First, now)
	entry.Last = now
	entry.Count++
	if refused.Key != "" {
		return true
	}
	// Even unauthenticated callers can cause refusals that have no validator key, so these log
	// messages are rate-limited.
	if entry.Count > 1 && now.Sub(r.logged) < refusalLogInterval {
		return false
	}
	r.logged = now
	return true
}

// entryFor returns the entry that counts the refusals for a key and its pool, and creates it if
// necessary. If a limit is reached, it returns a shared entry instead.
func (r *RefusedExits) entryFor(key, pool string) *RefusedExit {
	ofPool := 0
	for _, entry := range r.list {
		if entry.Key == key && entry.Pool == pool {
			return entry
		}
		if entry.Pool == pool {
			ofPool++
		}
	}
	full := len(r.list) >= maxRefusedExits
	switch {
	case key != "" && (full || ofPool >= maxRefusedOfPool):
		return r.entryFor("", pool)
	case pool != "" && full:
		return r.entryFor("", "")
	}
	entry := &RefusedExit{Key: key, Pool: pool}
	r.list = append(r.list, entry)
	return entry
}

// forget removes the refusals of a key whose exit was submitted.
func (r *RefusedExits) forget(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = slices.DeleteFunc(r.list, func(refused *RefusedExit) bool { return key != "" && refused.Key == key })
}
