package depositindex

import (
	"context"
	"sync"
	"testing"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// The clients of the two updates have different heads.
func TestConcurrentUpdates(t *testing.T) {
	t.Parallel()
	s := newIndexScene(t, 2500, 2)
	x := s.open()
	ctx, stop := context.WithCancel(t.Context())
	var wait sync.WaitGroup
	for range 2 {
		wait.Go(func() { require.NoError(t, x.Run(ctx, func() *fsm.View { return fsm.New().View() })) })
	}
	c, err := chain.NewClient(nil, s.url)
	require.NoError(t, err)
	for range 200 {
		s.set(func(f *fakeChain) { f.head++ })
		e, err := c.ReadStatus(ctx, s.cfg.Network, s.cfg.Confirmations, nil, nil)
		require.NoError(t, err)
		complete, err := x.ReadTo(ctx, c, e, chain.History{}, 50)
		if err == nil && complete {
			key := s.key(s.count(uint64(e.Head.Number)) - 1)
			events, err := x.Seen(key)
			require.NoError(t, err)
			require.Len(t, events, 1, "complete to block %d", uint64(e.Head.Number))
		}
	}
	stop()
	wait.Wait()
	s.finish(x)
	s.requireAll(x)
	require.Equal(t, s.count(s.head), x.Status().Events)
}

// The index fails over if a client is unreachable or lacks events.
func TestIndexFailover(t *testing.T) {
	t.Parallel()
	s := newIndexScene(t, 30, 2)
	dead := "http://" + porttest.Reserve(t).String()
	s.cfg.RPC = []string{dead, s.url}
	x := s.open()
	k := &updater{indexer: x, view: fsm.New().View, log: s.cfg.Logger}
	complete, err := k.update(t.Context())
	require.NoError(t, err)
	require.True(t, complete)
	s.requireAll(x)
}

// A response is ignored if the index has changed since the request.
func TestOutdatedResponseIsIgnored(t *testing.T) {
	t.Parallel()
	s := newIndexScene(t, 50, 2)
	x := s.open()
	c, err := chain.NewClient(nil, s.url)
	require.NoError(t, err)
	e, err := c.ReadStatus(t.Context(), s.cfg.Network, s.cfg.Confirmations, nil, nil)
	require.NoError(t, err)
	require.NoError(t, x.openFor(chainIdentity{
		chainID:  fakeNetwork.ChainID,
		genesis:  e.Genesis.Hash,
		contract: fakeNetwork.DepositContract,
	}))
	first := x.nextQuery(s.url, 50, nil)
	late := x.nextQuery(s.url, 50, nil)
	for _, q := range []*eventQuery{first, late} {
		require.NoError(t, x.readRange(t.Context(), c, q))
		require.NoError(t, x.storeResponse(c.URL, q))
	}
	status := x.Status()
	require.Equal(t, uint64(51), status.NextBlock)
	require.Empty(t, status.Code, "the same events again would look like a gap")
	require.Len(t, x.checkpoints, 1)
	s.requireAll(x)
}

// After a concurrent update, the head of an iteration must still be in the same chain.
func TestIndexAheadOfTheHead(t *testing.T) {
	t.Parallel()
	s := newIndexScene(t, 50, 2)
	x := s.open()
	s.finish(x)
	c, err := chain.NewClient(nil, s.url)
	require.NoError(t, err)
	at := func(number uint64) *chain.Block {
		return &chain.Block{Number: hexutil.Uint64(number), Hash: s.hash(number)}
	}
	for _, number := range []uint64{50, 49, 7} {
		complete, err := x.includes(t.Context(), c, at(number))
		require.NoError(t, err)
		require.True(t, complete)
	}
	gone := at(49)
	gone.Hash[0] ^= 1
	_, err = x.includes(t.Context(), c, gone)
	requireWaits(t, err, waiting.IndexingEvents, "block 49 was reorganized")
	before := at(40)
	s.set(func(f *fakeChain) { f.fork = 45 }) // reorganizes the last indexed block
	_, err = x.includes(t.Context(), c, before)
	requireWaits(t, err, waiting.IndexingEvents, "block 40 was reorganized")
}
