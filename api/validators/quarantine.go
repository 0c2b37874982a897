package validators

import (
	"fmt"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/podproof"
)

// codeReleased is the reason code for keys that are in quarantine because they were released.
const codeReleased = podproof.CodeReleased

// quarantineOf returns why keys are quarantined, and which events would end the quarantine.
func quarantineOf(m *fsmpb.Meta, a *fsmpb.Allocation) wire.Rest {
	return wire.Rest{Code: quarantineCode(a), Detail: a.GetDetail(), EndedBy: quarantineEndings(m, a)}
}

func quarantineCode(a *fsmpb.Allocation) string {
	if a.GetCode() == "" {
		return codeReleased // Older versions did not store the code.
	}
	return a.GetCode()
}

// deletionOf explains why an allocation is still held although its pod is being deleted. It returns
// the zero value if the pod is not being deleted.
func deletionOf(m *fsmpb.Meta, a *fsmpb.Allocation) wire.Rest {
	if a.GetCode() == "" {
		return wire.Rest{}
	}
	return wire.Rest{Code: a.GetCode(), Detail: a.GetDetail(), EndedBy: quarantineEndings(m, a)}
}

// RestsUntil describes what ends the quarantine of an allocation, in words that can follow "until".
func RestsUntil(m *fsmpb.Meta, a *fsmpb.Allocation) string {
	if a.GetProof() == nil && a.GetCode() == podproof.CodeRestored {
		return strings.Join(quarantineEndings(m, a), ", or ")
	}
	if a.GetProof() == nil {
		return "there is proof of termination, such as " + strings.Join(quarantineEndings(m, a), ", or ")
	}
	return quarantineEndings(m, a)[0] + " has passed; termination was proven by " + a.GetProof().GetBy()
}

// quarantineEndings lists the events that would end a quarantine, the most likely first. The same
// texts appear in events and in log messages.
func quarantineEndings(m *fsmpb.Meta, a *fsmpb.Allocation) []string {
	left := func(at uint64) time.Duration {
		return (time.Duration(httpserver.Int(at-min(at, m.GetClusterTimeMs()))) * time.Millisecond).Round(time.Second)
	}
	if a.GetProof() != nil {
		return []string{fmt.Sprintf("another %s of cluster time", left(a.GetFreeAtMs()))}
	}
	if a.GetRemote() && a.GetCode() == podproof.CodeRestored {
		return []string{"the confirmation of the restore"}
	}
	p := a.GetPod()
	h := podproof.Holder{
		Namespace: p.GetNamespace(),
		Name:      p.GetName(),
		UID:       p.GetUid(),
		Node:      a.GetNode(),
		NodeUID:   a.GetNodeUid(),
	}
	if at := a.GetLeaseUntilMs(); at > 0 {
		h.Lease = fmt.Sprintf("in %s of cluster time", left(at))
	}
	return podproof.EndedBy(quarantineCode(a), h)
}

// proofOf converts the proof that a pod has stopped to its form in the API. For nil it returns the
// zero value, which JSON omits.
func proofOf(p *fsmpb.Proof) wire.Proof {
	if p == nil {
		return wire.Proof{}
	}
	kind := strings.ToLower(strings.TrimPrefix(p.GetKind().String(), "KIND_"))
	return wire.Proof{
		Kind:   wire.ProofKind(kind),
		By:     p.GetBy(),
		Detail: p.GetDetail(),
		At:     httpserver.Time(p.GetWallMs()),
	}
}
