package fsm

import (
	"bytes"
	"slices"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// watched is the ledger's record of a holder's Kubernetes node and lease.
type watched struct {
	node, nodeUID, kubernetes string
	lease, leaseWait          uint64 // cluster time at which the lease expires, 0 without one
}

// observePods updates the ledger for observations of pods. Only proof ends a quarantine, and
// another Kubernetes cluster proves nothing about a Kubernetes node.
func (l *ledger) observePods(c *fsmpb.ObservePods, before *stateCopy) {
	fences := map[string]uint64{}
	for name, a := range before.allocations {
		fences[name] = a.GetFence()
	}
	for _, o := range c.GetPods() {
		name := o.GetPod().FullName()
		h := l.pods[name]
		if h == nil || h.uid != o.GetPod().GetUid() || h.proven || fences[name] != o.GetFence() {
			continue
		}
		known := *h
		if h.node == "" && o.GetNode() != "" {
			known.node = o.GetNode()
			known.nodeUID = o.GetNodeUid()
			known.kubernetes = c.GetKubernetesUid()
		}
		switch o.GetKind() { //nolint:exhaustive // the others change nothing more
		case fsmpb.PodObservation_KIND_PROVEN:
			sameName := h.node != "" && h.node == o.GetNode()
			sameUID := h.nodeUID != "" && h.nodeUID == o.GetNodeUid()
			sameNode := sameName && sameUID && h.kubernetes == c.GetKubernetesUid()
			if o.GetProof().GetKind() == fsmpb.Proof_KIND_OUT_OF_SERVICE && !sameNode {
				continue
			}
			known.prove(l.clock, o.GetWaitMs())
		case fsmpb.PodObservation_KIND_GONE:
			if known.state == fsmpb.AllocationState_ALLOCATION_STATE_HELD {
				fences[name] = 0 // it has a new one
			}
			known.state = fsmpb.AllocationState_ALLOCATION_STATE_RESTING
			if known.remote {
				known.prove(l.clock, 0)
			}
		}
		*h = known
	}
}

func (h *holding) prove(now, wait uint64) {
	if h.remote {
		wait = 0
	}
	h.state = fsmpb.AllocationState_ALLOCATION_STATE_RESTING
	h.proven = true
	h.deadline = now + min(wait, 1<<50)
}

func (l *ledger) renewLease(t rapid.TB, c *fsmpb.RenewLease, res Result) {
	t.Helper()
	h := l.pods[c.GetPod().FullName()]
	require.NotNil(t, h, "a lease of nobody")
	require.Equal(t, c.GetPod().GetUid(), h.uid)
	if h.expired && c.GetFence() == 0 { // the holder does not change
		*h = holding{
			uid:     h.uid,
			state:   fsmpb.AllocationState_ALLOCATION_STATE_HELD,
			watched: watched{node: h.node, kubernetes: h.kubernetes},
		}
	}
	require.Equal(t, fsmpb.AllocationState_ALLOCATION_STATE_HELD, h.state, "a lease was renewed while the keys rest")
	h.lease = max(h.lease, l.clock+c.GetDurationMs())
	h.leaseWait = c.GetWaitMs()
	require.Equal(t, h.lease, res.Value)
}

// endLeases updates the ledger for expired leases.
func (l *ledger) endLeases() {
	for _, h := range l.pods {
		if h.lease > 0 && !h.proven && l.clock >= h.lease {
			h.expired = h.state == fsmpb.AllocationState_ALLOCATION_STATE_HELD
			h.prove(l.clock, h.leaseWait)
		}
	}
}

// trackPods checks the one exception to the quarantine. A pod's next UID may get the keys early if
// it gets all of them, and either imports their slashing protection or uses the remote signer.
func (l *ledger) trackPods(t rapid.TB, c *fsmpb.Command, before, after *stateCopy) {
	t.Helper()
	for name, h := range l.pods {
		is := after.allocations[name]
		if !h.proven || is == nil || is.GetPod().GetUid() == h.uid {
			continue
		}
		protects := before.requests[name].GetSlashingProtection() || before.requests[name].GetRemote()
		if p := allocateOf(c).GetPod(); p != nil && p.FullName() == name {
			protects = c.GetAllocate().GetSlashingProtection() || c.GetAllocateToSigner() != nil
		}
		require.True(t, protects, "%s got keys early and imports no watermarks", name)
		require.Len(t, is.GetKeys(), len(before.allocations[name].GetKeys()),
			"some of the keys of %s are free too early", name)
		for _, k := range before.allocations[name].GetKeys() {
			require.True(t, slices.ContainsFunc(is.GetKeys(), func(other []byte) bool { return bytes.Equal(k, other) }))
		}
		l.ended[name] = true
		delete(l.pods, name)
	}
}

// drawPods draws Kubernetes' observations of pods, with and without keys.
func drawPods(t *rapid.T, w *stateCopy) proto.Message {
	c := &fsmpb.ObservePods{
		KubernetesUid: rapid.SampledFrom([]string{"k", "k", "k", "other", ""}).Draw(t, "kubernetes"),
	}
	for range rapid.IntRange(1, 3).Draw(t, "pods") {
		pod := drawPod(t)
		a := w.allocations[pod.FullName()]
		if a != nil && !oneIn(t, 4, "any UID") {
			pod = a.GetPod()
		}
		o := &fsmpb.PodObservation{
			Pod:     pod,
			Fence:   a.GetFence(),
			Code:    "pod-gone",
			Detail:  "d",
			Node:    rapid.SampledFrom([]string{"", "n", "n", "m"}).Draw(t, "node"),
			Kind:    fsmpb.PodObservation_Kind(rapid.SampledFrom([]int32{1, 1, 2, 3, 3, 0}).Draw(t, "what")),
			WaitMs:  rapid.SampledFrom([]uint64{0, 100, 60_000, 1 << 63}).Draw(t, "wait"),
			NodeUid: rapid.SampledFrom([]string{"nu", "nu", "nv", ""}).Draw(t, "node UID"),
		}
		if o.GetKind() == fsmpb.PodObservation_KIND_PROVEN {
			o.Proof = &fsmpb.Proof{
				Kind: fsmpb.Proof_Kind(rapid.SampledFrom([]int32{3, 3, 4, 4, 2}).Draw(t, "proof")),
				By:   "n1",
			}
		}
		if oneIn(t, 6, "otherFence") {
			o.Fence += rapid.SampledFrom([]uint64{1, ^uint64(0)}).Draw(t, "fence")
		}
		c.Pods = append(c.Pods, o)
	}
	return c
}

func drawLease(t *rapid.T, w *stateCopy) proto.Message {
	c := &fsmpb.RenewLease{
		Pod:        drawPod(t),
		DurationMs: rapid.SampledFrom([]uint64{1, 100, 60_000, 0, 1 << 63}).Draw(t, "duration"),
		WaitMs:     rapid.SampledFrom([]uint64{0, 100}).Draw(t, "wait"),
	}
	if a := w.allocations[c.GetPod().FullName()]; a != nil && !oneIn(t, 4, "any UID") {
		c.Pod = a.GetPod()
		c.Fence = rapid.SampledFrom([]uint64{0, a.GetFence(), a.GetFence(), a.GetFence() + 1}).Draw(t, "fence")
	}
	return c
}
