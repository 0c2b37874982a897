// Package overview computes the cluster's main figures and the attention list, which is the list of
// problems that need a person to act. The web page, keysteward status and the alerts all use it.
//
// The package works without a leader. Its sources are this node's state (statescan.go, history.go)
// and what the members report about themselves (reports.go). The files named *items.go contain the
// rules that produce attention items.
package overview

import (
	"cmp"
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
	"github.com/keysteward/keysteward/node/ethereum/epochs"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// Config configures the [Service]. All fields but Gate are optional.
type Config struct {
	// Network is the name of the chain.
	Network string
	// WithoutClouds is set if logical clouds are turned off.
	WithoutClouds bool
	// KeyCost returns how much the funding account needs for one more deposit at the given gas
	// price. Both values are in wei.
	KeyCost   func(gasPrice *big.Int) *big.Int
	MaxFeeWei uint64
	Reports   *Reports
	// Pools lists a caller's pools.
	Pools func(*fsm.View, access.Caller, *shares.Shares, []shares.Coverage) []wire.Pool
	// Gate reports which credentials are expiring, and which can take keys from several pools.
	Gate *access.Gate
	// SignIn reports why people cannot sign in.
	SignIn signInService
	// LearnBackup is called for each member's report, with the newest scheduled backup in that
	// report.
	LearnBackup func(wire.ScheduledBackup)
	// MaxExitsPerDay is the daily limit of exits for each pool. 0 means no limit.
	MaxExitsPerDay uint32
	// BLSDeposits is set if the cluster pays for validators with BLS withdrawal credentials.
	BLSDeposits bool
	// Genesis is the start of the beacon chain, and Epoch is the length of an epoch.
	Genesis time.Time
	Epoch   time.Duration
	// Slot is the length of a slot.
	Slot time.Duration
	// Epochs remembers what was signed in the latest epochs, and KeyEpochs what a key did on the
	// chain.
	Epochs    *epochs.Ledger
	KeyEpochs KeyEpochs
	// IsCurrent reports whether this node's state has caught up with the leader's. Contact with the
	// leader does not prove that. It is nil if the state is not replicated.
	IsCurrent func() bool
	// Gloas is the published time of the Gloas fork on a public network. It is configured here
	// because an outdated beacon node does not know that time.
	Gloas time.Time
}

// Service computes the overview as this node sees it.
type Service struct {
	cfg    Config
	node   httpserver.Node
	shares *shares.Shares

	mu         sync.Mutex
	last       *fullOverview
	history    auditHistory
	silentScan silentKeyScan
	outage     lastOutage
	recipients beacon.RecipientChanges
	// firstSeen records when this node first noticed each problem on the attention list. That time
	// is shown as the start of the problem if the replicated state does not say when it began.
	firstSeen map[itemKey]sighting

	resultsCache  resultsCache
	healthChanges stateChanges
}

// fullOverview is the overview at one time, before it is filtered for a caller. All callers share
// it, so it is never modified once it is complete.
type fullOverview struct {
	*stateScan
	progress
	at      time.Time
	nodeID  string
	unused  wire.Unused
	cluster wire.ClusterFigures
	reports map[string]receivedReport
	chain   *beacon.Summary // chain is nil if no leader has read the duties from the chain.
	outlook beacon.Outlook  // outlook has the chain's forks, finality and deposit queue.
	gloas   beacon.Fork
	// genesis is zero if it is unknown.
	genesis time.Time
	// standstill is nil unless the leader's beacon nodes show no recent blocks of a custom network.
	standstill *beacon.Standstill
	// recipientChanged says when each pool last changed its fee recipient.
	recipientChanged map[string]time.Time
	// silentKeys has the keys that have not signed an attestation recently. It is a fallback, and
	// is set only if the field chain is missing or outdated.
	silentKeys map[string]bool
	tokens     []access.ExpiringToken
	// items lists further attention items, in addition to those from the scan of the state
	// (scanItems).
	items         []item
	itemsByObject itemIndex
	lastPaused    recentPauses
	grants        beacon.Grants
	// resultsReuse is how long the cached results of pods and pools stay valid. In a small cluster
	// it is zero or negative, so nothing is cached.
	resultsReuse time.Duration
}

// New creates the service and registers the metrics of the attention list. Call it before
// cfg.Reports runs or serves requests.
func New(cfg Config, server httpserver.Config) (*Service, error) {
	s := &Service{cfg: cfg, node: server.Node, shares: server.Shares, last: &fullOverview{stateScan: &stateScan{}}}
	// Recompute the overview whenever the members' reports have been collected. Otherwise a problem
	// would be noticed, and get its start time, only when a caller asks for the overview.
	if cfg.Reports != nil {
		cfg.Reports.onCollected = func() {
			for _, r := range cfg.Reports.all() {
				cfg.Gate.LearnUses(r.Uses)
				if cfg.LearnBackup != nil {
					cfg.LearnBackup(r.Backups.Last)
				}
			}
			s.watchHealth(s.currentOverview(0))
		}
		cfg.Reports.uses = func() access.Uses { return cfg.Gate.Uses(s.node.View(), time.Now()) }
		if cfg.SignIn != nil {
			cfg.Reports.signIn = cfg.SignIn.Health()
			cfg.Reports.watchSignIn = s.watchSignIn
		}
	}
	return s, server.Registry.Register(collector{s})
}

// Routes returns the API operations for the overview and the attention list.
func (s *Service) Routes() []httpserver.Route {
	readers := httpserver.Access{Rule: access.Readers, Object: httpserver.OwnOnly}
	attention := func(c *httpserver.Call) (httpserver.Answer, error) {
		return httpserver.OK(s.Attention(c.Caller)), nil
	}
	overview := func(c *httpserver.Call) (httpserver.Answer, error) { return httpserver.OK(s.Overview(c.Caller)), nil }
	return []httpserver.Route{
		httpserver.NewRoute(http.MethodGet, "/v1/attention", readers.WithSessions(), httpserver.LocalState, attention),
		httpserver.NewRoute(http.MethodGet, "/v1/overview", readers.WithSessions(), httpserver.LocalState, overview),
		httpserver.NewRoute(http.MethodGet, "/v1/health", readers.WithSessions(),
			httpserver.LocalState, s.listHealth, filterParams...),
		s.gridRoute(readers.WithSessions()),
	}
}

func (s *Service) currentOverview(maxAge time.Duration) *fullOverview {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if now.Sub(s.last.at) < maxAge {
		return s.last
	}
	caughtUp := s.last.updated(s.cfg.IsCurrent, now) // It must be asked before the state is read.
	view := s.node.View()
	status := s.node.Status()
	next := &fullOverview{
		progress:  caughtUp,
		grants:    s.last.grants.Updated(view),
		stateScan: s.last.stateScan,
		at:        now,
		nodeID:    status.NodeID,
		reports:   s.cfg.Reports.all(),
		genesis:   s.cfg.Genesis,
	}
	next.unused = s.Unused(view)
	s.history.read(view, now)
	next.lastPaused = s.last.lastPaused.updated(view, s.history.takeResumed(), now, s.cfg.Epoch)
	chainItems := s.addChainSummary(next, view)
	facts := &causeFacts{fullOverview: next, view: view, epoch: s.cfg.Epoch, lastOutage: &s.outage}
	if next.isOutdated(view, now) {
		next.stateScan = scanState(view, s.shares, next.outlook.Finality, now)
		next.scanItems = facts.dropImpossibleItems(next.scanItems)
	}
	next.recipientChanged = s.recipients.Latest(view, now)
	next.gloas = s.gloasDate(next.outlook)
	next.cluster = clusterFigures(view, status, next.reports)
	next.cluster.Leaders = s.history.namedLeaders(view)
	next.tokens = s.cfg.Gate.ExpiringTokens(view, now)
	items := slices.Concat(
		next.leaderItems(status, s.node.Checks), next.commitItems(status),
		next.memberItems(status), next.backupItems(), next.restoreItems(view), disputeItems(view),
		next.depositItems(view, s.cfg.Network), next.conflictItems(),
		next.refusalItems(view, s.cfg.Epoch), next.unconfirmedItems(), s.history.events,
		next.poolItems(view, s.cfg.Epoch), slashedItems(view), next.beaconItems(),
		chainItems, next.dutyItems(view), next.signedInQuarantineItems(view), pauseItems(view),
		overdueExitItems(view, now, s.cfg.Epoch), next.blsDepositItems(view, s.cfg),
		s.ownerItems(view, now), next.refusedExitItems(), next.tokenItems(), next.reviewItems(),
		next.certificateItems(s.cfg.Gate.ExpiringCertificates(now)), ignoredEntryItems(s.cfg.Gate.IgnoredEntries()),
		next.signInItems(s.cfg.SignIn),
		next.mispaidItems(), next.confirmationItems(), next.unverifiedItems(view, s.cfg.Epoch),
		next.proposalItems(view), next.outlookItems(s.cfg.Epoch),
		next.outdatedItems(view, s.cfg.Epoch), next.gloasItems(view), next.settingItems(),
		next.standstillItems(view, s.cfg.Epoch), next.sourceWait.items(), next.resetItems(),
		next.keystoreSourceItems(view, s.cfg.Epoch),
	)
	next.items = s.itemsPastGrace(now, next.isStarting, facts.dropImpossibleItems(items))
	s.outage.record(next.outageItem(), now)
	facts.applyCauses(causes)
	next.itemsByObject = next.indexItems(view)
	next.resultsReuse = next.resultsLifetime()
	s.last = next
	return next
}

// Attention lists what needs the caller's attention.
func (s *Service) Attention(c access.Caller) wire.Attention {
	return s.currentOverview(0).attention(&c)
}

// Summary returns the leader's ID and the number of attention items that the caller sees. It is
// meant to be called often, and its result can be up to a second old.
func (s *Service) Summary(c access.Caller) (leader string, items int) {
	last := s.currentOverview(time.Second)
	last.eachItem(&c, func(*item) { items++ })
	return last.cluster.Leader, items
}

// Overview returns the figures that the caller can see. The slices in the result are shared, and
// must not be modified.
func (s *Service) Overview(c access.Caller) wire.Overview {
	last := s.currentOverview(0)
	view := s.node.View()
	o := wire.Overview{
		At:        last.at.UTC(),
		Node:      last.nodeID,
		AgeMs:     httpserver.AgeMs(s.node),
		Network:   s.cfg.Network,
		Seeded:    view.Secret(fsm.SecretSeed) != nil,
		Attention: last.attention(&c),
		Clouds:    last.cloudFigures(&c),
		Cluster:   last.cluster,
		Unused:    last.unused,
		Outage:    last.outageHeadline(),
	}
	o.Keys, o.Deposits = last.keyFigures(view, &c)
	if s.cfg.Pools != nil && (view.PoolByID(1) != nil || len(c.Pools) > 0) {
		addPools(&o.Keys, view, &c, s.cfg.Pools(view, c, s.shares, last.coverage()))
		addShares(&o.Keys, view, &c, s.shares)
	}
	o.SigningRefusals = slices.DeleteFunc(last.refusals(), func(r wire.SigningRefusals) bool {
		return !c.Sees(r.Namespace, r.Pod)
	})
	e := s.newHealthEvaluator(&c, nil)
	objects := e.objects(Filter{})
	o.Keys.BrokenPods = min(o.Keys.Pods, failingPods(objects))
	o.Keys.Quarantine = last.quarantineFigures(view, &c, s.cfg.clock())
	o.Deposits.Queue = last.queueFigures(&c)
	o.Chain = last.chainFigures()
	o.ChainDuties = last.chainDuties(view, &c)
	o.Grid, o.Validators = e.gridOf(objects, nil, overviewRows)
	o.Validators.Concern = cmp.Or(e.validatorConcern(objects), o.Validators.Concern)
	o.Notes = last.poolNotes(o.Keys.Pools)
	if o.Keys.Pods > 0 {
		o.Notes = append(o.Notes, last.gloasNotes(view, &c)...)
	}
	if c.Limited() {
		o.Cluster = withoutDetails(o.Cluster)
		return o
	}
	o.Notes = append(o.Notes, last.auditNotes(view)...)
	o.Money = s.moneyFigures(view.DepositStatus().GetFunds())
	o.Duties = last.dutyCounts()
	o.Confirmations = last.confirmations()
	o.Cluster.Commits = last.commitTimes()
	return o
}
