package depositindex

import (
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestAcceptedBlockRangeIsRemembered(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		s := newIndexScene(t, 5000, 0)
		refusals := 0
		s.refuse = func(span blockSpan) bool {
			if span.to-span.from < 200 {
				return false
			}
			refusals++
			return true
		}
		s.finish(s.open())
		s.set(func(*fakeChain) { require.Equal(t, 3, refusals, "for 1000, 500 and 250 blocks") })
	})
}

func TestFailingBlockDoesNotRestartIndexing(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		for name, fault := range map[string]func(*fakeChain){
			"refused": func(f *fakeChain) { f.refuse = func(span blockSpan) bool { return span.to >= 2100 } },
			"empty":   func(f *fakeChain) { f.missing = blockSpan{2100, 2100} },
		} {
			s := newIndexScene(t, 2200, 1)
			now := time.Unix(0, 0)
			s.cfg.Now = func() time.Time { return now }
			s.set(fault)
			x := s.open()
			var err error
			for range 6 {
				now = now.Add(readAgainAfter)
				_, err = s.round(x)
			}
			requireWaits(t, err, waiting.EventsIncomplete, "keeps all logs")
			s.set(func(f *fakeChain) {
				f.refuse = nil
				f.missing = blockSpan{}
			})
			s.finish(x)
			s.requireAll(x)
			for _, span := range s.spans()[1:] {
				require.NotZero(t, span.from, name)
			}
		}
	})
}

// Some clients return no logs, and no error, for blocks whose receipts they have dropped.
func TestOldBlocksAreReadFromTheClientThatHasThem(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		s := newIndexScene(t, 1200, 1)
		pruned := httptest.NewServer(&fakeChain{head: 1200, perBlock: 1, missing: blockSpan{0, 1100}})
		defer pruned.Close()
		s.cfg.RPC = []string{pruned.URL, s.url}
		x := s.open()
		k := &updater{indexer: x, view: fsm.New().View, log: s.cfg.Logger}
		_, err := k.update(t.Context())
		requireWaits(t, err, waiting.EventsIncomplete, "index 0")
		complete, err := k.update(t.Context())
		require.NoError(t, err)
		require.True(t, complete)
		s.requireAll(x)
	})
}

func TestIndexBeginsWhereTheContractWasCreated(t *testing.T) {
	t.Parallel()
	s := newIndexScene(t, 11_053_000, 0)
	s.cfg.Network.DepositContractBlock = 11_052_984
	s.finish(s.open())
	require.Equal(t, []blockSpan{{11_052_984, 11_053_000}}, s.spans())
}
