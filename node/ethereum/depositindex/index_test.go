package depositindex

import (
	"log/slog"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
	"github.com/keysteward/keysteward/node/test/timetest"
)

// indexScene is the index of a fake chain.
type indexScene struct {
	*fakeChain
	t   *testing.T
	url string
	cfg Config
	log *strings.Builder
}

func newIndexScene(t *testing.T, head, perBlock uint64) *indexScene {
	t.Helper()
	s := &indexScene{fakeChain: &fakeChain{head: head, perBlock: perBlock}, t: t, log: &strings.Builder{}}
	s.url = chaintest.ServeInProcess(t, s.fakeChain)
	s.cfg = Config{
		RPC: []string{s.url}, Network: fakeNetwork, Confirmations: 64, Poll: time.Millisecond, Now: time.Now,
		IndexFile: filepath.Join(t.TempDir(), "deposit-events.db"), Logger: slog.New(slog.NewTextHandler(s.log, nil)),
	}
	return s
}

// open returns an index as after a restart.
func (s *indexScene) open() *Index {
	s.t.Helper()
	x := New(s.cfg)
	s.t.Cleanup(func() { require.NoError(s.t, x.Close()) })
	return x
}

// round runs one update.
func (s *indexScene) round(x *Index) (complete bool, err error) {
	s.t.Helper()
	return s.roundWith(x, fsm.New().View())
}

func (s *indexScene) roundWith(x *Index, view *fsm.View) (complete bool, err error) {
	s.t.Helper()
	k := &updater{indexer: x, view: func() *fsm.View { return view }, log: s.cfg.Logger}
	complete, err = k.update(s.t.Context())
	k.logProgress(s.t.Context(), complete, err)
	return complete, err
}

// finish updates the index up to the head.
func (s *indexScene) finish(x *Index) {
	s.t.Helper()
	for range 1000 {
		complete, err := s.round(x)
		require.NoError(s.t, err)
		if complete {
			return
		}
	}
	s.t.Fatal("the head is never reached")
}

// requireAll checks that the index has every event of the chain with its block.
func (s *indexScene) requireAll(x *Index) {
	s.t.Helper()
	for index := range s.count(s.head) {
		events, err := x.Seen(s.key(index))
		require.NoError(s.t, err)
		require.Len(s.t, events, 1, "event %d", index)
		number := index/s.perBlock + 1
		require.Equal(s.t, number, events[0].BlockNumber)
		require.Equal(s.t, s.hash(number), events[0].BlockHash)
		require.Equal(s.t, index+1, events[0].TxHash.Big().Uint64())
	}
}

// The number of blocks per request has a maximum, and adapts to the number of events.
func TestIndexLimitsRequests(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		testRequestLimits(t, 400)
	})
}

func testRequestLimits(t *testing.T, blocks uint64) {
	t.Helper()
	s := newIndexScene(t, blocks, 20)
	x := s.open()
	s.finish(x)
	s.requireAll(x)
	status := x.Status()
	require.Equal(t, Status{NextBlock: blocks + 1, Head: blocks, Events: blocks * s.perBlock, Complete: true}, status)
	next := uint64(0)
	for i, span := range s.spans() {
		require.Equal(t, next, span.from, "each block is asked once")
		next = span.to + 1
		length := span.to - span.from + 1
		require.LessOrEqual(t, length, uint64(maxBlocks))
		if i > 4 {
			require.LessOrEqual(t, length*s.perBlock, uint64(2*manyEvents))
		}
	}
	require.Equal(t, blocks+1, next)
}

// The index continues at its last checkpoint after every request.
func TestIndexContinuesAfterARestart(t *testing.T) {
	t.Parallel()
	s := newIndexScene(t, 400, 8)
	next := uint64(0)
	rounds := 0
	for complete := false; !complete; rounds++ {
		x := New(s.cfg)
		// so that a short chain needs several updates
		*x.rangeSizerOf(s.url) = rangeSizer{blocks: 10, hold: holdRequests}
		var err error
		complete, err = s.round(x)
		require.NoError(t, err)
		for _, span := range s.spans() {
			require.Equal(t, next, span.from, "no block is asked twice")
			next = span.to + 1
		}
		require.NoError(t, x.Close())
	}
	require.Greater(t, rounds, 1)
	x := s.open()
	complete, err := s.round(x)
	require.NoError(t, err)
	require.True(t, complete)
	require.Empty(t, s.spans(), "indexed blocks are requested again")
	s.requireAll(x)
	require.Contains(t, s.log.String(), "deposit index loaded")
}

// A range whose response is too long is requested in smaller parts.
func TestIndexReducesRequests(t *testing.T) {
	t.Parallel()
	s := newIndexScene(t, 60, 5)
	s.most = 40
	x := s.open()
	_, err := s.round(x)
	requireWaits(t, err, waiting.ChainUnreachable, "EOF")
	for err != nil {
		require.Greater(t, x.rangeSizerOf(s.url).blocks, uint64(4))
		_, err = s.round(x)
	}
	s.set(func(f *fakeChain) { f.most = 0 })
	s.finish(x)
	s.requireAll(x)
}

// Only reorganized blocks are read again. Their old events stay in the index.
func TestIndexAfterAReorg(t *testing.T) {
	t.Parallel()
	s := newIndexScene(t, 990, 1)
	x := s.open()
	s.finish(x)
	for range 5 {
		s.set(func(f *fakeChain) { f.head += 2 })
		s.finish(x)
	}
	gone := s.key(996)
	s.spans()
	s.set(func(f *fakeChain) { f.fork = 996 })
	s.finish(x)
	require.Equal(t, []blockSpan{{995, 1000}}, s.spans())
	s.requireAll(x)
	events, err := x.Seen(gone)
	require.NoError(t, err)
	require.Len(t, events, 1)

	s.set(func(f *fakeChain) {
		f.head = 998
		f.fork = 997
	}) // a shorter one
	s.finish(x)
	s.requireAll(x)
}

// Old checkpoints limit how many blocks are read again after a deep reorg.
func TestOldCheckpointsAreDropped(t *testing.T) {
	t.Parallel()
	var read []checkpoint
	for number := uint64(0); number < 200_000; number += 97 {
		var dropped []checkpoint
		read, dropped = dropOldCheckpoints(append(read, checkpoint{number: number}))
		require.LessOrEqual(t, len(dropped), 1)
	}
	require.Len(t, read, recentCheckpoints+19)
	for i := 1; i < len(read); i++ {
		require.LessOrEqual(t, read[i].number-read[i-1].number, uint64(2*maxBlocks))
	}
	require.Zero(t, read[0].number)
	last := read[len(read)-1].number
	require.Equal(t, last-97*(recentCheckpoints-1), read[len(read)-recentCheckpoints].number)
}

func TestDrainReturnsAddedKeys(t *testing.T) {
	t.Parallel()
	s := newIndexScene(t, 5, 1)
	x := s.open()
	s.finish(x)
	added, overflow := x.Drain()
	require.Equal(t, []validator.PublicKey{s.key(0), s.key(1), s.key(2), s.key(3), s.key(4)}, added)
	require.False(t, overflow)
	x.noteAdded(make([]Event, maxAdded+1))
	added, overflow = x.Drain()
	require.Empty(t, added)
	require.True(t, overflow)
	added, overflow = x.Drain()
	require.Empty(t, added)
	require.False(t, overflow)
}

// A client that is behind does not remove checkpoints.
func TestIndexWaitsForAClientThatIsBehind(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		s := newIndexScene(t, 5000, 1)
		s.cfg.Confirmations = 4990
		x := s.open()
		s.finish(x)
		s.set(func(f *fakeChain) { f.head = 100 })
		_, err := s.round(x)
		requireWaits(t, err, waiting.ChainBehind, "is at block 100, but the deposit index is at block 5000")
		require.Equal(t, waiting.ChainBehind, x.Status().Code)
		s.set(func(f *fakeChain) { f.head = 5001 })
		s.spans()
		s.finish(x)
		require.Equal(t, []blockSpan{{5001, 5001}}, s.spans())
	})
}

func requireWaits(t *testing.T, err error, code waiting.Code, says string) {
	t.Helper()
	w := (*waiting.Reason)(nil)
	require.ErrorAs(t, err, &w)
	require.Equal(t, code, w.Code, w.Detail)
	require.Contains(t, w.Detail, says)
}

func TestIndexOfAnotherChainIsReplaced(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change   func(*indexScene)
		keeps    bool // the old events
		logSays  string
		isAsked  uint64 // first requested block
		complete bool
	}{
		"another contract": {
			change:  func(s *indexScene) { s.cfg.Network.DepositContract[0] ^= 1 },
			logSays: "chain or contract changed",
		},
		"another genesis": {
			change:  func(s *indexScene) { s.set(func(f *fakeChain) { f.genesis++ }) },
			logSays: "chain or contract changed",
		},
		"a later start": {
			change:  func(s *indexScene) { s.cfg.StartBlock = 3 },
			keeps:   true,
			logSays: "start block changed",
			isAsked: 3,
		},
		"nothing": {
			change:   func(*indexScene) {},
			keeps:    true,
			logSays:  "deposit index loaded",
			complete: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newIndexScene(t, 10, 1)
			x := s.open()
			s.finish(x)
			old := s.key(0)
			require.NoError(t, x.Close())
			s.spans()

			test.change(s)
			x = s.open()
			_, _ = s.round(x)
			events, err := x.Seen(old)
			require.NoError(t, err)
			require.Equal(t, test.keeps, len(events) > 0)
			require.Contains(t, s.log.String(), test.logSays)
			spans := s.spans()
			require.Equal(t, test.complete, len(spans) == 0)
			if len(spans) > 0 {
				require.Equal(t, test.isAsked, spans[0].from)
			}
		})
	}
}

// Indexing continues when the disk has space again.
func TestIndexOnAFullDisk(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		s := newIndexScene(t, 5000, 1)
		x := s.open()
		_, err := s.round(x)
		require.NoError(t, err)
		x.file.fault = func() error { return syscall.ENOSPC }
		s.set(func(f *fakeChain) { f.head += 10 })
		_, err = s.round(x)
		requireWaits(t, err, waiting.IndexFailed, "no space left on device")
		require.Equal(t, waiting.IndexFailed, x.Status().Code)
		require.Contains(t, s.log.String(), "no space left on device")
		x.file.fault = nil
		s.finish(x)
		require.Empty(t, x.Status().Code)
		s.requireAll(x)
	})
}

func TestIndexCannotBeCreated(t *testing.T) {
	t.Parallel()
	s := newIndexScene(t, 1, 1)
	s.cfg.IndexFile = filepath.Join(t.TempDir(), "missing", "file")
	_, err := s.round(s.open())
	requireWaits(t, err, waiting.IndexFailed, "no such file or directory")
}
