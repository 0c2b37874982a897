package server

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/pq"
)

func TestPhaseOfRegistrationFollowsTheEarliestIzar(t *testing.T) {
	t.Parallel()
	now := time.Now()
	distant := []watcher.Fork{{Name: "Heze", At: now}, {Name: "Izar", At: now.Add(5000 * time.Minute)}}
	for epochs, want := range map[int]pq.Phase{
		1032: pq.PhaseOpen, 1031: pq.PhaseLate, 1000: pq.PhaseLate, 999: pq.PhaseOverdue, 3: pq.PhaseOverdue,
		2: pq.PhaseClosed, -9: pq.PhaseClosed,
	} {
		forks := append([]watcher.Fork{{Name: "Izar", At: now.Add(time.Duration(epochs) * time.Minute)}}, distant...)
		require.Equal(t, want, pqPhaseAt(now, forks, time.Minute), epochs)
	}
}
