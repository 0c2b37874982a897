package deposits

import (
	"bytes"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// youngNetwork is a scene whose beacon node has finalized nothing, and whose validators have all
// been active since genesis.
type youngNetwork struct {
	*scene

	node    *chainBeacon
	elapsed atomic.Int64
}

func newYoungNetwork(s *scene) *youngNetwork {
	s.t.Helper()
	s.raiseLevel()
	y := &youngNetwork{scene: s, node: s.useBeacon(0, 0)}
	y.node.Set(func(n *beacontest.Node) {
		n.Final.Root = beacontest.Root{1}
		n.Spoil = func(_, body string) string {
			return strings.ReplaceAll(body, `"activation_epoch":"2"`, `"activation_epoch":"0"`)
		}
	})
	head, err := beacon.NewDeposits(beaconapi.Config{URL: y.node.URL, Network: s.cfg.Network})
	require.NoError(s.t, err)
	s.cfg.HeadValidators = head.HeadValidators
	began := time.Now()
	s.cfg.Now = func() time.Time { return began.Add(time.Duration(y.elapsed.Load())) }
	return y
}

func (y *youngNetwork) inGenesis(indexes ...uint64) [][]byte {
	y.t.Helper()
	keys, err := cachedPublicKeys(y.t.Context(), mustSeed(y.t, y.scene), indexes)
	require.NoError(y.t, err)
	y.node.Set(func(n *beacontest.Node) {
		for _, key := range keys {
			v := beacontest.NewValidator(len(n.Validators), "active_ongoing")
			v.Credentials = validator.AddressCredentials(poolOwner)
			n.Validators[validator.PublicKey(key)] = v
		}
	})
	return keys
}

// passes runs the controller without adding a block.
func (y *youngNetwork) passes(d *Controller, leader Session) {
	y.t.Helper()
	for range 3 {
		require.NoError(y.t, d.iterate(y.t.Context(), leader))
	}
	require.NoError(y.t, y.View().Check())
}

func (y *youngNetwork) offer(count uint32) [][]byte {
	y.t.Helper()
	indexes := nextIndexes([]indexRange{{fsm.FirstOfferedIndex, fsm.FirstOfferedIndex + uint64(count)}}, 0, int(count))
	keys, err := cachedPublicKeys(y.t.Context(), mustSeed(y.t, y.scene), indexes)
	require.NoError(y.t, err)
	y.putPool("genesis", &fsmpb.PoolSettings{External: true})
	y.Propose(fsmpb.NewCommand(&fsmpb.OfferKeys{
		Pool: "genesis", Id: "a", Count: count, FirstIndex: fsm.FirstOfferedIndex, Pubkeys: keys,
	}))
	return keys
}

// skipOfferSearch saves the derivation of thousands of keys. It leaves the last index of that
// search.
func (y *youngNetwork) skipOfferSearch(gap uint64) (last uint64) {
	last = fsm.FirstOfferedIndex + y.View().Meta().GetOffers().GetUsed() + gap - 1
	y.Propose(fsmpb.NewCommand(&fsmpb.ObserveOffers{SearchedTo: last}))
	return last
}

func withoutFinality(cfg *Config) { cfg.Confirmations = 1000 }

func TestSearchAdoptsGenesisValidators(t *testing.T) {
	t.Parallel()
	for name, indexAll := range map[string]bool{"before finality": false, "with all events": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYoungNetwork(freshScene(t, chaintest.NewChain(t), 1, fullSearch, withoutFinality))
			if indexAll {
				y.cfg.Beacon = nil
			}
			y.inGenesis(0, 1, 64)
			y.Ask("a", 1)
			y.passes(y.controller(), y.Begin())
			require.Equal(t, []uint64{0, 1, 64}, y.adopted())
			y.retireAdopted()
			y.passes(y.controller(), y.Begin())
			require.Equal(t, []uint64{65}, y.paidIndexes())
			require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_SENT, y.only().GetState(), y.Detail())
		})
	}
}

func TestGenesisValidatorsAreAdoptedWithoutASearch(t *testing.T) {
	t.Parallel()
	for name, obstacle := range map[string]func(*youngNetwork){
		"no execution client": func(y *youngNetwork) { y.cfg.RPC = nil },
		"beacon node syncs":   func(y *youngNetwork) { y.node.Set(func(n *beacontest.Node) { n.Syncing = true }) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYoungNetwork(freshScene(t, chaintest.NewChain(t), 1, withoutFinality))
			obstacle(y)
			y.inGenesis(0, 2, 64, 2000, 2050)
			y.Ask("a", 1)
			y.passes(y.controller(), y.Begin())
			require.Equal(t, []uint64{0, 2, 64, 2000, 2050}, y.adopted())
			require.False(t, y.View().Meta().GetSeedSearch().GetDone(), "the events were not read")
			require.Empty(t, openTransactions(y.View()))
		})
	}
}

func TestGenesisValidatorsNeedNoExecutionClient(t *testing.T) {
	t.Parallel()
	y := newYoungNetwork(freshScene(t, chaintest.NewChain(t), 1, withoutFinality))
	y.cfg.RPC = nil
	y.cfg.StartIndexes = []uint64{4711}
	y.inGenesis(4711, 4712)
	y.passes(y.controller(), y.Begin())
	require.Equal(t, []uint64{4711, 4712}, y.adopted())
}

// An earlier version has finished the search without seeing genesis validators.
func TestGenesisValidatorGetsNoDoubleDeposit(t *testing.T) {
	t.Parallel()
	y := newYoungNetwork(newScene(t, chaintest.NewChain(t), 1))
	y.inGenesis(0, 1)
	y.Ask("a", 1)
	y.runUntilStable(y.controller(), y.Begin())
	require.Equal(t, []uint64{0, 1}, y.adopted())
	y.retireAdopted()
	y.runUntilStable(y.controller(), y.Begin())
	require.Equal(t, []uint64{2}, y.paidIndexes())
	y.requirePaid(1)
}

func TestInactiveValidatorWithoutAnEventIsNotPaidFor(t *testing.T) {
	t.Parallel()
	y := newYoungNetwork(newScene(t, chaintest.NewChain(t), 1))
	y.inGenesis(0)
	y.node.Set(func(n *beacontest.Node) { n.Spoil = nil })
	y.Ask("a", 1)
	y.requireWaits(y.controller(), y.Begin(), waiting.ForeignDeposit)
	require.Contains(t, y.Detail(), "keys retire")
	require.Empty(t, y.adopted())
}

func TestFailedLookupOfGenesisValidatorsIsNoEmptyAnswer(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T, *chaintest.Chain, int, ...func(*Config)) *scene{
		"search": freshScene, "payment": newScene,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYoungNetwork(start(t, chaintest.NewChain(t), 1))
			y.inGenesis(0)
			y.Ask("a", 1)
			d := y.controller()
			leader := y.Begin()
			for _, answer := range []beacontest.Answer{
				beacontest.Refusal(http.StatusNotFound), beacontest.Refusal(http.StatusBadRequest),
				{Status: http.StatusOK, Body: "{}"},
			} {
				y.node.Set(func(n *beacontest.Node) { n.Intercept = beacontest.Reply("/validators", answer) })
				y.requireWaits(d, leader, waiting.BeaconUnreachable)
			}
			y.node.Set(func(n *beacontest.Node) { n.Intercept = nil })
			y.runUntilStable(d, leader)
			require.Equal(t, []uint64{1}, y.paidIndexes())
		})
	}
}

func TestGenesisValidatorsOfAnotherNetworkDoNotCount(t *testing.T) {
	t.Parallel()
	y := newYoungNetwork(newScene(t, chaintest.NewChain(t), 1))
	y.cfg.Beacon = nil
	y.node.Set(func(n *beacontest.Node) { n.Network.ForkVersion[0]++ })
	y.Ask("a", 1)
	y.requireWaits(y.controller(), y.Begin(), waiting.BeaconDisagrees)
}

func TestOfferedGenesisValidatorsAreQuarantined(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*youngNetwork){
		"no final block":      func(y *youngNetwork) { withoutFinality(&y.cfg) },
		"no execution client": func(y *youngNetwork) { y.cfg.RPC = nil },
		"with an anchor":      func(y *youngNetwork) { y.node.Finalize() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYoungNetwork(newScene(t, chaintest.NewChain(t), 1, watchOnly))
			keys := y.offer(2)
			y.skipOfferSearch(offerGap)
			y.inGenesis(fsm.FirstOfferedIndex)
			change(y)
			y.passes(y.controller(), y.Begin())
			require.True(t, fsm.IsQuarantinedSinceImport(y.View().Key(keys[0])), y.Detail())
			require.Equal(t, fsmpb.KeyState_KEY_STATE_OFFERED, y.View().Key(keys[1]).GetState())
		})
	}
}

func TestOfferedKeyWithAnEventIsFreeWithoutABeaconNode(t *testing.T) {
	t.Parallel()
	y := newYoungNetwork(newScene(t, chaintest.NewChain(t), 1, watchOnly))
	y.cfg.Beacon = nil
	keys := y.offer(2)
	y.skipOfferSearch(offerGap)
	y.node.Set(func(n *beacontest.Node) { n.Down = true })
	y.payOffered(0, poolOwner, validator.ActivationGwei, y.cfg.Network.ForkVersion)
	y.passes(y.controller(), y.Begin())
	require.Equal(t, fsmpb.KeyState_KEY_STATE_FREE, y.View().Key(keys[0]).GetState())
}

func TestUnknownOfferedGenesisValidatorIsFound(t *testing.T) {
	t.Parallel()
	y := newYoungNetwork(newScene(t, chaintest.NewChain(t), 1, watchOnly))
	y.putPool("genesis", &fsmpb.PoolSettings{External: true})
	keys := y.inGenesis(y.skipOfferSearch(wideGap))
	require.NoError(t, y.controller().iterate(t.Context(), y.Begin()))
	require.True(t, fsm.IsQuarantinedSinceImport(y.View().Key(keys[0])), y.Detail())
}

func TestImportedGenesisValidatorsWaitForNoDeposit(t *testing.T) {
	t.Parallel()
	y := newYoungNetwork(newScene(t, chaintest.NewChain(t), 1, withoutFinality))
	y.inGenesis(70)
	keys := y.importKeys(70, 71)
	d := y.controller()
	leader := y.Begin()
	y.passes(d, leader)
	require.False(t, fsm.WaitsForDeposit(y.View().Key(keys[0])))
	require.Equal(t, fsmpb.DepositCheck_DEPOSIT_CHECK_MISSING, y.View().Key(keys[1]).GetDepositCheck())
	both := []validator.PublicKey{validator.PublicKey(keys[0]), validator.PublicKey(keys[1])}
	missing, err := d.Index().Missing(t.Context(), both)
	require.NoError(t, err)
	require.Equal(t, both[1:], missing)
	require.Len(t, y.node.Take("/validators"), 1, "answers are reused")

	y.inGenesis(71)
	y.elapsed.Add(int64(time.Minute))
	y.passes(d, leader)
	require.False(t, fsm.WaitsForDeposit(y.View().Key(keys[1])), "found without a new final block")
}

func TestRestoreFindsGenesisValidatorsAgain(t *testing.T) {
	t.Parallel()
	y := newYoungNetwork(freshScene(t, chaintest.NewChain(t), 1, watchOnly))
	keys := y.inGenesis(0)
	data, index := y.backup()
	d := y.controller()
	y.runUntilStable(d, y.Begin())
	y.restore(data, index)
	require.Nil(t, y.View().Key(keys[0]))
	y.runUntilStable(d, y.Begin())
	require.True(t, slices.ContainsFunc(y.adoptedKeys(), func(k *fsmpb.Key) bool {
		return bytes.Equal(k.GetPubkey(), keys[0])
	}))
	require.Empty(t, y.View().RestoreMissing())
}
