package fsm

import (
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (s *script) attest() string {
	source := s.args.number("source")
	target := s.args.number("target")
	return s.decide(&fsmpb.SigningRequest{
		AttestationSlot: s.args.numberOr("slot", target*scriptEpochSlots),
		Attestation: &fsmpb.SignedAttestation{
			Source:      source,
			Target:      target,
			SigningRoot: s.signingRoot(source, target),
		},
	})
}

func (s *script) propose() string {
	slot := s.args.number("slot")
	return s.decide(&fsmpb.SigningRequest{Block: &fsmpb.SignedBlock{Slot: slot, SigningRoot: s.signingRoot(slot)}})
}

// signingRoot is equal for two messages only if their numbers and their content are.
func (s *script) signingRoot(numbers ...uint64) []byte {
	message := []byte(s.args.textOr("content", ""))
	for _, n := range numbers {
		message = append(message, orderKey(n)...)
	}
	return sumOf(message)
}

// decide returns one line for each key. Where a node would answer without a log entry, that answer
// must be the same.
func (s *script) decide(request *fsmpb.SigningRequest) string {
	keys := s.keys()
	pod := s.pod()
	request.Signers = []*fsmpb.KeysOfPod{{Pod: pod, Pubkeys: keys}}
	before := s.r.View()
	result := s.submit(&fsmpb.DecideSignatures{
		PresentSlot:   s.presentSlot(),
		SlotsPerEpoch: scriptEpochSlots,
		SlotMs:        slotMS,
		Requests:      []*fsmpb.SigningRequest{request},
	})
	decisions, _ := result.Value.(SignatureDecisions)
	var lines []string
	for i, refusal := range decisions {
		if foreseen, isFinal := before.ForeseeSignature(pod, keys[i], request); isFinal {
			require.Equal(s.t, refusal, foreseen)
		}
		if refusal != nil {
			// Only a pod's first refusal with each code is stored, which is of no interest to a
			// script.
			s.noEffect = false
		}
		lines = append(lines, refusalOr(refusal, "signed with "+hexName(keys[i])))
	}
	return refusalOr(result.Refusal, strings.Join(lines, "\n"))
}

func (s *script) history() string {
	h := s.r.View().SigningHistory(s.key())
	if h == nil {
		return "none"
	}
	text := phrases{"known"}
	if h.GetUnknown() {
		text = phrases{"unknown"}
	}
	a := h.GetAttestation()
	text.addIf(h.GetBlock() != nil, "highest slot %d", h.GetBlock().GetSlot())
	text.addIf(a != nil, "highest source %d, highest target %d", a.GetSource(), a.GetTarget())
	text.addIf(h.GetAssumedSource() > 0, "assumed source %d", h.GetAssumedSource())
	text.addIf(h.GetSourceBound() != nil, "chain confirmed until epoch %d", h.GetSourceBound().GetHeadEpoch())
	return text.join()
}

// confirmChain also checks that a dry run gives the same answer.
func (s *script) confirmChain() string {
	c := &fsmpb.ConfirmChain{
		Pubkeys:        s.keys(),
		HeadSlot:       s.args.numberOr("head", s.presentSlot()),
		JustifiedEpoch: s.args.number("justified"),
		PresentSlot:    s.presentSlot(),
		SlotsPerEpoch:  scriptEpochSlots,
		SlotMs:         slotMS,
	}
	foreseen, refusal := s.r.View().ForeseeConfirmation(c, s.r.wall)
	result := s.submit(c)
	require.Equal(s.t, refusal, result.Refusal)
	counts, accepted := result.Value.(ChainConfirmed)
	if accepted {
		require.Equal(s.t, foreseen, counts)
	}
	return refusalOr(result.Refusal, fmt.Sprintf("%d lowered, %d unaffected, %d left out",
		counts.Lowered, counts.Unaffected, counts.LeftOut))
}
