package deposits

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

func TestNoDepositsWhileEventsAreMissing(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t)
	c.History(4) // in the blocks 1 to 4
	number := 0
	for name, test := range map[string]struct {
		keep func(*types.Log) bool
		most uint64 // maximum blocks per request, 0 for no limit
		says string
	}{
		"all": {
			keep: func(*types.Log) bool { return false },
			says: "the DepositEvent with index 0 from block 0 on, although the contract has 4 deposits in block 4",
		},
		"the first": {
			keep: func(l *types.Log) bool { return l.BlockNumber > 1 },
			says: "index 0 from block 0 on, although the next one, in block 2, has index 1",
		},
		"one between":      {keep: func(l *types.Log) bool { return l.BlockNumber != 2 }, says: "index 1"},
		"the last":         {keep: func(l *types.Log) bool { return l.BlockNumber < 4 }, says: "index 3"},
		"between ranges":   {keep: func(l *types.Log) bool { return l.BlockNumber != 2 }, most: 1, says: "index 1"},
		"at a range's end": {keep: func(l *types.Log) bool { return l.BlockNumber != 3 }, most: 2, says: "index 2"},
	} {
		number++
		number := number
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			now := time.Unix(0, 0)
			s := newScene(t, c, number, func(cfg *Config) { cfg.Now = func() time.Time { return now } })
			f := chaintest.NewFront(t, s.Backend)
			s.cfg.RPC = []string{f.URL}
			f.Forget(test.keep)
			f.Refusing(func(call chaintest.Call) bool { return test.most > 0 && blocksAsked(call) > test.most })
			s.Ask("a", 1)
			d := s.controller()
			leader := s.Begin()
			for range 3 {
				require.NoError(t, d.iterate(t.Context(), leader))
				require.Equal(t, string(waiting.EventsIncomplete), s.Status(), s.Detail())
			}
			require.Contains(t, s.Detail(), test.says)
			require.Contains(t, s.Detail(), "a client that keeps all logs")
			require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_PLANNED, s.only().GetState())

			f.Changing(nil)                 // the client has all events
			now = now.Add(10 * time.Minute) // until all blocks are read again
			for range 3 {
				require.NoError(t, d.iterate(t.Context(), leader))
			}
			require.Empty(t, s.Status(), s.Detail())
		})
	}
}

// blocksAsked returns the number of blocks of a request for events.
func blocksAsked(call chaintest.Call) uint64 {
	var filter struct{ FromBlock, ToBlock hexutil.Uint64 }
	if call.Method != "eth_getLogs" || json.Unmarshal(call.Params[0], &filter) != nil {
		return 0
	}
	return uint64(filter.ToBlock - filter.FromBlock + 1)
}

func TestClientWithoutLogs(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.History(2)
	s.existing += 2
	s.Front.Refusing(func(call chaintest.Call) bool { return call.Method == "eth_getLogs" })
	s.Ask("a", 1)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.EventsIncomplete), s.Status())
	require.Contains(t, s.Detail(), "use a client that keeps all logs")
	s.Front.Refusing(nil)
	s.runUntilStable(d, leader)
	s.requirePaid(1)
}

// asksAt reports whether this is an eth_call at the block.
func asksAt(call chaintest.Call, block string) bool {
	return call.Method == "eth_call" && len(call.Params) == 2 && string(call.Params[1]) == `"`+block+`"`
}

func TestStartBlockIsValidated(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t)
	c.History(3)
	c.Backend.Commit()
	number := 0
	for name, test := range map[string]struct {
		start  uint64
		word   bool   // Config.UnusedBefore
		refuse string // block whose state the client lacks
		keep   func(*types.Log) bool
		code   waiting.Code
		says   string
	}{
		"before the first deposit":              {start: 1},
		"before the first, and states are gone": {start: 1, refuse: "0x0"},
		"between deposits": {
			start: 3,
			code:  waiting.EarlierUnknown,
			says:  "has 2 deposits before --deposit-start-block 3",
		},
		"between deposits, and that is known": {start: 3, word: true},
		"between, and states are gone": {
			start: 3, word: true, refuse: "0x2", code: waiting.EventsIncomplete,
			says: "the number of deposits before --deposit-start-block 3 is unknown",
		},
		"behind all":                    {start: 4, code: waiting.EarlierUnknown, says: "has 3 deposits"},
		"behind all, and that is known": {start: 4, word: true},
		"behind all, and states are gone": {
			start:  4,
			refuse: "0x3",
			code:   waiting.EventsIncomplete,
			says:   "the number of deposits before --deposit-start-block 4 is unknown",
		},
		"between, and logs are gone": {
			start: 2, keep: func(l *types.Log) bool { return l.BlockNumber > 2 }, code: waiting.EventsIncomplete,
			says: "set --deposit-start-block to a block before 2",
		},
		"the count of the head is gone": {
			start:  0,
			refuse: "head",
			code:   waiting.ChainUnreachable,
			says:   "does not return the contract's number of deposits",
		},
	} {
		number++
		number := number
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene(t, c, number, func(cfg *Config) {
				cfg.StartBlock = test.start
				cfg.UnusedBefore = test.word
			})
			f := chaintest.NewFront(t, s.Backend)
			s.cfg.RPC = []string{f.URL}
			if test.keep != nil {
				f.Forget(test.keep)
			}
			const head = "0x4"
			f.Refusing(func(call chaintest.Call) bool {
				return (test.refuse == "head" && asksAt(call, head)) ||
					(test.refuse != head && asksAt(call, test.refuse))
			})
			s.Ask("a", 1)
			require.NoError(t, s.controller().iterate(t.Context(), s.Begin()))
			require.Equal(t, string(test.code), s.Status(), s.Detail())
			require.Contains(t, s.Detail(), test.says)
			require.Equal(t, test.code != "",
				s.States()[fsmpb.DepositState_DEPOSIT_STATE_PLANNED] == 1, "planned and not signed")
		})
	}
}

// Events that begin after a deposit do not prove that it is lost.
func TestStartBlockAfterAnOpenDeposit(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.Ask("a", 1)
	leader := s.Begin()
	require.NoError(t, s.controller().iterate(t.Context(), leader))
	for range 3 {
		s.mine()
	}
	s.Front.Changing(func(call chaintest.Call, result json.RawMessage) json.RawMessage {
		if call.Method == "eth_getTransactionReceipt" {
			return json.RawMessage("null") // a client that does not index transactions
		}
		return result
	})
	s.cfg.StartBlock = 3
	d := s.controller()
	for range 3 {
		require.NoError(t, d.iterate(t.Context(), leader))
	}
	require.Contains(t, s.Detail(), "--deposit-start-block 3 is too late")
	require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_SENT, s.only().GetState())
	s.Front.Changing(nil)
	s.runUntilStable(s.controller(), leader)
	s.requirePaid(1)
}
