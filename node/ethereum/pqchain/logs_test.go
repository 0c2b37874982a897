package pqchain

import (
	"cmp"
	"encoding/json"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/chaintest"
)

func TestOnlyTheOwnersLastRequestIsKept(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Osaka, withFlag)
	target, source, untouched, stranger := s.ours(alice), s.ours(alice), s.ours(alice), s.foreign(bob)
	key := s.register(alice, target, 1)
	s.register(alice, source, 2)
	last := s.consolidate(alice, source, target)
	s.consolidate(bob, source, stranger)
	s.consolidate(bob, untouched, stranger)
	s.register(bob, stranger, 3)
	s.round()
	s.requireRow(target, key, nil)
	s.requireRow(source, last, nil)
	require.Nil(t, s.row(untouched))
	require.Nil(t, s.row(stranger))
	require.Equal(t, chaintest.PQContract[:], s.View().PQChain().GetContract())
	require.Equal(t, s.chain.PQLogs(s.contract)[2].TxHash[:], s.row(source).GetSent().GetTxHash())
	require.False(t, s.row(source).GetSent().GetFinal())

	s.growTo(32)
	s.round()
	require.True(t, s.row(source).GetSent().GetFinal())
	require.Zero(t, s.stateReads(), "Heze has not begun")
}

func TestNewBlocksAloneAreRecordedOnlyOnRequest(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Osaka, withFlag)
	s.consolidate(alice, s.ours(alice), s.ours(alice))
	s.round()
	before := s.proposals
	s.chain.Backend.Commit()
	s.round()
	s.newLeader()
	s.round()
	require.Equal(t, before, s.proposals)
	s.refresh()
	require.Equal(t, s.head(), s.View().PQChain().GetLogsBlock())
}

func TestReorgRemovesARequestAndBringsBackTheEarlierOne(t *testing.T) {
	t.Parallel()
	for _, hasNewLeader := range []bool{false, true} {
		s := newScene(t, chaintest.Osaka, withFlag)
		a, b, c := s.ours(alice), s.ours(alice), s.ours(alice)
		first := s.consolidate(alice, a, c)
		parent := s.chain.Head().Hash()
		s.register(alice, a, 1)
		s.consolidate(alice, b, c)
		s.round()

		require.NoError(t, s.chain.Backend.Fork(parent))
		s.chain.Backend.Rollback()
		if hasNewLeader {
			s.newLeader()
		}
		require.ErrorContains(t, s.try(forOperator), "was read already", "a shorter chain looks like a lagging client")
		require.NotNil(t, s.row(b).GetSent())
		s.growTo(3)
		s.round()
		s.requireRow(a, first, nil)
		s.requireRow(b, nil, nil)
		require.Empty(t, s.reader.execution.counted.keys)
	}
}

func TestReorgDuringTheReadingRecordsNothing(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Osaka, withFlag)
	source := s.ours(alice)
	parent := s.chain.Backend.Commit()
	s.consolidate(alice, source, s.ours(alice))
	s.chain.Front.Hook(nil, func(methods []string) bool {
		if methods[0] == "eth_getLogs" && s.chain.Backend.Fork(parent) == nil {
			s.chain.Backend.Rollback()
			s.chain.Backend.Commit()
		}
		return true
	})
	require.ErrorIs(t, s.try(routine), errReorg)
	s.chain.Front.Hook(nil, nil)
	s.round()
	require.Nil(t, s.row(source))
}

func TestRangesShrinkToWhatTheClientAccepts(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Osaka, withFlag)
	early, late, target := s.foreign(alice), s.ours(alice), s.ours(alice)
	s.consolidate(alice, early, late)
	s.growTo(10)
	want := s.consolidate(alice, early, target)
	s.growTo(20)
	s.consolidate(alice, late, target)
	s.chain.Front.Refusing(func(call chaintest.Call) bool {
		var filter struct{ FromBlock, ToBlock hexutil.Uint64 }
		return call.Method == "eth_getLogs" && json.Unmarshal(call.Params[0], &filter) == nil &&
			filter.ToBlock-filter.FromBlock >= 3
	})
	s.round()
	s.requireRow(late, want, nil)

	s.importKey(early)
	s.round()
	s.requireRow(early, want, nil)
	require.EqualValues(t, 11, s.row(early).GetSent().GetBlockNumber())
}

func TestFaultyExecutionClientChangesNothing(t *testing.T) {
	t.Parallel()
	replace := func(method, result string) func(*chaintest.Front) {
		return func(f *chaintest.Front) {
			f.Changing(func(call chaintest.Call, original json.RawMessage) json.RawMessage {
				if call.Method == method {
					return json.RawMessage(result)
				}
				return original
			})
		}
	}
	s := newScene(t, chaintest.Osaka, withFlag)
	source := s.ours(alice)
	sent := s.consolidate(alice, source, s.ours(alice))
	s.chain.Backend.Commit()
	s.round()
	for want, fault := range map[string]func(*chaintest.Front){
		"has 0 logs":         func(f *chaintest.Front) { f.Forget(func(*types.Log) bool { return false }) },
		"keeps the receipts": func(f *chaintest.Front) { f.Prune(2) },
		"has no list":        replace("eth_getLogs", "null"),
		"has chain ID 1,":    replace("eth_chainId", `"0x1"`),
		"it is syncing":      replace("eth_syncing", `{"currentBlock":"0x2","highestBlock":"0x99"}`),
		"lacks the state":    replace("eth_getCode", "null"),
		"refuses the logs": func(f *chaintest.Front) {
			f.Refusing(func(call chaintest.Call) bool { return call.Method == "eth_getLogs" })
		},
	} {
		s.newLeader()
		fault(s.chain.Front)
		before := s.proposals
		require.ErrorContains(t, s.try(forOperator), want)
		require.Equal(t, before, s.proposals, want)
		s.chain.Front.Changing(nil)
		s.chain.Front.Refusing(nil)
		s.chain.Front.Prune(0)
		s.round()
		s.requireRow(source, sent, nil)
	}
}

func TestHezesContractCountsBeforeTheFlag(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Crossing, withFlag)
	source, unseen, target := s.ours(alice), s.ours(alice), s.ours(alice)
	request := s.consolidate(alice, source, target)
	s.chain.Front.Refusing(func(call chaintest.Call) bool { return call.Method == "eth_config" })
	s.round()
	s.requireRow(source, request, nil)

	s.consolidate(alice, unseen, target)
	s.chain.Front.Refusing(nil)
	s.round()
	require.Equal(t, chaintest.BogotaPQContract[:], s.View().PQChain().GetContract())
	require.Contains(t, s.ignored(source), "it went to "+chaintest.PQContract.Hex())
	require.Contains(t, s.ignored(unseen), "not Heze's contract")

	s.contract = chaintest.BogotaPQContract
	s.consolidate(alice, source, target)
	s.chain.Front.Refusing(func(call chaintest.Call) bool { return call.Method == "eth_config" })
	s.round()
	s.requireRow(source, request, nil)
	require.Equal(t, s.contract[:], s.row(source).GetSent().GetContract(), "a client that names none changes nothing")
	s.newLeader()
	s.round()
	s.requireRow(source, request, nil)
	require.Equal(t, s.contract[:], s.View().PQChain().GetContract(), "the flag stays overruled")
}

func TestFailureOfEthConfigStopsNoKnownContract(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Osaka)
	s.chain.Front.Hook(func(methods []string) bool { return methods[0] != "eth_config" }, nil)
	require.ErrorContains(t, s.try(forOperator), "set --pq-contract")
	withFlag(s)
	s.newLeader()
	source := s.ours(alice)
	request := s.consolidate(alice, source, s.ours(alice))
	s.refresh()
	s.requireRow(source, request, nil)
}

func TestRangeThatOutgrowsALimitOfHTTPEndsNoRound(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Osaka, withFlag)
	s.round()
	source := s.ours(alice)
	s.growTo(30)
	request := s.consolidate(alice, source, s.ours(alice))
	s.reader.logs[s.contract].ranges.blocks = 2
	var isTooLong atomic.Bool
	s.chain.Front.Refusing(func(call chaintest.Call) bool {
		var filter struct{ FromBlock, ToBlock hexutil.Uint64 }
		isTooLong.Store(call.Method == "eth_getLogs" && json.Unmarshal(call.Params[0], &filter) == nil &&
			filter.ToBlock-filter.FromBlock >= 2)
		return false
	})
	s.chain.Front.Hook(nil, func([]string) bool { return !isTooLong.Load() })
	s.round()
	s.requireRow(source, request, nil)
}

func TestCorrectedFlagTakesBackTheVerdict(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Osaka, withFlag)
	source := s.ours(alice)
	request := s.consolidate(alice, source, s.ours(alice))
	useFlag := func(address common.Address) error {
		s.cfg.Contract = address
		s.newLeader()
		return s.try(forOperator)
	}
	require.NoError(t, useFlag(chaintest.PQContract))
	require.ErrorContains(t, useFlag(common.Address{7}), "correct --pq-contract")
	s.requireRow(source, request, nil)
	require.NoError(t, useFlag(chaintest.BogotaPQContract))
	require.NotEmpty(t, s.ignored(source))
	require.NoError(t, useFlag(chaintest.PQContract))
	s.requireRow(source, request, nil)
}

func TestQueueDrainsFromHezeOnAtItsRate(t *testing.T) {
	t.Parallel()
	x := &logIndex{}
	for block, count := range map[uint64]int{5: 2500, 101: 600, 200: 1} {
		x.marks = append(x.marks, slices.Repeat([]mark{{block: block}}, count)...)
	}
	slices.SortFunc(x.marks, func(a, b mark) int { return cmp.Compare(a.block, b.block) })
	for last, want := range map[uint64]int{99: 0, 100: 1024, 101: 2048, 102: 3072, 103: 3100, 199: 3100, 200: 3101} {
		require.Equal(t, want, x.dequeuedBy(last, 100, maxPerBlock), "block %d", last)
	}
}

// go-ethereum empties the real contract's queue, so this checks the rule of dequeuedBy.
func TestQueueIsEmptiedByTheFirstBlockOfHeze(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.Crossing)
	s.consolidate(alice, s.ours(alice), s.ours(alice))
	s.round()
	for _, block := range []uint64{chaintest.BogotaBlock - 1, chaintest.BogotaBlock} {
		s.growTo(block)
		tail, err := s.chain.Client.StorageAt(t.Context(), s.contract, common.Hash{31: 3}, nil)
		require.NoError(t, err)
		dequeued := s.reader.execution.counted.dequeuedBy(block, chaintest.BogotaBlock, maxPerBlock)
		require.EqualValues(t, 1-tail[31], dequeued)
	}
}
