package fsm

import (
	"fmt"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (s *script) allocate() string {
	result := s.submit(&fsmpb.Allocate{
		Pod:                s.pod(),
		Keys:               uint32(s.args.numberOr("keys", 1)),
		Pool:               s.args.textOr("pool", ""),
		SlashingProtection: s.args.flag("slashing-protection"),
		Disclose:           true,
	})
	allocated, obstacle := s.allocated(result)
	if obstacle != "" {
		s.requireAudited("key.disclose", 0)
		return obstacle
	}
	s.requireAudited("key.disclose", 1)
	return "keystores leave: " + keyList(allocated.GetKeys())
}

func (s *script) allocateRemote() string {
	result := s.submit(&fsmpb.AllocateToSigner{
		Pod:  s.pod(),
		Keys: uint32(s.args.numberOr("keys", 1)),
		Pool: s.args.textOr("pool", ""),
	})
	s.requireAudited("key.disclose", 0)
	if _, obstacle := s.allocated(result); obstacle != "" {
		return obstacle
	}
	return "ok"
}

// allocated returns the allocation of an answer, or why the pod cannot start.
func (s *script) allocated(result Result) (a *fsmpb.Allocation, obstacle string) {
	answer, _ := result.Value.(Allocated)
	switch {
	case result.Refusal != nil:
		return nil, refusalOr(result.Refusal, "")
	case answer.NoneLeft != nil:
		return nil, refusalOr(answer.NoneLeft, "")
	case answer.Withheld != nil:
		return nil, "withheld: " + reasonAndCode(answer.Withheld)
	case answer.Request != nil:
		// Scripts print the stored rows, so the answer must have the same.
		pod := answer.Request.GetPod()
		require.True(s.t, proto.Equal(s.r.View().Request(pod.GetNamespace(), pod.GetName()), answer.Request))
		require.True(s.t, proto.Equal(s.allocationOf(pod), answer.Allocation))
		return nil, "waiting"
	}
	require.True(s.t, proto.Equal(s.allocationOf(answer.Allocation.GetPod()), answer.Allocation))
	return answer.Allocation, ""
}

func (s *script) allocationOf(pod *fsmpb.Pod) *fsmpb.Allocation {
	return s.r.View().Allocation(pod.GetNamespace(), pod.GetName())
}

func (s *script) release() string {
	pod := s.pod()
	c := &fsmpb.Release{Namespace: pod.GetNamespace(), Pod: pod.GetName(), PodUid: pod.GetUid(), WaitMs: quarantineMS}
	c.Fence = s.args.numberOr("fence", s.allocationOf(pod).GetFence())
	if s.args.nextIs("proof=.*") {
		c.Proof = readChoice(&s.args, map[string]*fsmpb.Proof{
			"proof=operator": proof(),
			"proof=caller":   {Kind: fsmpb.Proof_KIND_CALLER},
		})
	}
	return s.answer(c)
}

func (s *script) withdraw() string {
	pod := s.pod()
	return s.answer(&fsmpb.Release{Namespace: pod.GetNamespace(), Pod: pod.GetName(), PodUid: pod.GetUid()})
}

func (s *script) fence() string { return fmt.Sprint("fence ", s.allocationOf(s.pod()).GetFence()) }

func (s *script) lease() string {
	result := s.submit(&fsmpb.RenewLease{
		Pod:        s.pod(),
		DurationMs: s.args.durationMS(),
		Fence:      s.args.numberOr("fence", 0),
		WaitMs:     quarantineMS,
	})
	until, _ := result.Value.(uint64)
	return refusalOr(result.Refusal, fmt.Sprint("expires at ", asDuration(until)))
}

func (s *script) kubernetes() string {
	pod := s.pod()
	o := readChoice(&s.args, map[string]*fsmpb.PodObservation{
		"running":     {Kind: fsmpb.PodObservation_KIND_SEEN},
		"unreachable": {Kind: fsmpb.PodObservation_KIND_SEEN, Code: "node-unreachable"},
		"deleted":     {Kind: fsmpb.PodObservation_KIND_GONE, Code: "pod-gone"},
		"terminated": {
			Kind:  fsmpb.PodObservation_KIND_PROVEN,
			Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_POD_TERMINATED},
		},
		"out-of-service": {
			Kind:  fsmpb.PodObservation_KIND_PROVEN,
			Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OUT_OF_SERVICE},
		},
	})
	o.Pod = pod
	o.Fence = s.allocationOf(pod).GetFence()
	o.Node = s.args.textOr("node", "")
	o.NodeUid = o.GetNode()
	o.WaitMs = quarantineMS
	return s.answer(&fsmpb.ObservePods{KubernetesUid: "k", Pods: []*fsmpb.PodObservation{o}})
}

func (s *script) join() string {
	return s.answer(&fsmpb.SetPoolPod{Pod: &fsmpb.PoolPod{Pod: s.pod(), State: ready}, Pool: s.args.text("pool")})
}

func podFacts(v *View) (facts []fact) {
	for a := range v.Allocations() {
		facts = append(facts, fact{"keys of " + a.GetPod().GetUid(), describeAllocation(a)})
	}
	for r := range v.Requests() {
		text := phrases{"needs " + plural(int(r.GetWant()), "key"), "reserves " + keyList(r.GetReserved())}
		text.addIf(r.GetBlocked(), "blocked by its predecessor")
		facts = append(facts, fact{"request of " + r.GetPod().GetUid(), text.join()})
	}
	return facts
}

func describeAllocation(a *fsmpb.Allocation) string {
	held := a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
	text := phrases{keyList(a.GetKeys())}
	text.addIf(held, "held")
	text.addIf(a.GetRemote(), "remote signer")
	text.addIf(!held || a.GetProof() != nil, "%s", describeQuarantine(a.GetProof(), a.GetFreeAtMs()))
	text.addIf(a.GetLeaseUntilMs() > 0, "lease until %s", asDuration(a.GetLeaseUntilMs()))
	text.addIf(a.GetWithheldUntilMs() > 0, "no keystores before %s", asDuration(a.GetWithheldUntilMs()))
	return text.join()
}

func describeQuarantine(p *fsmpb.Proof, untilMS uint64) string {
	if p == nil {
		return "in quarantine without proof"
	}
	return fmt.Sprintf("in quarantine until %s (proof: %s)", asDuration(untilMS), enumWord(p.GetKind(), "KIND_"))
}
