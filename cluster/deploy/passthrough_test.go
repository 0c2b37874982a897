//go:build integration

package deploy

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/keysteward/keysteward/node/test/programs"
)

// usualValues are the values that both charts pass on to their pods.
const usualValues = "imagePullSecrets[0].name=login,podLabels.team=a,podAnnotations.note=b,priorityClassName=high," +
	"affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution[0].topologyKey=zone," +
	"serviceAccount.annotations.role=c," +
	"serviceAccount.labels.team=d,extraEnv[0].name=E,extraVolumes[0].name=socket,extraVolumeMounts[0].name=socket," +
	"extraVolumeMounts[0].mountPath=/socket,extraContainers[0].name=plugin"

func requireUsualValues(t *testing.T, objects []unstructured.Unstructured, pod corev1.PodTemplateSpec, account string) {
	t.Helper()
	spec := pod.Spec
	require.Equal(t, []string{"login", "a", "b", "high", "plugin"},
		[]string{
			spec.ImagePullSecrets[0].Name, pod.Labels["team"], pod.Annotations["note"],
			spec.PriorityClassName, spec.Containers[1].Name,
		})
	require.Equal(t, "zone", spec.Affinity.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0].TopologyKey)
	require.Contains(t, spec.Containers[0].Env, corev1.EnvVar{Name: "E"})
	require.Contains(t, spec.Containers[0].VolumeMounts, corev1.VolumeMount{Name: "socket", MountPath: "/socket"})
	require.Contains(t, spec.Volumes, corev1.Volume{Name: "socket"})
	metadata := map[string]string{}
	for _, a := range of[corev1.ServiceAccount](t, objects, "ServiceAccount") {
		metadata[a.Name] = a.Annotations["role"] + a.Labels["team"]
	}
	require.Equal(t, "cd", metadata[account])
}

func TestServersTakeTheUsualValues(t *testing.T) {
	t.Parallel()
	digest := "sha256:" + strings.Repeat("ab", 32)
	objects, _ := rendered(t, "--set", usualValues,
		"--set", "extraInitContainers[0].name=first,initJob.ttlSecondsAfterFinished=0,"+
			"initJob.annotations.wave=one,image.digest="+digest)
	set := only[appsv1.StatefulSet](t, objects, "StatefulSet")
	pod := set.Spec.Template
	requireUsualValues(t, objects, pod, "keysteward")
	require.NotNil(t, pod.Spec.Affinity.PodAntiAffinity, "the members still avoid each other")
	require.Equal(t, "first", pod.Spec.InitContainers[0].Name)
	require.Equal(t, "keysteward:dev@"+digest, pod.Spec.Containers[0].Image)
	require.Equal(t, "PersistentVolumeClaim", set.Spec.VolumeClaimTemplates[0].Kind)
	initJob := only[batchv1.Job](t, objects, "Job")
	require.Nil(t, initJob.Spec.TTLSecondsAfterFinished)
	require.Equal(t, "one", initJob.Annotations["wave"])
}

func TestValidatorsTakeTheUsualValues(t *testing.T) {
	t.Parallel()
	out, err := run(t, nil, programs.Path(t, "helm"), "template", "lido", "validators/chart", "--set", usualValues,
		"--set", requiredValues,
		"--set", "podMonitor.enabled=true,networkPolicy.enabled=true,networkPolicy.ingress[0].ports[0].port=8008")
	require.NoError(t, err, out)
	objects := parse(t, out)
	deployment := only[appsv1.Deployment](t, objects, "Deployment")
	requireUsualValues(t, objects, deployment.Spec.Template, "validator")
	require.Regexp(t, `(?s)kind: PodMonitor.*port: `+deployment.Spec.Template.Spec.InitContainers[0].Ports[0].Name, out)
	policy := only[networkingv1.NetworkPolicy](t, objects, "NetworkPolicy").Spec
	require.Equal(t, *deployment.Spec.Selector, policy.PodSelector)
	require.Equal(t, []int32{8210, 8008},
		[]int32{policy.Ingress[0].Ports[0].Port.IntVal, policy.Ingress[1].Ports[0].Port.IntVal})
}

func TestCredentialsOfOutsideServicesComeFromSecrets(t *testing.T) {
	t.Parallel()
	objects, text := rendered(t, "-f", everything, "--set",
		"beaconApiSecret.headersKey=,deposits.executionRpcSecret.urlsKey=")
	pod := only[appsv1.StatefulSet](t, objects, "StatefulSet").Spec.Template.Spec
	server := pod.Containers[0]
	urls := &corev1.SecretKeySelector{LocalObjectReference: corev1.LocalObjectReference{Name: "beacon"}, Key: "urls"}
	require.Contains(t, server.Env, corev1.EnvVar{
		Name:      "KEYSTEWARD_BEACON_API",
		ValueFrom: &corev1.EnvVarSource{SecretKeyRef: urls},
	})
	require.NotContains(t, text, "KEYSTEWARD_BEACON_API_HEADERS_FILE")

	const folder = "/var/run/keysteward/execution-rpc"
	headers := &corev1.SecretVolumeSource{
		SecretName:  "execution",
		Items:       []corev1.KeyToPath{{Key: "lines", Path: "headers"}},
		DefaultMode: new(int32(0o440)),
	}
	require.Contains(t, server.Env, corev1.EnvVar{
		Name:  "KEYSTEWARD_EXECUTION_RPC_HEADERS_FILE",
		Value: folder + "/headers",
	})
	require.Contains(t, server.VolumeMounts, corev1.VolumeMount{
		Name:      "execution-rpc",
		MountPath: folder,
		ReadOnly:  true,
	})
	require.Contains(t, pod.Volumes, corev1.Volume{
		Name:         "execution-rpc",
		VolumeSource: corev1.VolumeSource{Secret: headers},
	})

	_, text = rendered(t, "--set", "beaconApiSecret=null,deposits.executionRpcSecret=null")
	require.NotContains(t, text, "secretKeyRef", "the values of earlier charts lack both")
}

func TestBothChartsTakeExtraObjects(t *testing.T) {
	t.Parallel()
	const extra = `extraObjects=[{"apiVersion":"v1","kind":"Secret","metadata":{"name":"{{ .Release.Name }}-map"}},` +
		`"apiVersion: v1\nkind: Secret\nmetadata: {name: {{ .Release.Name }}-text}"]`
	for path, values := range map[string]string{
		chart:              "podLabels.a=b",
		"validators/chart": requiredValues,
	} {
		out, err := run(t, nil, programs.Path(t, "helm"), "template", "r", path,
			"--set-json", extra, "--set-string", values)
		require.NoError(t, err, out)
		require.Subset(t, uniqueNames(t, out), []string{"Secret/r-map", "Secret/r-text"}, path)
	}
}
