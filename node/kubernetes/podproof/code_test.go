package podproof

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestProofTableMatchesTheManual checks the table in docs/runbook.md.
func TestProofTableMatchesTheManual(t *testing.T) {
	t.Parallel()
	const (
		taint    = "the taint node.kubernetes.io/out-of-service on Kubernetes node node-1, after it is switched off"
		lease    = "expiry of its lease, in 3m0s"
		operator = "keysteward release --confirm-stopped --namespace ns --pod p --pod-uid u"
		shown    = "proof from Kubernetes that all its containers terminated, after the pod is deleted"
		back     = "recovery of the Kubernetes node, which then stops the pod"
		recorded = "reconnection to the Kubernetes cluster in which the pod ran"
	)
	known := Holder{Namespace: "ns", Name: "p", UID: "u", Node: nodeName, NodeUID: nodeUID}
	for code, want := range map[string][]string{
		CodeReleased:         {shown, taint, operator},
		CodeForceDeleted:     {taint, operator},
		CodeGone:             {taint, operator},
		CodeReplaced:         {taint, operator},
		CodeCollected:        {operator},
		CodeContainerUnknown: {taint, operator},
		CodeNodeUnreachable:  {back, taint, operator},
		CodeOtherKubernetes:  {recorded, operator},
	} {
		t.Run(code, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, want, EndedBy(code, known))
			for _, h := range []Holder{{Node: nodeName}, {NodeUID: nodeUID}} {
				h.Namespace = "ns"
				h.Name = "p"
				h.UID = "u"
				require.NotContains(t, EndedBy(code, h), taint, "which machine it was is not known")
			}
			leased := known
			leased.Lease = "in 3m0s"
			require.Contains(t, EndedBy(code, leased), lease)
			require.Len(t, EndedBy(code, leased), len(want)+1)
			require.Equal(t, operator, EndedBy(code, leased)[len(want)])
		})
	}
}
