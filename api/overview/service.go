package overview

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/pqview"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/checks"
	"github.com/keysteward/keysteward/api/overview/internal/figures"
	"github.com/keysteward/keysteward/api/overview/internal/health"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Service computes the overview as this node sees it.
type Service struct {
	cfg      Config
	settings facts.Settings
	sources  *facts.Sources
	health   health.Memory

	// mu guards the fields below.
	mu        sync.Mutex
	collector *facts.Collector
	runner    checks.Runner
	last      snapshot
}

// snapshot has the facts and items of one time, before they are filtered for a caller.
type snapshot struct {
	facts *facts.Facts
	items *checks.List
}

// New creates the service and registers the metrics of the attention list. Call it before
// cfg.Reports runs or serves requests.
func New(cfg Config, server httpserver.Config) (*Service, error) {
	s := &Service{
		cfg: cfg,
		settings: facts.Settings{
			Network: cfg.Network, Genesis: cfg.Genesis, GloasAt: cfg.Gloas, Epoch: cfg.Epoch, Slot: cfg.Slot,
			WithoutClouds: cfg.WithoutClouds, ExitLimit: cfg.ExitLimit, BLSDeposits: cfg.BLSDeposits,
		},
		sources: &facts.Sources{
			Node: server.Node, Shares: server.Shares, Gate: cfg.Gate, Reports: cfg.Reports, SignIn: cfg.SignIn,
			Epochs: cfg.Epochs, KeyEpochs: cfg.KeyEpochs, IsCurrent: cfg.IsCurrent,
		},
	}
	s.collector = facts.NewCollector(s.sources, s.settings)
	s.sources.OnReports(s.learn)
	return s, server.Registry.Register(collector{s})
}

// learn takes in the members' reports. It runs the checks and evaluates health, because a problem
// would otherwise be noticed, and get its start time, only when a caller asks.
func (s *Service) learn(reports map[string]facts.MemberReport) {
	for _, r := range reports {
		s.cfg.Gate.LearnUses(r.Uses)
		if s.cfg.LearnBackup != nil {
			s.cfg.LearnBackup(r.Backups.Last)
		}
	}
	if s.health.IsDue(s.current(0).facts) {
		s.Health(access.Caller{Role: access.RoleViewer}, Filter{})
	}
}

// current returns a snapshot that is younger than maxAge.
func (s *Service) current(maxAge time.Duration) snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if s.last.facts == nil || now.Sub(s.last.facts.At) >= maxAge {
		f := s.collector.Collect(now, s.runner.Hints(now, s.cfg.Epoch))
		s.last = snapshot{f, s.runner.Run(f)}
	}
	return s.last
}

// evaluator evaluates the given view, or the present state if view is nil.
func (s *Service) evaluator(c *access.Caller, view *fsm.View) *health.Evaluator {
	ageMs := httpserver.AgeMs(s.sources.Node)
	last := s.current(time.Second)
	if view == nil {
		view = s.sources.Node.View()
	}
	return s.health.NewEvaluator(facts.NewKeyJudge(last.facts, view, ageMs), last.items, s.sources, c)
}

// Attention lists what needs the caller's attention.
func (s *Service) Attention(c access.Caller) wire.Attention {
	return checks.Attention(s.current(0).items.For(&c), &c)
}

// AttentionOf lists the items about the given objects that the caller sees. Unlike
// [Service.Attention], it lists an item even if many other objects have the same problem. Its
// result can be up to a second old.
func (s *Service) AttentionOf(c access.Caller, objects ...string) wire.Attention {
	var items []*checks.Item
	for it := range s.current(time.Second).items.All() {
		if slices.Contains(objects, it.Object) && it.Scope.IsVisibleTo(&c) {
			items = append(items, it)
		}
	}
	return checks.Attention(slices.Values(items), &c)
}

// Summary returns the leader's ID and the number of attention items that the caller sees. It is
// meant to be called often, and its result can be up to a second old.
func (s *Service) Summary(c access.Caller) (leader string, items int) {
	last := s.current(time.Second)
	for range last.items.For(&c) {
		items++
	}
	return last.facts.Cluster.Leader, items
}

// SilentKeys returns the set of public keys, as raw bytes, that wire.Duties.SilentKeys counts. The
// caller must not change it.
func (s *Service) SilentKeys() map[string]bool { return s.current(time.Second).facts.Silent.Keys }

// Unused says which of the two products, validators and logical clouds, the cluster does not use.
// The web page and the command line hide those.
func (s *Service) Unused(view *fsm.View) wire.Unused { return s.settings.UnusedProducts(view) }

// Health returns the health of the selected objects that the caller sees: pools first, then pods,
// each sorted by name. The attention items in the result can be up to a second old. A visitor
// without sign-in sees no object.
func (s *Service) Health(c access.Caller, f Filter) (list []wire.ObjectHealth) {
	if c.Role == "" {
		return nil
	}
	for _, o := range s.evaluator(&c, nil).Objects(f) {
		list = append(list, o.ObjectHealth)
	}
	return list
}

// HealthOfKey returns the health of a key that the caller may list. It is for lists: it scans no
// other keys, and unlike [Service.Health] it does not ask the leader for the key's own results.
func (s *Service) HealthOfKey(c access.Caller, view *fsm.View, k *fsmpb.Key) wire.Health {
	if c.Role == "" {
		return wire.Health{State: wire.HealthStateUnknown, Reason: "Sign in to see its health."}
	}
	return s.evaluator(&c, view).KeyHealth(k)
}

// Grid returns the duties of the latest epochs that the caller can see, with the worst rows first.
// A limit of 0 returns all rows.
func (s *Service) Grid(c access.Caller, f Filter, limit int) wire.EpochGrid {
	e := s.evaluator(&c, nil)
	grid, _ := e.Grid(e.Objects(f), f.Key, limit)
	return grid
}

// Overview returns the figures that the caller can see. The slices in the result are shared, and
// must not be modified.
func (s *Service) Overview(c access.Caller) wire.Overview {
	last := s.current(0)
	f := last.facts
	o := figures.Of(f, last.items, &c)
	o.AgeMs = httpserver.AgeMs(s.sources.Node)
	if s.cfg.Pools != nil && (f.View.PoolByID(1) != nil || len(c.Pools) > 0) {
		figures.AddPools(&o.Keys, f.View, &c, s.cfg.Pools(f.View, c, s.sources.Shares, f.Coverage()))
		figures.AddShares(&o.Keys, f.View, &c, s.sources.Shares)
	}
	e := s.evaluator(&c, nil)
	objects := e.Objects(Filter{})
	o.Keys.BrokenPods = min(o.Keys.Pods, health.FailingPods(objects))
	o.FailingPods = health.UnlistedFailingPods(objects)
	o.Grid, o.Validators = e.Grid(objects, nil, overviewRows)
	o.Validators.Concern = cmp.Or(e.ValidatorConcern(objects), o.Validators.Concern)
	o.PostQuantum = pqview.Pools(f.View, f.PQ, c.HasPool)
	o.Notes = figures.Notes(f, last.items, &c, &o.Keys)
	if !c.Limited() {
		o.Money = figures.Money(f.View.DepositStatus().GetFunds(), s.cfg.KeyCost, s.cfg.MaxFeeWei)
	}
	return o
}
