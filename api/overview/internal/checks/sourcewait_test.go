package checks

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

// waitForTheChain gives the pod team/waits two keys, of which one waits for the chain.
func waitForTheChain(c *factstest.Cluster) *facts.Facts {
	pod := factstest.Pod("team", "waits")
	pubkey := c.ImportKey()
	c.ImportKey()
	c.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: pod, Keys: 2}))
	const slot = 98*32 + 16
	vote := &fsmpb.SignedAttestation{Source: 90, Target: 98, SigningRoot: bytes.Repeat([]byte{1}, 32)}
	c.Must(fsmpb.NewCommand(&fsmpb.DecideSignatures{
		PresentSlot: slot, SlotsPerEpoch: 32, SlotMs: 12_000,
		Requests: []*fsmpb.SigningRequest{{
			Signers:         []*fsmpb.KeysOfPod{{Pod: pod, Pubkeys: [][]byte{pubkey}}},
			AttestationSlot: slot, Attestation: vote,
		}},
	}))
	c.ImportKey()
	f := c.Facts()
	f.Scan = facts.ScanState(f.View, nil, watcher.Finality{At: f.At, Present: 100, Head: 100, Justified: 90}, f.At)
	return f
}

func TestSourceWaitIsShownOnlyToThoseWhoseKeysWait(t *testing.T) {
	t.Parallel()
	c := factstest.New()
	wait := onlyItemOf(t, &waitingSources, waitForTheChain(c)).Scope
	require.True(t, wait.IsVisibleTo(factstest.ViewerOfNamespace("team")))
	require.False(t, wait.IsVisibleTo(factstest.ViewerOfNamespace("ns")), "the keys of its pods do not wait")
	require.True(t, wait.IsVisibleTo(c.TokenOfPod(t, "team", "waits", "default")))
	require.False(t, wait.IsVisibleTo(c.TokenOfPod(t, "team", "waits", "other")))
	require.True(t, wait.IsVisibleTo(c.ViewerOfPool(t, "default")))
	require.False(t, wait.IsVisibleTo(c.ViewerOfPool(t, "other")))
}

func TestSourceWaitCountsAllKeysThatMayHaveDuties(t *testing.T) {
	t.Parallel()
	c := factstest.New()
	c.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{
		Pubkeys: [][]byte{c.ImportKey()}, Reason: "operator", Detail: "x", Force: true,
	}))
	counts := waitForTheChain(c).SourceWait.Counts
	require.Equal(t, facts.WaitCount{Pool: "default", Waiting: 1, All: 2, First: 98, Last: 98}, counts["team/waits"])
	require.Equal(t, facts.WaitCount{Pool: "default", Waiting: 1, All: 4, First: 98, Last: 98}, counts["default"])
	require.Zero(t, counts["ns/files"].Waiting)
}
