//go:build integration

package deploy

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

func TestPlatformSettingsReachEveryPod(t *testing.T) {
	t.Parallel()
	objects, _ := rendered(t, "--set", "podLabels.team=a,podAnnotations.note=b,"+
		"resources.limits.cpu=2,resources.requests.ephemeral-storage=1Gi,networkPolicy.egress[0].ports[0].port=6443")
	pods := templates(t, objects)
	require.Len(t, pods, 3)
	for name, pod := range pods {
		got := []string{pod.Labels["team"], pod.Annotations["note"]}
		require.Equal(t, []string{"a", "b"}, got, name)
		require.Contains(t, pod.Spec.Containers[0].Resources.Limits, corev1.ResourceCPU, name)
		require.Contains(t, pod.Spec.Containers[0].Resources.Requests, corev1.ResourceEphemeralStorage, name)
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

// jobPods returns the pods of the Job and the CronJob.
func jobPods(t *testing.T, args ...string) map[string]corev1.PodTemplateSpec {
	t.Helper()
	objects, _ := rendered(t, args...)
	pods := templates(t, objects)
	delete(pods, "StatefulSet/keysteward")
	require.Len(t, pods, 2)
	return pods
}

func TestJobsNeedNoRoomForAnotherMember(t *testing.T) {
	t.Parallel()
	const large = `{"cpu":2,"memory":"4Gi","ephemeral-storage":"9Gi","example.org/tpm":1}`
	const resources = `resources={"requests":` + large + `,"limits":` + large + `}`
	for _, pod := range jobPods(t, "--set=priorityClassName=high", "--set-json", resources) {
		got, err := json.Marshal(pod.Spec.Containers[0].Resources)
		require.NoError(t, err)
		require.JSONEq(t, `{"requests": {"cpu": "50m", "memory": "64Mi", "ephemeral-storage": "128Mi"},
			"limits": {"cpu": "200m", "memory": "256Mi", "ephemeral-storage": "128Mi"}}`, string(got))
		require.Empty(t, pod.Spec.PriorityClassName)
	}
	for _, pod := range jobPods(t, "--set=initJob.priorityClassName=low") {
		require.Len(t, pod.Spec.Containers[0].Resources.Limits, 1)
		require.Equal(t, "low", pod.Spec.PriorityClassName)
	}
}

func TestNullKeepsALabelOrAnnotationFromTheJobs(t *testing.T) {
	t.Parallel()
	for _, pod := range jobPods(t, "--set", "podLabels.a=1x,podLabels.b=2x,podAnnotations.a=1x,podAnnotations.b=2x",
		"--set", "initJob.podLabels.a=null,initJob.podAnnotations.a=null,initJob.podAnnotations.b=") {
		require.NotContains(t, pod.Labels, "a")
		require.Equal(t, "2x", pod.Labels["b"])
		require.Equal(t, map[string]string{"b": ""}, pod.Annotations)
	}
}

// Helm drops a null from a parent chart's values, so the manual's advice must work there.
func TestJobAnnotationCanBeRemovedInADependency(t *testing.T) {
	t.Parallel()
	const inject = "vault.hashicorp.com/agent-inject"
	values := adviceForJobs(t)
	values["podAnnotations"] = map[string]any{inject: "true"}
	parent := newParent(t, chart, map[string]any{"keysteward": values})
	pods := templates(t, parse(t, helmTemplate(t, parent)))
	require.Len(t, pods, 3)
	for name, pod := range pods {
		require.Equal(t, name == "StatefulSet/keysteward", pod.Annotations[inject] == "true", name)
	}
}

func TestJobStaysWithoutATimeToLive(t *testing.T) {
	t.Parallel()
	for _, none := range []string{"0", "null"} {
		objects, _ := rendered(t, "--set", "initJob.ttlSecondsAfterFinished="+none)
		require.Nil(t, only[batchv1.Job](t, objects, "Job").Spec.TTLSecondsAfterFinished, none)
	}
}

func TestRenderedJobVanishesAndIsRenamedWithItsPod(t *testing.T) {
	t.Parallel()
	names := map[string]bool{}
	for values, memory := range map[string]string{
		"resources.requests.memory=1Gi":                 "64Mi",
		"podLabels.a=b":                                 "64Mi",
		"podAnnotations.a=b":                            "64Mi",
		"podAnnotations.a=b,initJob.podAnnotations.a=c": "64Mi",
		"resources.limits.cpu=2":                        "64Mi",
		"initJob.resources.requests.memory=100Mi":       "100Mi",
	} {
		objects, _ := rendered(t, "--set", values)
		job := only[batchv1.Job](t, objects, "Job")
		require.Equal(t, new(int32(600)), job.Spec.TTLSecondsAfterFinished,
			"kustomize changes the image, but not the name")
		require.Equal(t, memory, job.Spec.Template.Spec.Containers[0].Resources.Requests.Memory().String(), values)
		require.False(t, names[job.Name], "a Job's pod cannot change: %s", values)
		names[job.Name] = true
	}
}

func TestMeshPortsAreOpenToAllowedCallers(t *testing.T) {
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
