package checks

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/assumed"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

const ownAdvice = "Repair the pod."

// scene is a cluster in epoch 100. Its pods ns/files and ns/leased have keystores of the pool
// default. Causes begin in epoch 98, or when the scene is first read.
type scene struct {
	*facts.Facts

	cluster *factstest.Cluster
	runner  Runner
	// own has the items of the cause, and result all items.
	own    []Item
	result *List
}

func newScene() *scene {
	c := factstest.New()
	c.ImportKey()
	c.Must(fsmpb.NewCommand(&fsmpb.Allocate{Pod: factstest.Pod("ns", "leased"), Keys: 1}))
	leased := c.View().Allocation("ns", "leased")
	c.Must(fsmpb.NewCommand(&fsmpb.RenewLease{
		Pod: leased.GetPod(), Fence: leased.GetFence(), DurationMs: 600_000, WaitMs: 600_000,
	}))
	return &scene{Facts: c.Facts(), cluster: c}
}

func (s *scene) began() time.Time { return s.At.Add(-2 * s.Epoch) }

// report lets all members send the report.
func (s *scene) report(r facts.Report) { s.Facts = s.cluster.Facts(r, r, r) }

// about returns an item about NAMESPACE/POD, a pool, or the cluster if name is empty.
func about(kind *Kind, name string) Item {
	it := Item{Kind: kind, Object: name}
	if namespace, pod, isPod := strings.Cut(name, "/"); isPod {
		it.Scope = scope.Pod(namespace, pod)
	} else if name != "" {
		it.Scope = scope.Pool(name)
	}
	return it
}

// list raises an item beside those of the cause. It returns the item as the caller sees it, or nil.
func (s *scene) list(raised Item, c access.Caller) *wire.AttentionItem {
	raised.Action = ownAdvice
	s.result = s.runner.run(s.Facts, []*Check{finding(s.own...), finding(raised)})
	for _, it := range Attention(s.result.For(&c), &c).Items {
		if it.Code == raised.Kind.Code && it.Object == raised.Object {
			return &it
		}
	}
	return nil
}

// series returns the value of keysteward_attention for a kind.
func (s *scene) series(k *Kind) int { return s.result.Counts()[k] }

// effect is what a cause does to an item.
type effect int

const (
	untouched effect = iota
	explained
	// stoodIn means that the item of the cause stands for it.
	stoodIn
	notRaised
)

// probe is an item that is raised while the cause is present.
type probe struct {
	object, reason string
	// earlier makes the item older than the cause. absent leaves the cause out.
	earlier, absent bool
	want            effect
}

type cells map[*Kind][]probe

// causeCase has the cells of one cause. Each needs a probe that the cause acts on, and one that
// stays.
type causeCase struct {
	arrange func(*scene)
	says    string
	cells   cells
	// delay is how long the cause can precede its own item.
	delay time.Duration
}

var (
	ruledOut = []probe{{want: notRaised}, {absent: true}}
	// wholeCluster is for the items that have no keys as their object.
	wholeCluster = []probe{{want: stoodIn}, {earlier: true}}
	sourcePods   = []probe{
		{object: "ns/all", want: stoodIn},
		{object: "ns/all", earlier: true},
		{object: "ns/some", want: explained},
		{object: "ns/one-later", want: explained},
		{object: "ns/files"},
	}
	sourcePools = []probe{
		{object: "all", want: stoodIn},
		{object: "all", earlier: true},
		{object: "some", want: explained},
		{object: "default"},
	}
)

func signerPods(want effect) []probe {
	return []probe{
		{object: "ns/remote", want: want},
		{object: "ns/remote", earlier: true},
		{object: "ns/leased", want: explained},
		{object: "ns/files"},
	}
}

func signerPools(want effect) []probe {
	return []probe{
		{object: "shared", want: want},
		{object: "shared", earlier: true},
		{object: "default", want: explained},
	}
}

func signerCells(want effect, more cells) cells {
	all := cells{
		DutiesMissed:   slices.Concat(signerPods(want), signerPools(want)),
		PoolStopped:    signerPools(want),
		KeysUnserved:   signerPools(want),
		KeysLackCopies: signerPools(want),
	}
	maps.Copy(all, more)
	return all
}

func waitForSources(s *scene) {
	s.SourceWait = facts.SourceWait{
		Pools: map[string]*assumed.Pool{"all": {Name: "all"}, "some": {Name: "some"}},
		Counts: map[string]facts.WaitCount{
			"all":          {Pool: "all", Waiting: 2, All: 2, First: 98, Last: 98},
			"ns/all":       {Pool: "all", Waiting: 2, All: 2, First: 98, Last: 98},
			"ns/one-later": {Pool: "all", Waiting: 2, All: 2, First: 98, Last: 101},
			"some":         {Pool: "some", Waiting: 1, All: 500, First: 98, Last: 98},
			"ns/some":      {Pool: "some", Waiting: 1, All: 500, First: 98, Last: 98},
		},
	}
	s.own = sourceWaitItems(s.Facts)
}

var causeCases = map[string]causeCase{
	"clouds turned off": {
		arrange: func(s *scene) { s.Unused.Clouds = true },
		cells: cells{
			CloudFailed:          ruledOut,
			CloudWaiting:         ruledOut,
			CloudFull:            ruledOut,
			IdentitiesSuspended:  ruledOut,
			KubernetesCluster:    ruledOut,
			KubernetesCredential: ruledOut,
		},
	},
	"before genesis": {
		arrange: func(s *scene) { s.Genesis = s.At.Add(time.Second) },
		cells: cells{
			DutiesMissed:   ruledOut,
			KeysUnserved:   ruledOut,
			KeysLackCopies: ruledOut,
		},
	},
	"before the first block": {
		arrange: func(s *scene) {
			s.Genesis = s.At.Add(-time.Second)
			s.cluster.Must(fsmpb.NewCommand(&fsmpb.SetDepositStatus{Code: string(waiting.ChainStalled)}))
			s.View = s.cluster.View()
		},
		cells: cells{DepositsWaiting: ruledOut},
	},
	"reset": {
		arrange: func(s *scene) {
			nodes := []beacon.NodeGenesis{{Host: "b:5052", Time: 2}}
			other := &beacon.OtherGenesis{Expected: 1, Nodes: nodes, All: true, Stops: true}
			s.report(facts.Report{OtherGenesis: other})
			s.own = resetItems(s.Facts)
			s.own[0].Since = s.began()
		},
		says:  "a different genesis time",
		delay: 30 * time.Second,
		cells: signerCells(stoodIn, cells{
			DepositsWaiting:    wholeCluster,
			DutiesUnknown:      wholeCluster,
			ChainWithoutBlocks: wholeCluster,
		}),
	},
	"outage": {
		arrange: func(s *scene) {
			s.Status = node.Status{LastContact: time.Minute}
			s.own = leaderItems(s.Facts)
		},
		says: "has no working leader",
		cells: signerCells(stoodIn, cells{
			PodFailed: signerPods(stoodIn), PodSkipsDuties: signerPods(stoodIn),
			SigningFailed: signerPods(stoodIn),
		}),
	},
	"ended outage": {
		arrange: func(s *scene) { s.runner.outage = lastOutage{from: s.began(), to: s.At.Add(-time.Minute)} },
		says:    "had no working leader",
		cells: signerCells(explained, cells{
			PodFailed: signerPods(explained), PodSkipsDuties: signerPods(explained),
		}),
	},
	"token reviews": {
		arrange: func(s *scene) {
			s.report(facts.Report{TokenReviews: &podtoken.Outage{Lasted: time.Minute, NoKeys: true}})
			s.own = reviewItems(s.Facts)
		},
		says: "Repair Kubernetes first",
		cells: signerCells(explained, cells{SigningFailed: {
			{object: "ns/remote", reason: "unauthenticated", want: explained},
			{object: "ns/remote", reason: "malformed"},
		}}),
	},
	"unanswered requests": {
		arrange: func(s *scene) {
			refusal := wire.SigningRefusals{
				Namespace: "ns",
				Pod:       "remote",
				Reason:    "unavailable",
				Count:     1,
				First:     s.began(),
				Last:      s.At,
			}
			s.report(facts.Report{Refusals: []wire.SigningRefusals{refusal}})
		},
		says: "could not answer",
		cells: cells{DutiesMissed: {
			{object: "ns/remote", want: explained}, {object: "ns/remote", earlier: true}, {object: "ns/other"},
		}},
	},
	"assumed source": {
		arrange: waitForSources, says: "for the chain to justify",
		cells: cells{
			DutiesMissed: slices.Concat(sourcePods, sourcePools,
				[]probe{{object: "ns/all", reason: ReasonSync}}),
			PoolStopped:    sourcePools,
			KeysUnserved:   sourcePools,
			KeysLackCopies: sourcePools,
			PodFailed:      sourcePods,
		},
	},
	"standstill": {
		arrange: func(s *scene) {
			s.Standstill = &watcher.Standstill{Overdue: true}
			s.own = standstillItems(s.Facts)
		},
		says: "may have no blocks",
		cells: cells{
			BeaconNode:    {{object: "b:5052", reason: reasonBehind, want: explained}, {object: "b:5052"}},
			DutiesUnknown: {{want: explained}, {absent: true}},
		},
	},
}

func TestNoCauseSilencesAnAlertAboutOtherKeys(t *testing.T) {
	t.Parallel()
	require.Len(t, causeCases, len(causes), "each cause needs one case")
	for _, c := range causes {
		tc := causeCases[c.name]
		require.Len(t, tc.cells, len(c.explains), "%s needs one cell for each kind", c.name)
		for _, kind := range c.explains {
			t.Run(c.name+"/"+kind.Code, func(t *testing.T) {
				t.Parallel()
				probes := tc.cells[kind]
				stays := func(p probe) bool { return p.want == untouched }
				acts := func(p probe) bool { return p.want != untouched }
				require.True(t, slices.ContainsFunc(probes, stays),
					"the cell lacks an item that the cause does not cover")
				require.True(t, slices.ContainsFunc(probes, acts), "the cell lacks an item that the cause covers")
				for _, p := range probes {
					tc.check(t, kind, p)
				}
			})
		}
	}
}

func (tc causeCase) check(t *testing.T, kind *Kind, p probe) {
	t.Helper()
	s := newScene()
	if !p.absent {
		tc.arrange(s)
	}
	raised := about(kind, p.object)
	raised.Reason = p.reason
	if tc.delay > 0 {
		raised.Since = s.began().Add(-tc.delay)
	}
	if p.earlier {
		raised.Since = s.began().Add(-tc.delay - time.Second)
	}
	listed := s.list(raised, access.Caller{})
	if p.want == stoodIn || p.want == notRaised {
		require.Nil(t, listed, "%+v", p)
		require.Zero(t, s.series(kind), "%+v", p)
		if p.want == stoodIn {
			require.Positive(t, s.series(s.own[0].Kind), "%+v", p)
		} else {
			require.Empty(t, s.runner.firstSeen, "the grace period has begun")
		}
		return
	}
	require.NotNil(t, listed, "%+v", p)
	require.Equal(t, kind.Severity, listed.Severity)
	require.Positive(t, s.series(kind), "%+v", p)
	if p.want == explained {
		require.Regexp(t, tc.says+".* For any other cause: "+ownAdvice+"$", listed.Action, "%+v", p)
	} else {
		require.Equal(t, ownAdvice, listed.Action, "%+v", p)
	}
}

func TestCausesLeaveOtherKindsAlone(t *testing.T) {
	t.Parallel()
	for _, c := range causes {
		for _, kind := range Kinds() {
			if !slices.Contains(c.explains, kind) {
				s := newScene()
				causeCases[c.name].arrange(s)
				listed := s.list(about(kind, "ns/all"), access.Caller{})
				require.NotNil(t, listed, "%s hides %s", c.name, kind.Code)
				require.Equal(t, ownAdvice, listed.Action, "%s explains %s", c.name, kind.Code)
			}
		}
	}
}

func TestItemStaysForACallerWhoDoesNotSeeItsStandIn(t *testing.T) {
	t.Parallel()
	s := newScene()
	waitForSources(s)
	listed := s.list(about(DutiesMissed, "ns/all"), access.Caller{Namespaces: []string{"ns"}})
	require.NotNil(t, listed)
	require.Contains(t, listed.Action, "2 of the pod's 2 keys wait")
}

func TestEarlierItemIsNotSummedUpInAHiddenOne(t *testing.T) {
	t.Parallel()
	s := newScene()
	waitForSources(s)
	s.own = append(s.own, about(PoolStopped, "all"))
	earlier := about(DutiesMissed, "ns/all")
	earlier.Since = s.Genesis
	earlier.SummedUpIn = new(scope.Pool("all"))
	require.NotNil(t, s.list(earlier, access.Caller{}))
	require.Zero(t, s.series(PoolStopped))
}

func TestOnlyACriticalItemStandsInForAnother(t *testing.T) {
	t.Parallel()
	for _, kind := range Kinds() {
		list := &List{items: []Item{{Kind: DutiesMissed}, {Kind: kind}}}
		missed := &list.items[0]
		explain := func(*Item) explanation { return explanation{sentence: "It has a cause.", standIn: &list.items[1]} }
		find := func(*causeFacts) explainer { return explain }
		applyCauses(&causeFacts{list: list}, []cause{{explains: notAttesting, find: find}})

		require.Equal(t, kind.Severity != critical, missed.isListedFor(&access.Caller{}), kind.Code)
		require.Contains(t, missed.Action, "It has a cause.", kind.Code)
	}
}

func TestPodStaysSummedUpWhileNoStoppedPoolIsHidden(t *testing.T) {
	t.Parallel()
	s := newScene()
	waitForSources(s)
	hidden := about(KeysUnserved, "all")
	listed := about(PoolStopped, "default")
	s.own = append(s.own, hidden, listed)
	pod := about(DutiesMissed, "ns/files")
	pod.SummedUpIn = new(scope.Pool("default"))
	require.Nil(t, s.list(pod, access.Caller{}))
}

func TestHiddenPoolUnfoldsOnlyMissedDuties(t *testing.T) {
	t.Parallel()
	s := newScene()
	waitForSources(s)
	s.own = append(s.own, about(PoolStopped, "all"))
	pause := about(SigningPaused, "key 0xab")
	pause.SummedUpIn = new(scope.Pool("all"))
	require.Nil(t, s.list(pause, access.Caller{}))
}

func TestStalledChainIsReportedSoonAfterGenesis(t *testing.T) {
	t.Parallel()
	s := newScene()
	s.Genesis = s.At.Add(-firstBlockGrace - time.Second)
	s.cluster.Must(fsmpb.NewCommand(&fsmpb.SetDepositStatus{Code: string(waiting.ChainStalled)}))
	s.View = s.cluster.View()
	require.NotNil(t, s.list(about(DepositsWaiting, ""), access.Caller{}))
}

func TestResetHidesNothingUnlessItIsReportedAndStopsTheLeader(t *testing.T) {
	t.Parallel()
	nodes := []beacon.NodeGenesis{{Host: "b:5052", Time: 2}}
	for name, other := range map[string]*beacon.OtherGenesis{
		"the leader has another beacon node": {Expected: 1, Nodes: nodes},
		"the reset has no item":              {Expected: 1, Stops: true},
	} {
		s := newScene()
		s.report(facts.Report{OtherGenesis: other})
		s.own = resetItems(s.Facts)
		listed := s.list(about(DutiesMissed, "ns/remote"), access.Caller{})
		require.NotNil(t, listed, name)
		require.Equal(t, ownAdvice, listed.Action, name)
	}
}
