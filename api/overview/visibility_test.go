package overview

import (
	"bytes"
	"crypto/sha256"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/epochs"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

func viewerOfNamespace(namespace string) *access.Caller {
	return &access.Caller{Role: access.RoleViewer, Namespaces: []string{namespace}}
}

func TestVisitorWithoutSignInGetsNoHealth(t *testing.T) {
	t.Parallel()
	s := newScene()
	key := s.view.Key(s.view.Allocation("ns", "files").GetKeys()[0])
	require.Empty(t, s.service.Health(access.Caller{}, Filter{}))
	require.Equal(t,
		wire.Health{State: wire.HealthStateUnknown, Reason: "Sign in to see its health."},
		s.service.HealthOfKey(access.Caller{}, s.view, key))
}

// doneEpochs returns how many of the epochs 90 to 93 the caller sees as done for a key. The chain
// has an attestation of the key's present pod or pool in each.
func (s *scene) doneEpochs(c *access.Caller, pubkey []byte, epoch92 time.Time) (done int) {
	key := s.view.Key(pubkey)
	holder := epochs.Holder(beacon.HolderOf(s.view, key))
	results := map[epochs.Holder]chainResult{holder: {attested: 1}}
	grid := &gridBuilder{
		Service: s.service, view: s.view, first: 90, present: 94,
		clock: epochs.Clock{Genesis: epoch92.Add(-92 * sceneEpoch), Epoch: sceneEpoch},
		chain: chainEpochs{90: results, 91: results, 92: results, 93: results},
	}
	for _, cell := range grid.cellsOfKey(c, key) {
		if cell.State == wire.EpochStateDone {
			done++
		}
	}
	return done
}

func TestGridOfAKeyHasOnlyTheEpochsOfTheCallersPod(t *testing.T) {
	t.Parallel()
	s := newScene()
	a := s.view.Allocation("ns", "files")
	assigned := time.UnixMilli(a.GetSinceWallMs())
	require.Equal(t, 2, s.doneEpochs(viewerOfNamespace("ns"), a.GetKeys()[0], assigned))
	require.Zero(t, s.doneEpochs(viewerOfNamespace("other"), a.GetKeys()[0], assigned))
}

func TestKeyWithoutAPodTakesNoResultsFromItsPool(t *testing.T) {
	t.Parallel()
	s := newScene()
	free := importFreeKey(s.state, 2)
	s.view = s.state.View()
	require.Zero(t, s.doneEpochs(&access.Caller{Role: access.RoleViewer}, free, s.at))
}

func TestGridLooksNothingUpForAnUnknownKey(t *testing.T) {
	t.Parallel()
	withoutState := &gridBuilder{first: 93, present: 94}
	var cells []wire.EpochCell
	require.NotPanics(t, func() { cells = withoutState.cellsOfKey(&access.Caller{Role: access.RoleViewer}, nil) })
	require.Equal(t, []wire.EpochCell{{State: wire.EpochStateUnknown}, {State: wire.EpochStateUnknown}}, cells)
}

// admitPod returns the caller of a token for the pod ns/files and one pool. Unlike the result of
// [tokenOfPod], it can look up the pools of keys.
func (s *scene) admitPod(t *testing.T, pool string) *access.Caller {
	t.Helper()
	token, _ := access.NewToken()
	hash := sha256.Sum256([]byte(token))
	s.state.Must(fsmpb.NewCommand(&fsmpb.CreateToken{Token: &fsmpb.Token{
		Name: pool, Role: string(access.RolePod), Sha256: hash[:],
		Namespaces: []string{"ns"}, Pod: "files", MaxKeys: 1, Pools: []string{pool},
	}}))
	gate, err := access.NewGate(access.Config{}, s.state.View, prometheus.NewRegistry())
	require.NoError(t, err)
	request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	request.Header.Set("Authorization", "Bearer "+token)
	caller, err := gate.Admit(request, access.Rule{Roles: []access.Role{access.RolePod}}, false)
	require.NoError(t, err)
	return &caller
}

func TestPodDoesNotListItsKeyWithATokenForAnotherPool(t *testing.T) {
	t.Parallel()
	s := newScene()
	key := s.view.Key(s.view.Allocation("ns", "files").GetKeys()[0])
	for pool, isListed := range map[string]bool{"default": true, "other": false} {
		e := &healthEvaluator{service: s.service, view: s.view, caller: s.admitPod(t, pool)}
		require.Equal(t, isListed, e.listsKey(key), pool)
	}
}

// waitInNamespace gives a key to the pod "waits" of the namespace, and makes it wait for the chain.
func (s *scene) waitInNamespace(namespace string) sourceWait {
	pod := &fsmpb.Pod{Namespace: namespace, Name: "waits", Uid: "waits"}
	pubkey := importFreeKey(s.state, 2)
	s.state.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: pod, Keys: 1}))
	const slot = 98*32 + 16
	root := bytes.Repeat([]byte{1}, 32)
	vote := &fsmpb.SignedAttestation{Source: 90, Target: 98, SigningRoot: root}
	s.state.Must(fsmpb.NewCommand(&fsmpb.DecideSignatures{
		PresentSlot: slot, SlotsPerEpoch: 32, SlotMs: 12_000,
		Requests: []*fsmpb.SigningRequest{{
			Signers:         []*fsmpb.KeysOfPod{{Pod: pod, Pubkeys: [][]byte{pubkey}}},
			AttestationSlot: slot, Attestation: vote,
		}},
	}))
	chain := beacon.Finality{At: s.at, Present: 100, Head: 100, Justified: 90}
	return scanState(s.state.View(), nil, chain, s.at).sourceWait
}

// tokenOfPod returns a caller that is limited to one pod and one pool.
func tokenOfPod(namespace, name, pool string) *access.Caller {
	pod := &podtoken.Pod{Namespace: namespace, Name: name}
	return &access.Caller{Role: access.RolePod, Pod: pod, Pools: []string{pool}}
}

func TestWaitForTheChainIsShownOnlyToThoseWhoseKeysWait(t *testing.T) {
	t.Parallel()
	items := newScene().waitInNamespace("team").items()
	require.Len(t, items, 1)
	wait := &items[0]
	require.True(t, wait.isVisibleTo(viewerOfNamespace("team")))
	require.False(t, wait.isVisibleTo(viewerOfNamespace("ns")), "the keys of its pods do not wait")
	require.True(t, wait.isVisibleTo(tokenOfPod("team", "waits", "default")))
	require.False(t, wait.isVisibleTo(tokenOfPod("team", "waits", "other")))
}

func TestOwnerOfAPoolSeesItsWaitWithoutSeeingAPod(t *testing.T) {
	t.Parallel()
	s := newScene()
	waitForSources(s)
	owner := &access.Caller{Role: access.RoleViewer, Pools: []string{"all"}}
	require.Len(t, s.own, 2)
	for _, wait := range s.own {
		require.Equal(t, wait.object == "all", wait.isVisibleTo(owner), wait.object)
	}
}

func TestRetiredKeyDoesNotCountAmongThoseThatCouldAttest(t *testing.T) {
	t.Parallel()
	s := newScene()
	s.state.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{
		Pubkeys: [][]byte{importFreeKey(s.state, 3)}, Reason: "operator", Detail: "x", Force: true,
	}))
	require.Equal(t, 3, s.waitInNamespace("team").counts["default"].all)
}

// keystoreWarning returns the item about keystores, on a chain that has justified only epoch 6.
func (s *scene) keystoreWarning(t *testing.T) *item {
	t.Helper()
	s.outlook.Finality = beacon.Finality{Head: 30, Justified: 6}
	items := s.keystoreSourceItems(s.state.View(), sceneEpoch)
	require.Len(t, items, 1)
	return &items[0]
}

func TestWarningAboutKeystoresIsHiddenFromOtherPools(t *testing.T) {
	t.Parallel()
	s := newScene()
	s.state.Must(fsmpb.NewCommand(&fsmpb.ObserveJustified{Epoch: 20, PresentEpoch: 30}))
	warning := s.keystoreWarning(t)
	require.True(t, warning.isVisibleTo(tokenOfPod("ns", "files", "default")))
	require.False(t, warning.isVisibleTo(tokenOfPod("ns", "files", "other")))
}

func TestCommandForOnePoolIsNotShownToThePodsOfAnother(t *testing.T) {
	t.Parallel()
	s := newScene()
	s.state.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "second", Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"team"}, External: true, AmountGwei: 32e9,
		WithdrawalAddress: bytes.Repeat([]byte{1}, 20),
	}}))
	pubkey := importFreeKey(s.state, 2)
	s.state.Must(fsmpb.NewCommand(&fsmpb.MoveKeys{Pubkeys: [][]byte{pubkey}, Pool: "second"}))
	pod := &fsmpb.Pod{Namespace: "team", Name: "files", Uid: "of-team"}
	s.state.Must(fsmpb.NewCommand(&fsmpb.Allocate{Pod: pod, Keys: 1, Pool: "second"}))
	require.Len(t, s.state.View().Allocation("team", "files").GetKeys(), 1)
	s.state.Must(fsmpb.NewCommand(&fsmpb.ObserveJustified{Epoch: 20, PresentEpoch: 30}))
	s.state.Must(fsmpb.NewCommand(&fsmpb.ConfirmChain{
		Keystores: true, JustifiedEpoch: 6, HeadSlot: 30 * 32, SlotsPerEpoch: 32,
	}))

	warning := s.keystoreWarning(t)
	require.Equal(t, "keysteward keys history confirm-chain --pool default", warning.command)
	require.True(t, warning.isVisibleTo(viewerOfNamespace("ns")))
	require.False(t, warning.isVisibleTo(viewerOfNamespace("team")))
}
