package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// keystore is a former holder that a key's pause lists, because that pod may still have the
// keystore.
type keystore struct{ key, pod string }

func nameAndUID(p *fsmpb.Pod) string { return p.FullName() + " " + p.GetUid() }

func listedKeystores(v *View) (list []keystore) {
	for p := range v.Pauses() {
		for _, pod := range p.GetPods() {
			list = append(list, keystore{key: p.GetTarget().GetName(), pod: nameAndUID(pod)})
		}
	}
	return list
}

func releasedPod(c *fsmpb.Release) string {
	return nameAndUID(&fsmpb.Pod{Namespace: c.GetNamespace(), Name: c.GetPod(), Uid: c.GetPodUid()})
}

// stoppedPods returns the pods whose quarantine a command has ended with proof, and a former holder
// whose stop it confirms.
func stoppedPods(before *stateCopy, c *fsmpb.Command, after *stateCopy) map[string]bool {
	stopped := map[string]bool{}
	for name, a := range before.allocations {
		ended := after.allocations[name].GetPod().GetUid() != a.GetPod().GetUid()
		proven := a.GetProof() != nil || c.GetRetireKeys() == nil
		stopped[nameAndUID(a.GetPod())] = ended && proven && !a.GetRemote()
	}
	if r := c.GetRelease(); r.GetProof().GetKind() == fsmpb.Proof_KIND_OPERATOR {
		a := before.allocations[r.GetNamespace()+"/"+r.GetPod()]
		releasesSigner := a.GetRemote() && a.GetFence() == r.GetFence()
		if nameAndUID(a.GetPod()) != releasedPod(r) || releasesSigner {
			stopped[releasedPod(r)] = true
		}
	}
	return stopped
}

// requireKeystoresFollowTheirPods checks that pauses forget every pod that has stopped, and no
// other.
func requireKeystoresFollowTheirPods(t rapid.TB, before *stateCopy, c *fsmpb.Command, after *stateCopy) {
	t.Helper()
	if before.meta.GetFeatureLevel() < GenesisLevel || c.GetResumeSigning() != nil {
		return
	}
	stopped := stoppedPods(before, c, after)
	for _, k := range before.keystores {
		require.Equal(t, !stopped[k.pod], slices.Contains(after.keystores, k), "whether %v is listed after %v", k, c)
	}
}

// This test draws only the commands that add former holders to pauses, or remove them. The general
// property test has no restores, and seldom gives a pause two pods or two reasons.
func TestFormerHoldersInAnySequence(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		h := &formerHolders{t: t, r: newReplicaAt(t, HistoryLevel), byOperator: map[string]bool{}}
		h.keys = h.r.unused(3)
		h.backup()
		steps := []func(){
			h.ask, h.ask, h.retire, h.retire, h.giveBack, h.pause, h.release, h.release, h.tick,
			h.backup, h.restore, h.confirm,
		}
		upgradeAt := rapid.IntRange(0, 15).Draw(t, "upgrade")
		for i := range 40 {
			if i == upgradeAt {
				h.r.ok(&fsmpb.RaiseFeatureLevel{Level: GenesisLevel})
			}
			steps[rapid.IntRange(0, len(steps)-1).Draw(t, "step")]()
			for key := range h.byOperator {
				require.NotNil(t, h.r.View().Pause(KeyTarget([]byte(key))), "an operator's pause has ended")
			}
		}
	})
}

type formerHolders struct {
	t          *rapid.T
	r          *replica
	keys       [][]byte
	saved      []byte
	byOperator map[string]bool
}

func (h *formerHolders) try(body proto.Message) bool {
	before := copyOfState(h.r.View())
	refusal := h.r.do(body).Refusal
	require.NoError(h.t, h.r.View().Check(), "after %v", body)
	c := command(1, 1, body)
	after := copyOfState(h.r.View())
	confirmsUnknownPod := refusal != nil && refusal.Code == NotFound && c.GetRelease() != nil
	if refusal == nil || confirmsUnknownPod {
		requireKeystoresFollowTheirPods(h.t, before, c, after)
	}
	return refusal == nil
}

func (h *formerHolders) key() []byte { return rapid.SampledFrom(h.keys).Draw(h.t, "key") }

func (h *formerHolders) pod() *fsmpb.Pod {
	return testPod(rapid.SampledFrom([]string{"p", "q"}).Draw(h.t, "pod"),
		rapid.SampledFrom([]string{"1", "2"}).Draw(h.t, "uid"))
}

func (h *formerHolders) ask() {
	n := rapid.Uint32Range(1, 2).Draw(h.t, "keys")
	if oneIn(h.t, 4, "remote") {
		h.try(&fsmpb.AllocateToSigner{Pod: h.pod(), Keys: n, PoolOnly: true})
		return
	}
	h.try(&fsmpb.Allocate{Pod: h.pod(), Keys: n, PoolOnly: true, Disclose: true})
}

func (h *formerHolders) retire() {
	h.try(&fsmpb.RetireKeys{Pubkeys: [][]byte{h.key()}, Reason: RetiredOperator, Force: true})
}

func (h *formerHolders) giveBack() {
	key := h.key()
	h.try(importOf(key))
	h.try(&fsmpb.ConfirmStopped{Pubkey: key, Fence: h.r.View().Key(key).GetFence(), Proof: proof()})
}

func (h *formerHolders) pause() {
	if key := h.key(); h.try(&fsmpb.PauseSigning{Targets: targets(KeyTarget(key)), Reason: "leaked"}) {
		h.byOperator[string(key)] = true
	}
}

func (h *formerHolders) release() {
	p := h.pod()
	c := &fsmpb.Release{
		Namespace: "ns",
		Pod:       p.GetName(),
		PodUid:    p.GetUid(),
		WaitMs:    100 * rapid.Uint64Range(0, 1).Draw(h.t, "wait"),
	}
	if a := h.r.View().Allocation("ns", p.GetName()); proto.Equal(a.GetPod(), p) {
		c.Fence = a.GetFence()
	}
	c.Proof = rapid.SampledFrom([]*fsmpb.Proof{proof(), proof(), {Kind: fsmpb.Proof_KIND_CALLER}, nil}).
		Draw(h.t, "proof")
	h.try(c)
}

func (h *formerHolders) tick()   { h.try(&fsmpb.Tick{ElapsedMs: 100}) }
func (h *formerHolders) backup() { h.saved = snapshot(h.t, h.r.View()) }

func (h *formerHolders) restore() {
	listed := listedKeystores(h.r.View())
	h.r.restoreAndBegin(fmt.Sprint("restore-", h.r.index), h.saved)
	require.Subset(h.t, listedKeystores(h.r.View()), listed)
}

func (h *formerHolders) confirm() {
	if h.r.View().RestoreOpen() && len(h.r.View().RestoreMissing()) > 0 {
		h.r.settled(h.r.account().GetNextNonce())
	}
	h.try(&fsmpb.ConfirmRestore{Number: h.r.View().Meta().GetRestore().GetNumber(), Proof: proof()})
}
