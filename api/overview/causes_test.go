package overview

import (
	"bytes"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/internal/assumed"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

const (
	sceneEpoch = 384 * time.Second
	ownAdvice  = "Repair the pod."
)

// scene is a cluster in epoch 100. Its pods ns/files and ns/leased have keystores of the pool
// default. Causes begin in epoch 98, or when the scene is first read.
type scene struct {
	*causeFacts

	state   *fsmtest.State
	service *Service
	// own has the items of the cause.
	own []item
}

func importFreeKey(state *fsmtest.State, i byte) []byte {
	pubkey := bytes.Repeat([]byte{i + 1}, 48)
	key := &fsmpb.ImportedKey{Pubkey: pubkey, Sealed: []byte{0, 0, 0, 1, 1}}
	state.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{key}}))
	state.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{
		Validators: []*fsmpb.Validator{{Pubkey: pubkey, Status: "active_ongoing", Index: uint64(i)}},
	}))
	state.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
		Pubkey: pubkey,
		Fence:  state.View().Key(pubkey).GetFence(),
		Proof:  &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
	}))
	return pubkey
}

func newScene() *scene {
	state := fsmtest.New("c")
	state.RaiseFeatureLevel()
	state.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("k")}))
	for i, name := range []string{"files", "leased"} {
		importFreeKey(state, byte(i))
		pod := &fsmpb.Pod{Namespace: "ns", Name: name, Uid: name}
		state.Must(fsmpb.NewCommand(&fsmpb.Allocate{Pod: pod, Keys: 1}))
	}
	leased := state.View().Allocation("ns", "leased")
	state.Must(fsmpb.NewCommand(&fsmpb.RenewLease{
		Pod: leased.GetPod(), Fence: leased.GetFence(), DurationMs: 600_000, WaitMs: 600_000,
	}))
	now := time.Now().Add(24 * time.Hour) // An overview from the future is never outdated.
	s := &fullOverview{
		stateScan: scanState(state.View(), nil, beacon.Finality{}, now), at: now, genesis: now.Add(-100 * sceneEpoch),
		cluster: wire.ClusterFigures{Leader: "a", Members: []wire.MemberFigures{{ID: "a"}}},
	}
	service := &Service{last: s}
	return &scene{
		causeFacts: &causeFacts{fullOverview: s, view: state.View(), epoch: sceneEpoch, lastOutage: &service.outage},
		state:      state, service: service,
	}
}

func (s *scene) began() time.Time { return s.at.Add(-2 * sceneEpoch) }

func (s *scene) report(r Report) {
	r.ID = "a"
	s.reports = map[string]receivedReport{"a": {Report: r}}
}

// list raises an item beside those of the cause. It returns the item as the caller sees it, or nil.
func (s *scene) list(raised item, c access.Caller) *wire.AttentionItem {
	raised.action = ownAdvice
	raised.visibleToLimited = allCallers
	s.items = s.service.itemsPastGrace(s.at, false, s.dropImpossibleItems(append(s.own, raised)))
	s.lastOutage.record(s.outageItem(), s.at)
	s.applyCauses(causes)
	for _, it := range s.service.Attention(c).Items {
		if it.Code == raised.kind.Code() && it.Object == raised.object {
			return &it
		}
	}
	return nil
}

// series returns the value of keysteward_attention for a kind.
func (s *scene) series(t *testing.T, k *attention.Kind) float64 {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(collector{s.service})
	families, err := registry.Gather()
	require.NoError(t, err)
	require.Equal(t, "keysteward_attention", families[0].GetName())
	for _, m := range families[0].GetMetric() {
		if labels := m.GetLabel(); labels[0].GetValue() == k.Code() && labels[1].GetValue() == string(k.Severity()) {
			return m.GetGauge().GetValue()
		}
	}
	return 0
}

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

type cells map[*attention.Kind][]probe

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
		attention.DutiesMissed:   slices.Concat(signerPods(want), signerPools(want)),
		attention.PoolStopped:    signerPools(want),
		attention.KeysUnserved:   signerPools(want),
		attention.KeysLackCopies: signerPools(want),
	}
	maps.Copy(all, more)
	return all
}

func waitForSources(s *scene) {
	s.sourceWait = sourceWait{
		pools: map[string]*assumed.Pool{"all": {Name: "all"}, "some": {Name: "some"}},
		counts: map[string]waitCount{
			"all":          {pool: "all", waiting: 2, all: 2, first: 98, last: 98},
			"ns/all":       {pool: "all", waiting: 2, all: 2, first: 98, last: 98},
			"ns/one-later": {pool: "all", waiting: 2, all: 2, first: 98, last: 101},
			"some":         {pool: "some", waiting: 1, all: 500, first: 98, last: 98},
			"ns/some":      {pool: "some", waiting: 1, all: 500, first: 98, last: 98},
		},
	}
	s.own = s.sourceWait.items()
}

var causeCases = map[string]causeCase{
	"clouds turned off": {
		arrange: func(s *scene) { s.unused.Clouds = true },
		cells: cells{
			attention.CloudFailed:          ruledOut,
			attention.CloudWaiting:         ruledOut,
			attention.CloudFull:            ruledOut,
			attention.IdentitiesSuspended:  ruledOut,
			attention.KubernetesCluster:    ruledOut,
			attention.KubernetesCredential: ruledOut,
		},
	},
	"before genesis": {
		arrange: func(s *scene) { s.genesis = s.at.Add(time.Second) },
		cells: cells{
			attention.DutiesMissed:   ruledOut,
			attention.KeysUnserved:   ruledOut,
			attention.KeysLackCopies: ruledOut,
		},
	},
	"before the first block": {
		arrange: func(s *scene) {
			s.genesis = s.at.Add(-time.Second)
			s.state.Must(fsmpb.NewCommand(&fsmpb.SetDepositStatus{Code: string(waiting.ChainStalled)}))
			s.view = s.state.View()
		},
		cells: cells{attention.DepositsWaiting: ruledOut},
	},
	"reset": {
		arrange: func(s *scene) {
			nodes := []beacon.NodeGenesis{{Host: "b:5052", Time: 2}}
			s.report(Report{OtherGenesis: &beacon.OtherGenesis{Expected: 1, Nodes: nodes, All: true, Stops: true}})
			s.own = s.resetItems()
			s.own[0].since = s.began()
		},
		says:  "another genesis time",
		delay: 30 * time.Second,
		cells: signerCells(stoodIn, cells{
			attention.DepositsWaiting:    wholeCluster,
			attention.DutiesUnknown:      wholeCluster,
			attention.ChainWithoutBlocks: wholeCluster,
		}),
	},
	"outage": {
		arrange: func(s *scene) { s.own = s.leaderItems(node.Status{LastContact: time.Minute}, nil) },
		says:    "has no working leader",
		cells: signerCells(stoodIn, cells{
			attention.PodFailed: signerPods(stoodIn), attention.PodSkipsDuties: signerPods(stoodIn),
			attention.SigningFailed: signerPods(stoodIn),
		}),
	},
	"ended outage": {
		arrange: func(s *scene) { *s.lastOutage = lastOutage{from: s.began(), to: s.at.Add(-time.Minute)} },
		says:    "had no working leader",
		cells: signerCells(explained, cells{
			attention.PodFailed: signerPods(explained), attention.PodSkipsDuties: signerPods(explained),
		}),
	},
	"token reviews": {
		arrange: func(s *scene) {
			s.report(Report{TokenReviews: &podtoken.Outage{Lasted: time.Minute, NoKeys: true}})
			s.own = s.reviewItems()
		},
		says: "Repair Kubernetes first",
		cells: signerCells(explained, cells{attention.SigningFailed: {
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
				Last:      s.at,
			}
			s.report(Report{Refusals: []wire.SigningRefusals{refusal}})
		},
		says: "could not answer",
		cells: cells{attention.DutiesMissed: {
			{object: "ns/remote", want: explained}, {object: "ns/remote", earlier: true}, {object: "ns/other"},
		}},
	},
	"assumed source": {
		arrange: waitForSources, says: "for the chain to justify",
		cells: cells{
			attention.DutiesMissed: slices.Concat(sourcePods, sourcePools,
				[]probe{{object: "ns/all", reason: reasonSync}}),
			attention.PoolStopped:    sourcePools,
			attention.KeysUnserved:   sourcePools,
			attention.KeysLackCopies: sourcePools,
			attention.PodFailed:      sourcePods,
		},
	},
	"standstill": {
		arrange: func(s *scene) {
			s.standstill = &beacon.Standstill{Overdue: true}
			s.own = s.standstillItems(s.view, s.epoch)
		},
		says: "may have no blocks",
		cells: cells{
			attention.BeaconNode:    {{object: "b:5052", reason: reasonBehind, want: explained}, {object: "b:5052"}},
			attention.DutiesUnknown: {{want: explained}, {absent: true}},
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
			t.Run(c.name+"/"+kind.Code(), func(t *testing.T) {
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

func (tc causeCase) check(t *testing.T, kind *attention.Kind, p probe) {
	t.Helper()
	s := newScene()
	if !p.absent {
		tc.arrange(s)
	}
	raised := item{kind: kind, object: p.object, reason: p.reason}
	if tc.delay > 0 {
		raised.since = s.began().Add(-tc.delay)
	}
	if p.earlier {
		raised.since = s.began().Add(-tc.delay - time.Second)
	}
	listed := s.list(raised, access.Caller{})
	if p.want == stoodIn || p.want == notRaised {
		require.Nil(t, listed, "%+v", p)
		require.Zero(t, s.series(t, kind), "%+v", p)
		if p.want == stoodIn {
			require.Positive(t, s.series(t, s.own[0].kind), "%+v", p)
		} else {
			require.Empty(t, s.service.firstSeen, "the grace period has begun")
		}
		return
	}
	require.NotNil(t, listed, "%+v", p)
	require.Equal(t, kind.Severity(), listed.Severity)
	require.Positive(t, s.series(t, kind), "%+v", p)
	if p.want == explained {
		require.Regexp(t, tc.says+".* For any other cause: "+ownAdvice+"$", listed.Action, "%+v", p)
	} else {
		require.Equal(t, ownAdvice, listed.Action, "%+v", p)
	}
}

func TestCausesLeaveOtherKindsAlone(t *testing.T) {
	t.Parallel()
	for _, c := range causes {
		for _, kind := range attention.All() {
			if !slices.Contains(c.explains, kind) {
				s := newScene()
				causeCases[c.name].arrange(s)
				listed := s.list(item{kind: kind, object: "ns/all"}, access.Caller{})
				require.NotNil(t, listed, "%s hides %s", c.name, kind.Code())
				require.Equal(t, ownAdvice, listed.Action, "%s explains %s", c.name, kind.Code())
			}
		}
	}
}

func TestItemStaysForACallerWhoDoesNotSeeItsStandIn(t *testing.T) {
	t.Parallel()
	s := newScene()
	waitForSources(s)
	listed := s.list(item{kind: attention.DutiesMissed, object: "ns/all"}, access.Caller{Namespaces: []string{"ns"}})
	require.NotNil(t, listed)
	require.Contains(t, listed.Action, "2 of the pod's 2 keys wait")
}

func TestEarlierItemIsNotSummedUpInAHiddenOne(t *testing.T) {
	t.Parallel()
	s := newScene()
	waitForSources(s)
	s.own = append(s.own, item{kind: attention.PoolStopped, object: "all"})
	earlier := item{kind: attention.DutiesMissed, object: "ns/all", since: s.genesis, summedUpFor: hasPool("all")}
	require.NotNil(t, s.list(earlier, access.Caller{}))
	require.Zero(t, s.series(t, attention.PoolStopped))
}

func TestOnlyACriticalItemStandsInForAnother(t *testing.T) {
	t.Parallel()
	for _, kind := range attention.All() {
		s := newScene()
		s.items = []item{{kind: attention.DutiesMissed}, {kind: kind}}
		missed := &s.items[0]
		explain := func(*item) explanation { return explanation{sentence: "It has a cause.", standIn: &s.items[1]} }
		s.applyCauses([]cause{{explains: notAttesting, find: func(*causeFacts) explainer { return explain }}})

		isCritical := kind.Severity() == wire.SeverityCritical
		require.Equal(t, isCritical, missed.hasStandIn(&access.Caller{}), kind.Code())
		require.Contains(t, missed.action, "It has a cause.", kind.Code())
	}
}
