package chain

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/cenkalti/backoff/v7"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// maxLag is how many blocks a client may lag behind the most advanced client. Some lag is
	// normal, because new blocks do not reach all clients at the same time.
	maxLag = 3
	// probeTimeout is the timeout of the requests that go to every client in each iteration.
	probeTimeout = 3 * time.Second
	// A client that failed is skipped for a while, because a client that hangs would delay every
	// iteration. The backoff starts at minBackoff and doubles with each failure, up to maxBackoff.
	minBackoff = 5 * time.Second
	maxBackoff = time.Minute
)

// Clients are the configured execution clients. One is in use until it fails.
type Clients struct {
	list    []*endpoint
	current *endpoint // current is the client in use. It is nil until Choose selects one.
	log     *slog.Logger
	metrics *Metrics // metrics may be nil.
	now     func() time.Time
}

// endpoint is one execution client and its last known status.
type endpoint struct {
	client    *Client
	facts     *chainFacts // facts is nil before the client's first response.
	head      uint64
	responded bool // responded is set if the client responded in this iteration.
	// problem says why the client is skipped. It is empty if the client is usable.
	problem string
	retryAt time.Time // retryAt is the end of the backoff after a failure.
	backoff backoff.ExponentialBackOff
	logged  bool // logged is set once problem was logged.
}

// NewClients prepares all clients without connecting. Messages identify a client only by scheme and
// host, because the rest of its URL is secret. So if several clients share a host, a number is
// appended to tell them apart.
func NewClients(
	services *outside.Services, urls []string, log *slog.Logger, now func() time.Time, m *Metrics,
) (*Clients, error) {
	s := &Clients{log: log, metrics: m, now: now}
	hosts := make(map[string]int)
	for _, address := range urls {
		c, err := NewClient(services, address)
		if err != nil {
			return nil, err
		}
		hosts[c.Host]++
		if hosts[c.Host] > 1 {
			c.URL = fmt.Sprintf("%s (%d)", c.URL, hosts[c.Host])
			c.Host = fmt.Sprintf("%s (%d)", c.Host, hosts[c.Host])
		}
		s.list = append(s.list, &endpoint{client: c, backoff: sleep.Backoff(minBackoff, maxBackoff)})
	}
	return s, nil
}

// Choose selects the execution client for one iteration of the deposit controller. It keeps the
// current client while that is usable, and otherwise takes the first usable one. It fails if the
// clients are on different chains. If only one client is configured, Choose returns it without a
// health check.
func (s *Clients) Choose(ctx context.Context, contract [20]byte) (*Client, error) {
	if len(s.list) == 1 {
		s.use(s.list[0])
		return s.current.client, nil
	}
	s.probe(ctx, contract)
	s.skipLagging()
	s.logChanges()
	if w := s.disagreement(); w != nil {
		return nil, w
	}
	if s.current != nil && s.current.usable() {
		return s.current.client, nil
	}
	for _, e := range s.list {
		if e.usable() {
			s.use(e)
			return e.client, nil
		}
	}
	return nil, s.noneUsable()
}

// Ask makes a few cheap calls to the client that [Clients.Choose] has selected, without checking it
// again. If there are others, a client that hangs gets only as much time as for a check.
func (s *Clients) Ask(ctx context.Context, calls ...rpc.BatchElem) error {
	if s.current == nil {
		return waiting.For(waiting.ChainUnreachable, "no execution client is selected")
	}
	if len(s.list) > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, probeTimeout)
		defer cancel()
	}
	return s.current.client.All(ctx, calls...)
}

func (e *endpoint) usable() bool { return e.responded && e.problem == "" }

func (s *Clients) use(e *endpoint) {
	if s.current == e {
		return
	}
	s.current = e
	if len(s.list) > 1 {
		s.log.Info("execution client selected", "client", e.client.Host)
	}
	s.metrics.setUsed(s.list, e)
}

// probe checks the clients that are not in backoff. If none of them is usable, it also checks the
// clients in backoff.
func (s *Clients) probe(ctx context.Context, contract [20]byte) {
	now := s.now()
	var due, failed []*endpoint
	for _, e := range s.list {
		e.responded = false
		if now.Before(e.retryAt) {
			failed = append(failed, e)
		} else {
			due = append(due, e)
		}
	}
	s.updateStatuses(ctx, due, contract)
	for _, e := range due {
		if e.usable() {
			return
		}
	}
	s.updateStatuses(ctx, failed, contract)
}

func (s *Clients) updateStatuses(ctx context.Context, list []*endpoint, contract [20]byte) {
	now := s.now()
	var group sync.WaitGroup
	for _, e := range list {
		group.Go(func() {
			if problem := e.updateStatus(ctx, contract, now); problem != "" {
				e.fail(problem, now)
			}
		})
	}
	group.Wait()
}

func (e *endpoint) fail(problem string, now time.Time) {
	e.responded = false
	e.problem = problem
	e.retryAt = now.Add(e.backoff.NextBackOff())
}

func (s *Clients) skipLagging() {
	highest := uint64(0)
	for _, e := range s.list {
		if e.usable() {
			highest = max(highest, e.head)
		}
	}
	for _, e := range s.list {
		if e.usable() && highest-e.head > maxLag {
			e.problem = fmt.Sprintf("%d blocks behind, at block %d", highest-e.head, e.head)
			// Leave this client out when the clients' code hashes of the deposit contract are
			// compared. A lagging client may not have reached the block that created the contract.
			e.facts.code = common.Hash{}
		}
	}
}

// SwitchClient stops using the current client if one of the reasons points to a fault of that
// client, because another client may work. If no other client is usable, Choose selects the same
// client again.
func (s *Clients) SwitchClient(reasons ...*waiting.Reason) {
	if s.current == nil || len(s.list) == 1 {
		return
	}
	for _, w := range reasons {
		if w.Code == waiting.ChainUnreachable || w.Code == waiting.ChainSyncing || w.Code == waiting.EventsIncomplete ||
			w.Code == waiting.ReceiptsMissing {
			s.current.fail(w.Detail, s.now())
			s.logChanges()
			s.current = nil
			return
		}
	}
}

// logChanges logs which clients became usable or unusable, and updates the metrics.
func (s *Clients) logChanges() {
	for _, e := range s.list {
		switch {
		case e.problem != "" && !e.logged:
			s.log.Warn("execution client skipped", "client", e.client.Host, "reason", e.problem)
		case e.usable() && e.logged:
			s.log.Info("execution client recovered", "client", e.client.Host)
		}
		e.logged = e.problem != ""
	}
	s.metrics.setUsable(s.list)
}

func (s *Clients) noneUsable() *waiting.Reason {
	code := waiting.ChainUnreachable
	reasons := make([]string, len(s.list))
	for i, e := range s.list {
		if e.responded {
			// A client that responds can be unusable here only because it is syncing.
			code = waiting.ChainSyncing
		}
		reasons[i] = e.client.URL + ": " + e.problem
	}
	return waiting.For(code, "none of the %d execution clients is usable: %s", len(s.list), strings.Join(reasons, "; "))
}

// others returns the clients against which the current client's answers can be cross-checked: all
// others that responded to the latest health check. Lagging clients are included, because they can
// still reveal a contradiction.
func (s *Clients) others() []*endpoint {
	var list []*endpoint
	for _, e := range s.list {
		if e != s.current && e.responded {
			list = append(list, e)
		}
	}
	return list
}
