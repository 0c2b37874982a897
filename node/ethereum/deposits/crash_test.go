package deposits

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// These tests prove that each key's deposit is paid exactly once, wherever its leader fails.
//
// They first count the steps of a leader that makes deposits without a fault. Then they repeat that
// run for each step, on a real go-ethereum chain, and kill the leader there, pause it, or drop the
// step's response. After each run:
//
//   - The deposit contract has exactly one valid deposit for each key.
//   - Only those deposits have used the funding account's nonces.
//   - The state is consistent, and no deposit waits.

// trap injects a fault at one step of a leader. Steps are its requests to the chain and its
// proposals. Other effects are not visible from outside, so this covers all points of failure.
type trap struct {
	mu     sync.Mutex
	steps  int
	at     int
	spring func() (goOn bool)
	sprung chan struct{}
}

func newTrap(at int, spring func() bool) *trap {
	return &trap{at: at, spring: spring, sprung: make(chan struct{})}
}

func (x *trap) step() bool {
	x.mu.Lock()
	x.steps++
	now := x.steps == x.at
	x.mu.Unlock()
	if !now {
		return true
	}
	close(x.sprung)
	return x.spring()
}

// isSprung reports whether the step was reached.
func (x *trap) isSprung() bool {
	select {
	case <-x.sprung:
		return true
	default:
		return false
	}
}

// before calls spring before the step.
func (x *trap) before(f *chaintest.Front, in *fsmtest.Session) {
	f.Hook(func([]string) bool { return x.step() }, nil)
	in.Before = func(*fsmpb.Command) bool { return x.step() }
}

// after calls spring after the step, before its response.
func (x *trap) after(f *chaintest.Front, in *fsmtest.Session) {
	f.Hook(nil, func([]string) bool { return x.step() })
	in.After = func(*fsmpb.Command) bool { return x.step() }
}

// run runs iterations, with a block after each, until ctx ends or nothing changes. It gives up
// after ten failed iterations, because a deposed leader fails forever.
func (x *trap) run(ctx context.Context, s *scene, d *Controller, in *fsmtest.Session) {
	failures := 0
	for range 100 {
		before := s.Machine.View().Meta().GetAppliedIndex()
		err := d.iterate(ctx, in)
		if err != nil {
			failures++
		}
		stable := err == nil && s.Machine.View().Meta().GetAppliedIndex() == before
		if ctx.Err() != nil || stable || failures == 10 {
			return
		}
		s.mine() //nolint:contextcheck // The chain goes on when the leader's context has ended.
	}
}

// TestFaultAtEveryStepCausesNoDoubleDeposit, which needs the tag integration, leaves no step out.
func TestFaultAtEveryFifthStepCausesNoDoubleDeposit(t *testing.T) {
	t.Parallel()
	testFaults(t, 5)
}

// testFaults injects each kind of fault at steps that are stride apart.
func testFaults(t *testing.T, stride int) {
	t.Helper()
	for name, test := range map[string]func(*testing.T, int){
		"leader fails":           testLeaderFails,
		"response is lost":       testResponseIsLost,
		"leader is paused":       testLeaderIsPaused,
		"top-up is paid once":    testTopUpIsPaidOnce,
		"pq requests go once":    testPQRequestsAreSentOnce,
		"fee cap is lowered":     testOverpricedTopUpIsPaidOnce,
		"execution client fails": testClientFails,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, stride)
		})
	}
}

const (
	crashKeys   = 2
	crashFlight = 1 // so that there are several iterations
)

// faultyRun injects a fault at one step, and then completes the deposits.
type faultyRun func(t *testing.T, s *scene, step int)

// walk calls do for the steps of a leader that makes deposits, each time with a new cluster,
// account and seed. It runs without and with other problems.
func walk(t *testing.T, stride int, do faultyRun) {
	t.Helper()
	t.Run("no other problems", func(t *testing.T) {
		walkOver(t, stride, crashKeys, func(*scene) {}, do)
	})
	t.Run("trouble", func(t *testing.T) {
		walkOver(t, stride, 1, (*scene).trouble, do)
	})
}

// trouble: another program used nonces of the account and an operator has resumed deposits; the
// first key has a third-party deposit; and the client rejects deposits before they are replaced.
func (s *scene) trouble() {
	s.t.Helper()
	leader := s.Begin()
	d := s.controller()
	require.NoError(s.t, d.iterate(s.t.Context(), leader))
	s.steal()
	s.steal()
	require.NoError(s.t, d.iterate(s.t.Context(), leader))
	require.Equal(s.t, string(waiting.Stopped), s.Status())
	s.Resume()
	input, wei := s.depositOf(0)
	s.Pay(chaintest.AccountKey(chaintest.Stranger), chaintest.ContractAddress, wei, input)
	s.mine()
	s.existing++
	s.Front.Refusing(s.cheap)
}

// cheap reports whether the call sends a transaction while some open deposit has not been replaced
// yet.
func (s *scene) cheap(call chaintest.Call) bool {
	if call.Method != "eth_sendRawTransaction" {
		return false
	}
	for d := range chain.OpenDeposits(s.Machine.View()) {
		if len(d.GetAttempts()) < 2 {
			return true
		}
	}
	return false
}

func walkOver(t *testing.T, stride, keys int, prepare func(*scene), do faultyRun) {
	t.Helper()
	c := chaintest.NewChain(t)
	now := time.Now()
	newCrashScene := func(t *testing.T, number int) *scene {
		t.Helper()
		s := freshScene(t, c, number, func(cfg *Config) {
			cfg.InFlight = crashFlight
			cfg.ReplaceAfter = 1
			// The leader records its funds at intervals. With a real clock, a slow run would have
			// more steps than a fast one.
			cfg.Now = func() time.Time { return now }
		})
		prepare(s)
		s.Ask("a", uint32(keys))
		return s
	}
	undisturbed := newCrashScene(t, chaintest.RichAccounts-1)
	x := newTrap(0, nil)
	leader := undisturbed.Begin()
	x.before(c.Front, leader)
	x.run(t.Context(), undisturbed, undisturbed.controller(), leader)
	c.Front.Hook(nil, nil)
	c.Front.Refusing(nil)
	undisturbed.requirePaid(keys)
	require.Greater(t, x.steps, 20)
	require.Less(t, x.steps, chaintest.RichAccounts-1)
	for step := 1; step <= x.steps; step += stride {
		t.Run(strconv.Itoa(step), func(t *testing.T) {
			s := newCrashScene(t, step)
			do(t, s, step)
			c.Front.Hook(nil, nil)
			c.Front.Refusing(nil)
			s.requirePaid(keys)
			require.NoError(t, s.Machine.View().Check())
			require.Empty(t, s.Status())
		})
	}
}

// The next leader has only the state and the chain.
func testLeaderFails(t *testing.T, stride int) {
	t.Helper()
	walk(t, stride, func(t *testing.T, s *scene, step int) {
		t.Helper()
		ctx, die := context.WithCancel(t.Context())
		defer die()
		x := newTrap(step, func() bool {
			die()
			return false
		})
		leader := s.Begin()
		x.before(s.Front, leader)
		x.run(ctx, s, s.controller(), leader)
		require.True(t, x.isSprung())
		s.Front.Hook(nil, nil)
		s.runUntilStable(s.controller(), s.Begin())
	})
}

// The leader continues without knowing the result of a step.
func testResponseIsLost(t *testing.T, stride int) {
	t.Helper()
	walk(t, stride, func(t *testing.T, s *scene, step int) {
		t.Helper()
		x := newTrap(step, func() bool { return false })
		leader := s.Begin()
		d := s.controller()
		x.after(s.Front, leader)
		x.run(t.Context(), s, d, leader)
		require.True(t, x.isSprung())
		s.runUntilStable(d, leader)
	})
}

// The next leader completes the deposits. Then the paused one continues.
func testLeaderIsPaused(t *testing.T, stride int) {
	t.Helper()
	walk(t, stride, func(t *testing.T, s *scene, step int) {
		t.Helper()
		paused, wake := context.WithCancel(t.Context())
		defer wake()
		asleep := s.Begin()
		first := s.controller()
		x := newTrap(step, func() bool {
			<-paused.Done()
			return true
		})
		x.before(s.Front, asleep)
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			x.run(t.Context(), s, first, asleep)
		}()
		select {
		case <-x.sprung:
		case <-ended:
		}
		require.True(t, x.isSprung())

		s.cfg.RPC = []string{chaintest.NewFront(t, s.Backend).URL}
		s.runUntilStable(s.controller(), s.Begin())
		s.requirePaid(len(s.Machine.View().Allocation("default", "a").GetKeys()))

		wake()
		<-ended
		s.mine()
	})
}

// One of the leaders does not know that its session has ended.
func TestTwoLeadersCauseNoDoubleDeposit(t *testing.T) {
	t.Parallel()
	s := freshScene(t, chaintest.NewChain(t), 1, func(cfg *Config) { cfg.InFlight = 3 })
	s.Ask("a", 8)
	old := s.Begin()
	former := s.controller()
	require.NoError(t, former.iterate(t.Context(), old))
	current := s.Begin()
	controller := s.controller()
	for range 8 {
		require.NoError(t, controller.iterate(t.Context(), current))
		_ = former.iterate(t.Context(), old) // its proposals are rejected
		s.mine()
		_ = former.iterate(t.Context(), old)
	}
	s.runUntilStable(controller, current)
	s.requirePaid(8)
}
