//go:build integration

package deploy

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

func TestDemandsOfThePlatformReachEveryPod(t *testing.T) {
	t.Parallel()
	objects, _ := rendered(t, "--set", "podLabels.team=a,podAnnotations.note=b,priorityClassName=high,"+
		"resources.limits.cpu=2,resources.requests.ephemeral-storage=1Gi,networkPolicy.egress[0].ports[0].port=6443")
	pods := templates(t, objects)
	require.Len(t, pods, 3)
	for name, pod := range pods {
		got := []string{pod.Labels["team"], pod.Annotations["note"], pod.Spec.PriorityClassName}
		require.Equal(t, []string{"a", "b", "high"}, got, name)
		require.Equal(t, pods["StatefulSet/keysteward"].Spec.Containers[0].Resources, pod.Spec.Containers[0].Resources, name)
		var allowed []string
		for _, policy := range of[networkingv1.NetworkPolicy](t, objects, "NetworkPolicy") {
			selector, err := metav1.LabelSelectorAsSelector(&policy.Spec.PodSelector)
			require.NoError(t, err)
			if selector.Matches(labels.Set(pod.Labels)) {
				for _, rule := range policy.Spec.Egress {
					allowed = append(allowed, portsOf(rule.Ports)...)
				}
			}
		}
		require.Subset(t, allowed, []string{"53", "6443"}, name)
	}
}

func portsOf(ports []networkingv1.NetworkPolicyPort) (names []string) {
	for _, p := range ports {
		names = append(names, p.Port.String())
	}
	return names
}

func TestJobStaysAndIsRenamedWithItsPod(t *testing.T) {
	t.Parallel()
	names := map[string]bool{}
	for values, memory := range map[string]string{
		"resources.requests.memory=1Gi":                 "64Mi",
		"podLabels.a=b":                                 "64Mi",
		"podAnnotations.a=b":                            "64Mi",
		"podAnnotations.a=b,initJob.podAnnotations.a=c": "64Mi",
		"resources.limits.cpu=2":                        "512Mi",
		"initJob.resources.requests.memory=100Mi":       "100Mi",
	} {
		objects, _ := rendered(t, "--set", values)
		job := only[batchv1.Job](t, objects, "Job")
		require.Nil(t, job.Spec.TTLSecondsAfterFinished, "Helm 4 fails if the Job vanishes while it waits")
		require.Equal(t, memory, job.Spec.Template.Spec.Containers[0].Resources.Requests.Memory().String(), values)
		require.False(t, names[job.Name], "a Job's pod cannot change: %s", values)
		names[job.Name] = true
	}
}

func TestMeshPortsAreOpenToThoseWhoMayCall(t *testing.T) {
	t.Parallel()
	objects, _ := rendered(t, "-f", everything)
	policy := of[networkingv1.NetworkPolicy](t, objects, "NetworkPolicy")[0].Spec
	callers := policy.Ingress[0]
	members := policy.Ingress[len(policy.Ingress)-1]
	for _, ports := range [][]networkingv1.NetworkPolicyPort{callers.Ports, members.Ports, policy.Egress[0].Ports} {
		require.Contains(t, portsOf(ports), "15008")
	}
	for _, rule := range policy.Ingress {
		require.NotEmpty(t, rule.From)
	}
}

func TestCertManagerKeepsTheKeysOfCAs(t *testing.T) {
	t.Parallel()
	_, text := rendered(t, "--set", "certManager.enabled=true")
	var authorities int
	for object := range strings.SplitSeq(text, "\n---\n") {
		if strings.Contains(object, "isCA: true") {
			authorities++
			require.Contains(t, object, "rotationPolicy: Never")
		}
	}
	require.Equal(t, 2, authorities)
}

// failJob reports what the controller of Jobs would.
func (a *api) failJob(t *testing.T, in, name string) {
	t.Helper()
	job, err := a.admin.BatchV1().Jobs(in).Get(t.Context(), name, metav1.GetOptions{})
	require.NoError(t, err)
	job.Status.StartTime = new(metav1.Now())
	job.Status.Conditions = []batchv1.JobCondition{
		{Type: batchv1.JobFailureTarget, Status: corev1.ConditionTrue},
		{Type: batchv1.JobFailed, Status: corev1.ConditionTrue},
	}
	_, err = a.admin.BatchV1().Jobs(in).UpdateStatus(t.Context(), job, metav1.UpdateOptions{})
	require.NoError(t, err)
}
