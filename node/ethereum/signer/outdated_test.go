package signer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

func TestPodIsOutdatedUntilItAsksForAMessageOfGloas(t *testing.T) {
	t.Parallel()
	var s Signer
	p := &fsmpb.Pod{Namespace: "ns", Name: "p", Uid: "u"}
	attest := func(times int) {
		for range times {
			s.forkWatch.recordRequest(time.Now(), p, message.TypeAttestation, true)
		}
	}
	require.Empty(t, s.OutdatedPods(0))
	attest(1000)
	require.Empty(t, s.OutdatedPods(2), "attestations before the fork do not count")
	attest(2*overdueVotes - 1)
	require.Empty(t, s.OutdatedPods(2))
	attest(1)
	require.Len(t, s.OutdatedPods(2), 1)
	s.forkWatch.recordRequest(time.Now(), p, message.TypePayloadAttestationMessage, false)
	require.Empty(t, s.OutdatedPods(2))
}
