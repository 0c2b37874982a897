package deposits

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// pair is a scene with two execution clients, on the same chain or on different ones.
type pair struct {
	*scene
	a, b  *chaintest.Front
	log   *bytes.Buffer
	clock time.Time
}

func newPair(t *testing.T, first, second *chaintest.Chain, number int, changes ...func(*Config)) *pair {
	t.Helper()
	p := &pair{
		a:     chaintest.NewFront(t, first.Backend),
		b:     chaintest.NewFront(t, second.Backend),
		log:   new(bytes.Buffer),
		clock: time.Unix(0, 0),
	}
	p.scene = newScene(t, first, number, append(changes, func(cfg *Config) {
		cfg.RPC = []string{p.a.URL + "/v3/access-key", p.b.URL + "/access-key"}
		cfg.Logger = slog.New(slog.NewTextHandler(p.log, nil))
		cfg.Now = func() time.Time { return p.clock }
	})...)
	return p
}

func host(f *chaintest.Front) string { return strings.TrimPrefix(f.URL, "http://") }

// reading has the JSON-RPC methods on whose results an iteration bases its decisions.
var reading = []string{
	"eth_getTransactionCount", "eth_getTransactionReceipt", "eth_getLogs", "eth_getBalance", "eth_estimateGas",
}

func believes(methods []string) bool {
	return slices.ContainsFunc(methods, func(m string) bool { return slices.Contains(reading, m) })
}

func TestExecutionClientFailover(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t)
	s := newPair(t, c, c, 1, func(cfg *Config) { cfg.InFlight = 2 })
	s.Ask("x", 6)
	d := s.controller()
	leader := s.Begin()
	toA := s.a.Asked()
	toB := s.b.Asked()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.True(t, believes(toA()))
	require.False(t, believes(toB()), "one pass believes one client: %v", toB())
	require.Contains(t, toB(), "eth_sendRawTransaction", "transactions go to all")
	require.InDelta(t, 1, testutil.ToFloat64(d.metrics.Used.WithLabelValues(host(s.a))), 0)

	s.a.Hook(noForward, nil)
	s.runUntilStable(d, leader)
	s.requirePaid(6)
	require.Empty(t, s.Status())
	require.Contains(t, s.log.String(), "execution client skipped")
	require.Contains(t, s.log.String(), host(s.a))
	require.NotContains(t, s.log.String(), "access-key")
	require.InDelta(t, 0, testutil.ToFloat64(d.metrics.Usable.WithLabelValues(host(s.a))), 0)
	require.InDelta(t, 1, testutil.ToFloat64(d.metrics.Used.WithLabelValues(host(s.b))), 0)

	// The first client recovers: the second remains in use.
	toA = s.a.Asked()
	s.clock = s.clock.Add(time.Minute) // the longest backoff
	s.Ask("y", 1)
	s.runUntilStable(d, leader)
	s.requirePaid(7)
	require.False(t, believes(toA()), "a usable client remains in use")
	require.Contains(t, s.log.String(), "execution client recovered")
	require.InDelta(t, 1, testutil.ToFloat64(d.metrics.Usable.WithLabelValues(host(s.a))), 0)

	s.a.Hook(noForward, nil)
	s.b.Hook(noForward, nil)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.ChainUnreachable), s.Status())
	require.Contains(t, s.Detail(), host(s.a))
	require.Contains(t, s.Detail(), host(s.b))
	require.NotContains(t, s.Detail(), "access-key")
	s.a.Hook(nil, nil)
	s.Ask("z", 1)
	s.runUntilStable(d, leader)
	s.requirePaid(8)
}

func testClientFails(t *testing.T, stride int) {
	t.Helper()
	c := chaintest.NewChain(t)
	scene := func(t *testing.T, number int) *pair {
		t.Helper()
		s := newPair(t, c, c, number, func(cfg *Config) { cfg.InFlight = crashFlight })
		s.Ask("x", crashKeys)
		return s
	}
	undisturbed := scene(t, chaintest.RichAccounts-1)
	x := newTrap(0, nil)
	undisturbed.a.Hook(func([]string) bool { return x.step() }, nil)
	x.run(t.Context(), undisturbed.scene, undisturbed.controller(), undisturbed.Begin())
	undisturbed.requirePaid(crashKeys)
	require.Greater(t, x.steps, 20)
	for step := 1; step <= x.steps; step += stride {
		t.Run(strconv.Itoa(step), func(t *testing.T) {
			s := scene(t, step)
			var dead bool
			at := newTrap(step, func() bool { dead = true; return false })
			s.a.Hook(func([]string) bool { return at.step() && !dead }, nil)
			s.runUntilStable(s.controller(), s.Begin())
			s.runUntilStable(s.controller(), s.Begin())
			require.True(t, at.isSprung())
			s.requirePaid(crashKeys)
			require.Empty(t, s.Status())
		})
	}
}

// instead replaces the result of one method.
func instead(method, result string) func(chaintest.Call, json.RawMessage) json.RawMessage {
	return func(call chaintest.Call, was json.RawMessage) json.RawMessage {
		if call.Method == method {
			return json.RawMessage(result)
		}
		return was
	}
}

func TestUnusableClientIsSkipped(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t)
	for range 10 {
		c.Backend.Commit()
	}
	account := chaintest.Stranger
	for name, test := range map[string]struct {
		because string
		make    func(t *testing.T, f *chaintest.Front)
	}{
		"dead": {"EOF", func(_ *testing.T, f *chaintest.Front) { f.Hook(noForward, nil) }},
		"slow": {"deadline", func(t *testing.T, f *chaintest.Front) {
			t.Helper()
			f.Hook(func([]string) bool { <-t.Context().Done(); return false }, nil)
		}},
		"error": {"answered eth_chainId with", func(_ *testing.T, f *chaintest.Front) {
			f.Refusing(func(c chaintest.Call) bool { return c.Method == "eth_chainId" })
		}},
		"lags": {"10 blocks behind, at block 0", func(_ *testing.T, f *chaintest.Front) {
			f.Changing(func(call chaintest.Call, was json.RawMessage) json.RawMessage {
				if call.Method == "eth_getBlockByNumber" && string(call.Params[0]) == `"latest"` {
					was = asFirst(was)
				}
				if call.Method == "eth_getCode" {
					return json.RawMessage(`"0x"`) // its head is older than the contract
				}
				return was
			})
		}},
		"syncs": {"syncing, at block 5 of 100", func(_ *testing.T, f *chaintest.Front) {
			f.Changing(instead("eth_syncing", `{"currentBlock":"0x5","highestBlock":"0x64"}`))
		}},
		"lacks logs": {"does not return the DepositEvents", func(_ *testing.T, f *chaintest.Front) {
			f.Refusing(func(c chaintest.Call) bool { return c.Method == "eth_getLogs" })
		}},
	} {
		account++
		number := account
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newPair(t, c, c, number)
			test.make(t, s.a)
			s.Ask("x", 1)
			d := s.controller()
			leader := s.Begin()
			for range 40 { // the range of logs is halved before the client is skipped
				require.NoError(t, d.iterate(t.Context(), leader))
				if s.States()[fsmpb.DepositState_DEPOSIT_STATE_SENT] == 1 {
					break
				}
			}
			require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SENT], s.Detail())
			require.Contains(t, s.log.String(), test.because)
			require.InDelta(t, 1, testutil.ToFloat64(d.metrics.Used.WithLabelValues(host(s.b))), 0)
		})
	}
}

// asFirst sets a block's number to 0.
func asFirst(b json.RawMessage) json.RawMessage {
	var fields map[string]json.RawMessage
	if json.Unmarshal(b, &fields) != nil || fields["number"] == nil {
		return b
	}
	fields["number"] = json.RawMessage(`"0x0"`)
	changed, err := json.Marshal(fields)
	if err != nil {
		panic(err)
	}
	return changed
}

func TestDepositsWaitWhileTheOnlyClientSyncs(t *testing.T) {
	t.Parallel()
	s := newScene(t, chaintest.NewChain(t), 1)
	s.Front.Changing(instead("eth_syncing", `{"currentBlock":"0x5","highestBlock":"0x64"}`))
	s.Ask("x", 1)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.ChainSyncing), s.Status())
	require.Contains(t, s.Detail(), "it is syncing")
	s.Front.Changing(nil)
	s.runUntilStable(d, leader)
	s.requirePaid(1)
}

func TestExecutionClientsDisagree(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t)
	other := chaintest.NewChain(t, func(alloc types.GenesisAlloc) {
		alloc[common.Address{9}] = types.Account{Balance: big.NewInt(1)}
	})
	account := chaintest.Stranger
	for name, test := range map[string]struct {
		second *chaintest.Chain
		about  string
		change func(chaintest.Call, json.RawMessage) json.RawMessage
	}{
		"chain ID":      {c, "disagree on the chain ID", instead("eth_chainId", `"0x1"`)},
		"genesis":       {other, "disagree on the genesis block", nil},
		"contract code": {c, "disagree on the code hash of the deposit contract", instead("eth_getCode", `"0x6001"`)},
	} {
		account++
		number := account
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newPair(t, c, test.second, number)
			s.b.Changing(test.change)
			s.Ask("x", 1)
			d := s.controller()
			leader := s.Begin()
			require.NoError(t, d.iterate(t.Context(), leader))
			requireDisagree := func() {
				t.Helper()
				require.Equal(t, string(waiting.ClientsDisagree), s.Status(), s.Detail())
				require.Contains(t, s.Detail(), test.about)
				require.Contains(t, s.Detail(), host(s.a))
				require.Contains(t, s.Detail(), host(s.b))
				require.NotContains(t, s.Detail(), "access-key")
				require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_PLANNED])
			}
			requireDisagree()

			s.b.Hook(noForward, nil)
			require.NoError(t, d.iterate(t.Context(), leader))
			requireDisagree() // the last response of an unreachable client counts
			if test.second != c {
				return
			}
			s.b.Hook(nil, nil)
			s.b.Changing(nil)
			s.clock = s.clock.Add(10 * time.Minute) // the cached code hash expires
			require.NoError(t, d.iterate(t.Context(), leader))
			require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SENT], s.Detail())
		})
	}
}

// The clients have the same genesis block and different histories.
func TestClientsDisagreeOnFinalBlocks(t *testing.T) {
	t.Parallel()
	first := chaintest.NewChain(t)
	second := chaintest.NewChain(t)
	require.Equal(t, first.Head().Hash(), second.Head().Hash())
	s := newPair(t, first, second, 1, func(cfg *Config) { cfg.Confirmations = 3 })
	s.Ask("x", 1)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_SENT], s.Detail())
	second.Pay(chaintest.AccountKey(chaintest.Stranger), common.Address{1}, big.NewInt(7), nil)
	for range 3 {
		first.Backend.Commit()
		second.Backend.Commit()
		require.NoError(t, d.iterate(t.Context(), leader))
	}
	require.Equal(t, string(waiting.ClientsDisagree), s.Status(), s.Detail())
	require.Contains(t, s.Detail(), "disagree on finalized block 1")
	require.Contains(t, s.Detail(), host(s.b))
	require.Equal(t, 1, s.States()[fsmpb.DepositState_DEPOSIT_STATE_MINED], "final although the clients disagree")

	s.b.Hook(noForward, nil) // an unreachable client no longer counts
	s.clock = s.clock.Add(detailInterval)
	s.runUntilStable(d, leader)
	s.requirePaid(1)
}

// For the first client, another transaction used the nonce. The second has the deposit's receipt.
func TestDepositIsNotLostIfAnotherClientHasIt(t *testing.T) {
	t.Parallel()
	c := chaintest.NewChain(t)
	s := newPair(t, c, c, 1)
	s.Ask("x", 1)
	d := s.controller()
	leader := s.Begin()
	require.NoError(t, d.iterate(t.Context(), leader))
	s.mine()
	s.a.Changing(func(call chaintest.Call, was json.RawMessage) json.RawMessage {
		switch call.Method {
		case "eth_getTransactionReceipt", "eth_getTransactionByHash":
			return json.RawMessage("null")
		case "eth_getLogs":
			return json.RawMessage("[]")
		case "eth_call":
			return json.RawMessage(fmt.Sprintf(`"0x%064x%064x%064x"`, 32, 8, 0)) // no deposits
		}
		return was
	})
	for range 3 {
		s.mine()
		require.NoError(t, d.iterate(t.Context(), leader))
	}
	require.Empty(t, s.only().GetLosses(), "lost although the clients disagree")
	require.Nil(t, s.Machine.View().Account(chaintest.SimulatedChainID, s.address().Bytes()).GetStop())
	s.clock = s.clock.Add(detailInterval)
	require.NoError(t, d.iterate(t.Context(), leader))
	require.Equal(t, string(waiting.ClientsDisagree), s.Status(), s.Detail())

	s.a.Changing(nil)
	s.runUntilStable(d, leader)
	require.Equal(t, fsmpb.DepositState_DEPOSIT_STATE_MINED, s.only().GetState(),
		"the missing event could be a front-run")
	s.runUntilStable(s.controller(), s.Begin()) // with an index that the client has not misled
	s.requirePaid(1)
}
