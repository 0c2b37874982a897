package deposits

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/logtest"
)

// genesisScene is a scene whose public keys begin with their index, so that a search derives
// nothing.
type genesisScene struct {
	*scene

	validators []uint64 // validators has the indexes of the keys in the genesis state.
	lookupErr  error
}

func newGenesisScene(s *scene, validators ...uint64) *genesisScene {
	g := &genesisScene{scene: s, validators: validators}
	s.raiseLevel()
	s.cfg.searchedKeys = keysNamedByIndex
	s.cfg.HeadValidators = g.headValidators
	return g
}

func keysNamedByIndex(_ context.Context, _ *validator.Seed, indexes []uint64) ([][]byte, error) {
	keys := make([][]byte, len(indexes))
	for i, index := range indexes {
		keys[i] = make([]byte, fsm.PubkeyLength)
		binary.BigEndian.PutUint64(keys[i], index)
	}
	return keys, nil
}

func (g *genesisScene) headValidators(
	_ context.Context, keys []validator.PublicKey,
) (genesis []validator.DepositData, others []validator.PublicKey, err error) {
	for _, key := range keys {
		if slices.Contains(g.validators, binary.BigEndian.Uint64(key[:])) {
			genesis = append(genesis, validator.DepositData{
				PublicKey: key, Credentials: validator.AddressCredentials(poolOwner),
				AmountGwei: validator.ActivationGwei,
			})
		}
	}
	return genesis, nil, g.lookupErr
}

// search runs only the step for the genesis state, until its search has ended.
func (g *genesisScene) search(d *Controller, leader Session) {
	g.t.Helper()
	it := &depositIteration{Controller: d, session: leader}
	for range 10 {
		require.NoError(g.t, it.watchGenesis(g.t.Context()))
	}
	require.True(g.t, d.genesis.done, "the search is at index %d", d.genesis.next)
}

func (g *genesisScene) requireAllAdopted() {
	g.t.Helper()
	var adopted []uint64
	for _, k := range g.adoptedKeys() {
		adopted = append(adopted, k.GetIndex())
	}
	require.ElementsMatch(g.t, g.validators, adopted)
}

// refusingSession fails every proposal.
type refusingSession struct {
	Session

	err error
}

func (s refusingSession) Propose(context.Context, *fsmpb.Command) (any, error) { return nil, s.err }

func TestGenesisSearchDecryptsTheSeedOnlyIfNeeded(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change   func(*genesisScene)
		indexed  bool
		done     bool
		searched bool
		want     bool
	}{
		"no obstacle":              {want: true},
		"it has ended":             {done: true},
		"the events are indexed":   {indexed: true},
		"the events were searched": {searched: true},
		"no beacon node":           {change: func(g *genesisScene) { g.cfg.HeadValidators = nil }},
		"an open restore":          {change: func(g *genesisScene) { g.restore(g.backup()) }},
		"no seed": {change: func(g *genesisScene) {
			g.State = fsmtest.New("c")
			g.raiseLevel()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			start := freshScene
			if test.searched {
				start = newScene
			}
			g := newGenesisScene(start(t, chaintest.NewChain(t), 1))
			if test.change != nil {
				test.change(g)
			}
			g.seeds.err = errors.New("decrypted")
			it := &depositIteration{Controller: g.controller(), session: g.Begin()}
			it.indexed = test.indexed
			it.genesis.done = test.done
			err := it.watchGenesis(t.Context())
			require.Equal(t, test.want, errors.Is(err, g.seeds.err), err)
		})
	}
}

func TestGenesisSearchSkipsNoKeyAfterAFailure(t *testing.T) {
	t.Parallel()
	g := newGenesisScene(freshScene(t, chaintest.NewChain(t), 1), 3)
	d := g.controller()
	leader := g.Begin()
	failure := errors.New("down")

	g.lookupErr = failure
	it := &depositIteration{Controller: d, session: leader}
	require.ErrorIs(t, it.watchGenesis(t.Context()), failure)

	g.lookupErr = nil
	it.session = refusingSession{leader, failure}
	require.ErrorIs(t, it.watchGenesis(t.Context()), failure)

	g.search(d, leader)
	g.requireAllAdopted()
}

func TestFailedGenesisLookupOfWaitingKeysIsReported(t *testing.T) {
	t.Parallel()
	for name, addKeys := range map[string]func(*scene){
		"offered":  func(s *scene) { (&youngNetwork{scene: s}).offer(1) },
		"imported": func(s *scene) { s.importKeys(70, 71) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGenesisScene(newScene(t, chaintest.NewChain(t), 1))
			g.lookupErr = errors.New("down")
			it := &depositIteration{Controller: g.controller(), session: g.Begin()}
			require.NoError(t, it.watchGenesis(t.Context()), "nothing else is looked up")

			addKeys(g.scene)
			it.session = g.Begin()
			require.ErrorIs(t, it.watchGenesis(t.Context()), g.lookupErr)
		})
	}
}

func TestEndOfTheGenesisSearchIsLoggedOnce(t *testing.T) {
	t.Parallel()
	g := newGenesisScene(freshScene(t, chaintest.NewChain(t), 1))
	log := &logtest.Log{}
	g.cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
	g.search(g.controller(), g.Begin())
	require.Equal(t, 1, strings.Count(log.String(), "searched for genesis validators"))
}

func TestNewLeaderDoesNotAdoptGenesisValidatorsAgain(t *testing.T) {
	t.Parallel()
	g := newGenesisScene(freshScene(t, chaintest.NewChain(t), 1), 3)
	g.search(g.controller(), g.Begin())
	g.requireAllAdopted()
	g.search(g.controller(), refusingSession{g.Begin(), errors.New("proposed again")})
}

// One lookup has the last key of the first range and the first key of the second.
func TestGenesisSearchSkipsBetweenStartIndexes(t *testing.T) {
	t.Parallel()
	const first = 50_000_001
	const second = 60_000_001
	g := newGenesisScene(freshScene(t, chaintest.NewChain(t), 1), first+wideGap-1, second)
	g.cfg.StartIndexes = []uint64{first, second}
	g.search(g.controller(), g.Begin())
	g.requireAllAdopted()
}

func TestGenesisSearchBeginsAgainAfterARestore(t *testing.T) {
	t.Parallel()
	g := newGenesisScene(freshScene(t, chaintest.NewChain(t), 1), 3)
	data, index := g.backup()
	d := g.controller()
	g.search(d, g.Begin())
	g.restore(data, index)
	require.Empty(t, g.adoptedKeys())

	it := &depositIteration{Controller: d, session: g.Begin()}
	require.NoError(t, it.watchGenesis(t.Context()))
	require.False(t, d.genesis.done)
	require.Zero(t, d.genesis.next)
}

func TestOfferedKeysNeedNoHeadStateWithAnAnchor(t *testing.T) {
	t.Parallel()
	y := newYoungNetwork(newScene(t, chaintest.NewChain(t), 1, watchOnly))
	y.offer(1)
	y.skipOfferSearch(offerGap)
	y.node.Finalize()
	y.cfg.HeadValidators = func(
		context.Context, []validator.PublicKey,
	) ([]validator.DepositData, []validator.PublicKey, error) {
		t.Error("the head state was asked")
		return nil, nil, nil
	}
	d := y.controller()
	y.passes(d, y.Begin())
	require.Positive(t, d.Index().Anchor())
}
