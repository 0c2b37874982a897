package fsm

import (
	"maps"
	"slices"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// allocateOf returns the command as one for keystores if it allocates keys, else nil.
func allocateOf(c *fsmpb.Command) *fsmpb.Allocate {
	if a := c.GetAllocateToSigner(); a != nil {
		return &fsmpb.Allocate{Pod: a.GetPod(), Keys: a.GetKeys(), PoolOnly: a.GetPoolOnly()}
	}
	return c.GetAllocate()
}

// decideSignatures checks that only the present holder of a remote key may sign.
func (l *ledger) decideSignatures(t rapid.TB, c *fsmpb.DecideSignatures, res Result, before *stateCopy) {
	t.Helper()
	decisions, ok := res.Value.(SignatureDecisions)
	require.True(t, ok)
	for _, r := range c.GetRequests() {
		for _, s := range r.GetSigners() {
			for _, key := range s.GetPubkeys() {
				refusal := decisions[0]
				decisions = decisions[1:]
				a := before.allocations[s.GetPod().FullName()]
				holds := a.GetPod().GetUid() == s.GetPod().GetUid() &&
					a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD &&
					slices.ContainsFunc(a.GetKeys(), func(b []byte) bool { return string(b) == string(key) })
				notHolder := refusal != nil && (refusal.Code == NotHolder || refusal.Code == NotFound)
				require.Equal(t, !holds || !a.GetRemote(), notHolder, "%v: %v", s, refusal)
				if refusal == nil {
					requireUnpaused(t, before, s.GetPod(), key)
				}
			}
		}
	}
	require.Empty(t, decisions)
}

// requireSigningRecords checks that refused signatures are recorded once for each pod and reason.
func requireSigningRecords(t rapid.TB, c *fsmpb.DecideSignatures, res Result, left []audit.Record) {
	t.Helper()
	seen := map[string]bool{}
	for _, r := range left {
		require.Equal(t, "key.sign", r.Action)
		name := r.Caller[audit.CallerCredential] + " " + r.Outcome
		require.False(t, seen[name], "recorded twice: %s", name)
		seen[name] = true
	}
	codes := map[string]bool{}
	if list, ok := res.Value.(SignatureDecisions); ok {
		for _, refusal := range list {
			if refusal != nil {
				codes[audit.Refused(string(refusal.Code))] = true
			}
		}
	}
	for _, r := range left {
		require.Contains(t, codes, r.Outcome, "%v", c)
	}
}

func drawAllocateToSigner(t *rapid.T, _ *stateCopy) proto.Message {
	return &fsmpb.AllocateToSigner{
		Pod:      drawPod(t),
		Keys:     rapid.Uint32Range(0, 4).Draw(t, "keys"),
		PoolOnly: oneIn(t, 4, "poolOnly"),
	}
}

const testSlotsPerEpoch = 4

// drawDecide draws requests to sign, mostly by the holders of keys.
func drawDecide(t *rapid.T, w *stateCopy) proto.Message {
	c := &fsmpb.DecideSignatures{
		PresentSlot:   rapid.Uint64Range(0, 40).Draw(t, "present"),
		SlotsPerEpoch: testSlotsPerEpoch,
	}
	if w.meta.GetFeatureLevel() >= RevocationLevel {
		c.GenesisValidatorsRoot = drawRoot(t)
	}
	for range rapid.IntRange(0, 3).Draw(t, "requests") {
		r := drawSigningRequest(t, rapid.Uint64Range(0, 40).Draw(t, "slot"))
		for _, name := range slices.Sorted(maps.Keys(w.allocations)) {
			a := w.allocations[name]
			s := &fsmpb.KeysOfPod{Pod: a.GetPod(), Pubkeys: a.GetKeys()}
			if oneIn(t, 5, "other pod") {
				s.Pod = drawPod(t)
			}
			r.Signers = append(r.Signers, s)
		}
		c.Requests = append(c.Requests, r)
	}
	return c
}

// drawSigningRequest draws a block or an attestation of the slot.
func drawSigningRequest(t *rapid.T, slot uint64) *fsmpb.SigningRequest {
	root := hash32(rapid.Byte().Draw(t, "root"))
	if rapid.Bool().Draw(t, "block") {
		return &fsmpb.SigningRequest{Block: &fsmpb.SignedBlock{Slot: slot, SigningRoot: root}}
	}
	target := slot / testSlotsPerEpoch
	source := max(target, 1) - 1
	if oneIn(t, 4, "old source") {
		source = rapid.Uint64Range(0, target+1).Draw(t, "source")
	}
	root[0] = byte(source) // the signer computes the root, so one root never has two sources
	return &fsmpb.SigningRequest{
		AttestationSlot: slot, Attestation: &fsmpb.SignedAttestation{Source: source, Target: target, SigningRoot: root},
	}
}

func drawHistory(t *rapid.T, w *stateCopy) proto.Message {
	c := &fsmpb.ImportHistory{}
	for _, key := range slices.Sorted(maps.Keys(w.keys)) {
		if oneIn(t, 3, "imported") {
			r := drawSigningRequest(t, rapid.Uint64Range(0, 40).Draw(t, "slot"))
			c.Histories = append(c.Histories, &fsmpb.SigningHistory{
				Pubkey:      []byte(key),
				Block:       r.GetBlock(),
				Attestation: r.GetAttestation(),
			})
		}
	}
	return c
}
