package overview

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

func TestWaitCountsAllKeysThatAnItemCanBeAbout(t *testing.T) {
	t.Parallel()
	s := newScene()
	pod := &fsmpb.Pod{Namespace: "ns", Name: "remote", Uid: "remote"}
	waiting := importFreeKey(s.state, 2)
	importFreeKey(s.state, 3)
	s.state.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: pod, Keys: 2}))
	importFreeKey(s.state, 4)
	const slot = 98*32 + 16
	s.state.Must(fsmpb.NewCommand(&fsmpb.DecideSignatures{
		PresentSlot: slot, SlotsPerEpoch: 32, SlotMs: 12_000,
		Requests: []*fsmpb.SigningRequest{{
			Signers: []*fsmpb.KeysOfPod{{Pod: pod, Pubkeys: [][]byte{waiting}}}, AttestationSlot: slot,
			Attestation: &fsmpb.SignedAttestation{Source: 90, Target: 98, SigningRoot: bytes.Repeat([]byte{1}, 32)},
		}},
	}))

	chain := beacon.Finality{At: s.at, Present: 100, Head: 100, Justified: 90}
	counts := scanState(s.state.View(), nil, chain, s.at).sourceWait.counts
	require.Equal(t, waitCount{pool: "default", waiting: 1, all: 2, first: 98, last: 98}, counts["ns/remote"])
	require.Equal(t, waitCount{pool: "default", waiting: 1, all: 5, first: 98, last: 98}, counts["default"])
	require.Zero(t, counts["ns/files"].waiting)
}
