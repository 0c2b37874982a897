package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// areSlashable reports whether two messages are a double proposal, a double vote or a surround
// vote.
func areSlashable(x, y *fsmpb.SigningRequest) bool {
	if x.GetBlock() != nil && y.GetBlock() != nil {
		a := x.GetBlock()
		b := y.GetBlock()
		return a.GetSlot() == b.GetSlot() && string(a.GetSigningRoot()) != string(b.GetSigningRoot())
	}
	a := x.GetAttestation()
	b := y.GetAttestation()
	if a == nil || b == nil {
		return false
	}
	double := a.GetTarget() == b.GetTarget() && string(a.GetSigningRoot()) != string(b.GetSigningRoot())
	return double || surrounds(a, b) || surrounds(b, a)
}

func surrounds(a, b *fsmpb.SignedAttestation) bool {
	return a.GetSource() < b.GetSource() && b.GetTarget() < a.GetTarget()
}

// unused creates free keys that never had a holder.
func (r *replica) unused(n uint32) [][]byte {
	r.t.Helper()
	r.ok(&fsmpb.SetSpareKeys{Keys: n})
	r.generate(uint64(n))
	r.pay()
	r.ok(&fsmpb.SetSpareKeys{})
	return pubkeys(0, uint64(n))
}

const slotMS = 12_000

// passSlots lets cluster time and the wall clock advance.
func (r *replica) passSlots(slots uint64) {
	for range slots {
		r.wall += slotMS
		r.do(&fsmpb.Tick{ElapsedMs: slotMS})
	}
}

// decide returns the decision for the first key of the remote pod p, "" if it may sign.
func (r *replica) decide(present uint64, request *fsmpb.SigningRequest) Code {
	r.t.Helper()
	a := r.View().Allocation("ns", "p")
	request.Signers = []*fsmpb.KeysOfPod{{Pod: a.GetPod(), Pubkeys: a.GetKeys()}}
	c := &fsmpb.DecideSignatures{
		PresentSlot:   present,
		SlotsPerEpoch: 32,
		SlotMs:        slotMS,
		Requests:      []*fsmpb.SigningRequest{request},
	}
	if refusal := r.ok(c).(SignatureDecisions)[0]; refusal != nil {
		return refusal.Code
	}
	return ""
}

func vote(source, slot uint64) *fsmpb.SigningRequest {
	a := &fsmpb.SignedAttestation{Source: source, Target: slot / 32, SigningRoot: hash32(byte(source), byte(slot))}
	return &fsmpb.SigningRequest{AttestationSlot: slot, Attestation: a}
}

func proposal(slot uint64, root byte) *fsmpb.SigningRequest {
	return &fsmpb.SigningRequest{Block: &fsmpb.SignedBlock{Slot: slot, SigningRoot: hash32(root)}}
}

// In each case, the key's former signer stopped in slot 640, the first of epoch 20.
func TestKeySignsAfterQuarantineButNoSurroundVote(t *testing.T) {
	t.Parallel()
	const wait = 64 * slotMS
	for name, stop := range map[string]func(*replica){
		"keystore": func(r *replica) {
			r.unused(1)
			r.ask("old", "1", 1)
			r.free("old", proof(), wait)
		},
		"import": func(r *replica) {
			r.importNew(pubkey(100))
			r.passSlots(100)
			r.confirm(pubkey(100), wait)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			movedIn := func(clockAtProof int64) *replica {
				r := newReplica(t)
				r.wall = 1 << 40
				r.wall += clockAtProof
				stop(r)
				r.wall -= clockAtProof
				r.ok(&fsmpb.AllocateToSigner{Pod: testPod("p", "2"), Keys: 1})
				r.passSlots(64)
				return r
			}
			require.Empty(t, movedIn(0).decide(704, proposal(704, 1)))
			require.Empty(t, movedIn(0).decide(704, vote(19, 704)))
			const day = 24 * 3600 * 1000
			for _, clock := range []int64{0, -day, day} {
				require.Equal(t, LowWatermark, movedIn(clock).decide(704, vote(18, 704)),
					"it could surround the vote 19 to 20")
			}
		})
	}
}

// Requests of several pods share a command: one that is invalid must not stop the others.
func TestInvalidSigningRequestIsRefusedAlone(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.unused(1)
	p := testPod("p", "1")
	r.ok(&fsmpb.AllocateToSigner{Pod: p, Keys: 1})
	request := func(slot, target uint64, pod *fsmpb.Pod) *fsmpb.SigningRequest {
		return &fsmpb.SigningRequest{
			AttestationSlot: slot,
			Attestation: &fsmpb.SignedAttestation{
				Source:      target - 1,
				Target:      target,
				SigningRoot: hash32(byte(slot)),
			},
			Signers: []*fsmpb.KeysOfPod{{Pod: pod, Pubkeys: keys}},
		}
	}
	got, ok := r.ok(&fsmpb.DecideSignatures{PresentSlot: 320, SlotsPerEpoch: 32, Requests: []*fsmpb.SigningRequest{
		request(320, 11, p),
		{Signers: []*fsmpb.KeysOfPod{{Pod: p, Pubkeys: keys}}},
		request(1<<60, 10, p),
		request(320, 10, &fsmpb.Pod{Uid: "1"}),
		request(320, 10, p),
	}}).(SignatureDecisions)
	require.True(t, ok)
	require.Len(t, got, 5)
	for _, refusal := range got[:4] {
		require.Equal(t, Invalid, refusal.Code)
	}
	require.Nil(t, got[4])
}
