package fsm

import (
	"bytes"
	"fmt"
	"math"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	scriptEpochSlots = 32
	scriptFirstSlot  = 20 * scriptEpochSlots
)

func (s *script) newCluster() string {
	s.r = newReplica(s.t)
	s.names = keyNumbers{}
	s.lastBackup = nil
	var keys [][]byte
	if n := s.args.numberOr("free", 0); n > 0 {
		keys = s.r.unused(uint32(n))
	}
	s.shown = s.facts()
	return "free keys: " + keyList(keys)
}

// newLeader continues on another state machine, which knows only what was replicated.
func (s *script) newLeader() string {
	data := snapshot(s.t, s.r.View())
	s.r.StateMachine = New()
	require.NoError(s.t, s.r.Restore(bytes.NewReader(data)))
	s.r.term++
	session := s.r.ok(&fsmpb.BeginSession{NodeId: fmt.Sprint("n", s.r.term)})
	return fmt.Sprint("leadership session ", session)
}

func (s *script) wait() string {
	s.passTime(s.args.durationMS())
	return s.clusterTime()
}

func (s *script) waitUntil() string {
	slot := s.args.number("slot")
	require.Greater(s.t, slot, s.presentSlot())
	s.passTime((slot - s.presentSlot()) * slotMS)
	return fmt.Sprint("epoch ", s.presentSlot()/scriptEpochSlots)
}

func (s *script) jumpClock() string {
	s.r.ok(&fsmpb.Tick{ElapsedMs: math.MaxUint64})
	return s.clusterTime()
}

func (s *script) passTime(ms uint64) {
	for ms > 0 {
		step := min(ms, MaxTickMS)
		s.r.wall += int64(step)
		s.r.ok(&fsmpb.Tick{ElapsedMs: step})
		ms -= step
	}
}

func (s *script) clusterTime() string {
	return fmt.Sprint("cluster time ", asDuration(s.r.View().Meta().GetClusterTimeMs()))
}

// presentSlot follows the wall clock, because a restore does not take the chain back.
func (s *script) presentSlot() uint64 { return scriptFirstSlot + uint64(s.r.wall)/slotMS }
