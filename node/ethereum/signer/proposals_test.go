package signer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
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
	require.Equal(t, ProposalLog{Requests: []ProposalRequest{want}}, s.Proposals(nil))
	for slot := range uint64(maxProposalRequests) {
		s.proposals.recordFailure(now.Add(time.Hour), 9+slot, Failure{Type: message.TypeBlockV2, Reason: "paused"})
	}
	require.Len(t, s.Proposals(nil).Requests, maxProposalRequests)
	require.Equal(t, now, s.Proposals(nil).Since)
}

// The cluster proposes in every slot of a day, and loses two payloads at its start.
func TestRequestsOfAFailedProposalOutlastAllOthers(t *testing.T) {
	t.Parallel()
	const perEpoch = 32
	s := Signer{chain: Chain{SlotsPerEpoch: perEpoch}}
	start := time.Now().Add(-24 * time.Hour)
	refused := ProposalRequest{At: start, Slot: 32, Payload: true, Refusal: "malformed"}
	late := ProposalRequest{At: start, Slot: 33, Payload: true}
	for range 2 * maxProposalRequests {
		s.proposals.add(refused)
	}
	s.proposals.add(late)
	var chain watcher.Summary
	for slot := uint64(34); slot < 225*perEpoch; slot++ {
		s.proposals.add(ProposalRequest{At: start.Add(time.Hour), Slot: slot, Payload: true})
		if slot >= 3*perEpoch {
			chain = watcher.Summary{
				Epoch:          slot/perEpoch - 2,
				WithoutPayload: []watcher.Proposal{{Slot: 32}, {Slot: 33}},
			}
		}
		log := s.Proposals(&chain)
		require.Equal(t, []ProposalRequest{refused, late}, log.Requests[:2])
		require.LessOrEqual(t, len(log.Requests), 2+2*perEpoch)
		require.Zero(t, log.Since, "the log is still complete")
	}

	for slot := range uint64(2 * maxProposalRequests) {
		s.proposals.add(ProposalRequest{At: start.Add(time.Hour), Slot: 1<<40 + slot, Refusal: "paused"})
	}
	require.Equal(t, []ProposalRequest{refused, late}, s.Proposals(&chain).Requests[:2], "a flood of refusals")
	require.Len(t, s.Proposals(&chain).Requests, maxProposalRequests)
	require.NotContains(t, s.Proposals(&watcher.Summary{Epoch: chain.Epoch}).Requests, refused, "no longer listed")
}

func TestRefusedPayloadOutlastsAnEpochThatWasNotRead(t *testing.T) {
	t.Parallel()
	s := Signer{chain: Chain{SlotsPerEpoch: 32}}
	refused := ProposalRequest{At: time.Now(), Slot: 7, Payload: true, Refusal: string(WrongRecipient)}
	s.proposals.add(refused)
	require.Equal(t, []ProposalRequest{refused}, s.Proposals(&watcher.Summary{Epoch: 5}).Requests)
}

func TestRequestsForPayloadsCountAsDuties(t *testing.T) {
	t.Parallel()
	var d dutyStats
	d.byPod = newMetrics().byPod
	now := time.Now()
	d.recordSigned(now, message.TypeExecutionPayloadEnvelope)
	d.recordFailure(now, Failure{Type: message.TypeExecutionPayloadEnvelope, Reason: "malformed", Err: ErrRefused})
	d.recordFailure(now, Failure{Type: message.TypeProposerPreferences, Reason: "malformed", Err: ErrRefused})
	hours, _ := d.recent(now)
	require.Equal(t, []DutyHour{{Start: now.UTC().Truncate(time.Hour), Signed: 1, Missed: 1}}, hours)
}
