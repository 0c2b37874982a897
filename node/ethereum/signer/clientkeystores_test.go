package signer

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestKeystoresOfTheClustersKeysAreNoted(t *testing.T) {
	t.Parallel()
	state := fsmtest.New("c")
	state.RaiseFeatureLevel()
	state.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("k")}))
	importKey := func(b byte, isConfirmed bool) string {
		pubkey := bytes.Repeat([]byte{b}, fsm.PubkeyLength)
		state.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey, Sealed: []byte{0, 0, 0, 1, 1}}},
		}))
		if isConfirmed {
			state.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
				Pubkey: pubkey, Fence: state.View().Key(pubkey).GetFence(),
				Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
			}))
		}
		return validator.PublicKey(pubkey).String()
	}
	holder := &fsmpb.Pod{Namespace: "ns", Name: "holder", Uid: "holder"}
	held := importKey(1, true)
	state.Must(fsmpb.NewCommand(&fsmpb.Allocate{Pod: holder, Keys: 1}))
	free := importKey(2, true)
	unconfirmed := importKey(3, false)
	unknown := validator.PublicKey{4}.String()

	var c clientTracker
	now := time.Now()
	pod := &fsmpb.Pod{Namespace: "ns", Name: "spare", Uid: "spare"}
	report := func(p *fsmpb.Pod, page, pages int, pubkeys ...string) (found []KeystoreNote) {
		listed := shares.KeystorePage{Page: page, Pages: pages, Pubkeys: pubkeys}
		r := &shares.Report{Pod: p, Pool: "main", Keystores: listed}
		c.recordFindings(now, p, r.Client)
		c.recordKeystores(state.View(), r)
		for _, n := range limitNotes(c.notes(state.View(), now)) {
			found = append(found, n.Keystores...)
		}
		return found
	}
	require.Empty(t, report(holder, 0, 1, held), "the cluster gave it that keystore")
	require.Empty(t, report(pod, 0, 3, unconfirmed, unknown, "malformed"))
	require.Len(t, report(pod, 1, 3, held), 1)
	want := []KeystoreNote{{Pool: fsm.DefaultPool, Count: 2, First: held, OfOtherPool: true}}
	require.Equal(t, want, report(pod, 2, 3, free))
	require.Equal(t, want, report(pod, -1, 1<<40, free), "the page is invalid")
	require.Empty(t, report(pod, 0, 0), "the keystores were deleted")

	require.Len(t, report(pod, 0, 1, free), 1)
	c.notes(state.View(), now.Add(findingsValidFor))
	require.Len(t, c.pods, 1, "the proxy has stopped, and only the holder is left")
}
