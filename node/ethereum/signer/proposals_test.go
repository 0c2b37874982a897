package signer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

func TestProposalLogSaysSinceWhenItIsComplete(t *testing.T) {
	t.Parallel()
	var s Signer
	now := time.Now()
	s.proposals.recordFailure(now, 7, Failure{Type: message.TypeAttestation, Reason: "paused"})
	s.proposals.recordFailure(now, 7, Failure{Type: message.TypeBlockV2, Reason: string(fsm.LostRace)})
	s.proposals.recordFailure(now, 7, Failure{
		Type:   message.TypeExecutionPayloadEnvelope,
		Key:    "AB",
		Reason: "malformed",
	})
	want := ProposalRequest{At: now, Slot: 7, Key: "0xab", Payload: true, Refusal: "malformed"}
	require.Equal(t, ProposalLog{Requests: []ProposalRequest{want}}, s.Proposals())
	for range maxProposalRequests {
		s.proposals.recordFailure(now.Add(time.Hour), 9, Failure{Type: message.TypeBlockV2, Reason: "paused"})
	}
	require.Len(t, s.Proposals().Requests, maxProposalRequests)
	require.Equal(t, now, s.Proposals().Since)
}
