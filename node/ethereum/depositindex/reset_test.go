package depositindex

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// The replicated state has no account on the chain, so there cannot be a second deposit: all
// blocks are read again.
func TestChainResetOfAnUnusedCluster(t *testing.T) {
	t.Parallel()
	s := newIndexScene(t, 300, 1)
	x := s.open()
	s.finish(x)
	old := s.key(250)
	s.set(func(f *fakeChain) {
		f.fork = 1
		f.head = 290
	})
	s.finish(x)
	s.requireAll(x)
	require.Contains(t, s.log.String(), "finalized history changed")
	events, err := x.Seen(old)
	require.NoError(t, err)
	require.Len(t, events, 1, "an old event is missing")
}

// The replicated state has an account on the chain, so the index does not change, unless the
// state has a newer final block on the new chain.
func TestIndexOfAChainThatWasReset(t *testing.T) {
	t.Parallel()
	s := newIndexScene(t, 300, 1)
	c := statetest.NewCluster(t)
	genesis := s.hash(0)
	c.Propose(fsmpb.NewCommand(&fsmpb.OpenAccount{
		Account: &fsmpb.Account{ChainId: fakeNetwork.ChainID, GenesisHash: genesis[:], Address: make([]byte, 20)},
	}))
	x := s.open()
	s.finish(x)
	was := x.Status()
	s.set(func(f *fakeChain) {
		f.fork = 1
		f.head = 290
	})
	for range 3 {
		_, err := s.roundWith(x, c.Machine.View())
		requireWaits(t, err, waiting.ChainReset, "was final with hash")
	}
	require.Equal(t, was.Events, x.Status().Events)
	require.Equal(t, was.NextBlock, x.Status().NextBlock)

	s.set(func(f *fakeChain) { f.head = 10 })
	_, err := s.roundWith(x, c.Machine.View())
	requireWaits(t, err, waiting.ChainReset, "ends at block 10")

	s.set(func(f *fakeChain) { f.head = 300 })
	hash := s.hash(280)
	c.Propose(fsmpb.NewCommand(&fsmpb.SeeFinal{
		Block: &fsmpb.FinalBlock{ChainId: fakeNetwork.ChainID, GenesisHash: genesis[:], Number: 280, Hash: hash[:]},
	}))
	_, err = s.roundWith(x, c.Machine.View())
	require.NoError(t, err, "the index was built from the wrong client")
	s.finish(x)
	s.requireAll(x)
}
