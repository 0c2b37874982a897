// Package overview has the list of what needs a person, and the cluster's main figures. The page,
// keysteward status and the alerts all use it.
//
// It needs no leader: its sources are this node's state (census.go, history.go) and what members
// report about themselves (reports.go). The files *items.go have the rules of the list.
package overview

import (
	"math/big"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// Config configures the [Service]. All fields are optional.
type Config struct {
	// Network is the name of the chain.
	Network string
	// KeyCost returns the balance in wei that one more deposit needs at a gas price in wei.
	KeyCost   func(gasPrice *big.Int) *big.Int
	MaxFeeWei uint64
	Reports   *Reports
	// Pools lists a caller's pools.
	Pools func(*fsm.View, access.Caller, *shares.Shares, []shares.Coverage) []wire.Pool
	// BroadGrants lists the credentials that reach the keys of several owners.
	BroadGrants func(*fsm.View, time.Time) []access.BroadGrant
	// MaxExitsPerDay is the limit for each pool; 0 is no limit.
	MaxExitsPerDay uint32
	// Genesis and Epoch are the chain's clock.
	Genesis time.Time
	Epoch   time.Duration
}

// Service has the overview of one node.
type Service struct {
	cfg    Config
	node   httpserver.Node
	shares *shares.Shares

	mu      sync.Mutex
	last    *snapshot
	history history
	silence silence
	seen    map[itemKey]time.Time // when items without a time of their own first appeared
}

// snapshot is shared by all callers and never changes.
type snapshot struct {
	*census
	at      time.Time
	nodeID  string
	cluster wire.ClusterFigures
	reports map[string]received
	chain   *beacon.Summary // nil if no leader has read the chain
	silent  int             // keys that asked for nothing, if the chain is not read
	items   []item          // besides those of the census
}

// New also registers the metric of the attention list.
func New(cfg Config, server httpserver.Config) (*Service, error) {
	s := &Service{cfg: cfg, node: server.Node, shares: server.Shares, last: &snapshot{census: &census{}}}
	if cfg.Reports != nil { // times of first appearance must not depend on callers
		cfg.Reports.collected = func() { s.snapshot(0) }
	}
	return s, server.Registry.Register(collector{s})
}

// Routes are the operations of the overview.
func (s *Service) Routes() []httpserver.Route {
	readers := httpserver.Access{Rule: access.Readers, Object: httpserver.OwnOnly}
	return []httpserver.Route{
		httpserver.NewRoute(http.MethodGet, "/v1/attention", readers, httpserver.LocalState, func(c *httpserver.Call) (httpserver.Answer, error) {
			return httpserver.OK(s.Attention(c.Caller)), nil
		}),
		httpserver.NewRoute(http.MethodGet, "/v1/overview", readers, httpserver.LocalState, func(c *httpserver.Call) (httpserver.Answer, error) {
			return httpserver.OK(s.Overview(c.Caller)), nil
		}),
	}
}

func (s *Service) snapshot(maxAge time.Duration) *snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if now.Sub(s.last.at) < maxAge {
		return s.last
	}
	view := s.node.View()
	status := s.node.Status()
	next := &snapshot{census: s.last.census, at: now, nodeID: status.NodeID, reports: s.cfg.Reports.all()}
	if next.outdated(view, now) {
		next.census = takeCensus(view, now)
	}
	s.history.read(view, now)
	watched := s.watchChain(next, view)
	next.cluster = clusterFigures(view, status, next.reports)
	next.cluster.Leaders = s.history.namedLeaders(view)
	next.items = s.due(now, slices.Concat(
		next.leaderItems(status), next.memberItems(), next.backupItems(), restoreItems(view),
		next.depositItems(view), next.conflictItems(), next.refusalItems(), next.unconfirmedItems(), s.history.events,
		next.poolItems(view), slashedItems(view), next.beaconItems(),
		watched, next.dutyItems(view), next.contradictedItems(view), pauseItems(view),
		s.ownerItems(view, now), next.refusedExitItems(),
	))
	s.last = next
	return next
}

// Attention lists what needs the caller's attention.
func (s *Service) Attention(c access.Caller) wire.Attention { return s.snapshot(0).attention(&c) }

// Summary is for frequent callers: it can be a second old.
func (s *Service) Summary(c access.Caller) (leader string, items int) {
	last := s.snapshot(time.Second)
	last.eachItem(&c, func(*item) { items++ })
	return last.cluster.Leader, items
}

// Overview returns the figures that the caller can see. Callers share its lists and must not change
// them.
func (s *Service) Overview(c access.Caller) wire.Overview {
	last := s.snapshot(0)
	view := s.node.View()
	o := wire.Overview{
		At: last.at.UTC(), Node: last.nodeID, AgeMs: httpserver.AgeMs(s.node), Network: s.cfg.Network, Seeded: view.Secret(fsm.SecretSeed) != nil,
		Attention: last.attention(&c), Clouds: last.cloudFigures(&c), Cluster: last.cluster,
	}
	o.Keys, o.Deposits = last.keyFigures(view, &c)
	if s.cfg.Pools != nil && (view.PoolByID(1) != nil || len(c.Pools) > 0) {
		addPools(&o.Keys, view, &c, s.cfg.Pools(view, c, s.shares, last.coverage()))
	}
	o.SigningRefusals = slices.DeleteFunc(last.refusals(), func(r wire.SigningRefusals) bool { return !c.Sees(r.Namespace, r.Pod) })
	o.ChainDuties = last.chainDuties(&c)
	if c.Limited() {
		o.Cluster = withoutDetails(o.Cluster)
		return o
	}
	o.Money = s.money(view.DepositStatus().GetFunds())
	o.Duties = last.duties()
	o.Cluster.Commits = last.commits()
	return o
}
