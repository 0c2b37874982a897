//go:build integration

package deploy

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/keysteward/keysteward/client/pki"
	"github.com/keysteward/keysteward/node/test/programs"
)

const (
	route           = "httpRoute.enabled=true,httpRoute.parentRefs[0].name=g,httpRoute.parentRefs[0].port=443,httpRoute.hostnames={A.test,*.b.test}"
	traefikKind     = "traefik.io/v1alpha1/ServersTransport"
	traefikSettings = "traefik.ingress.kubernetes.io/service."
)

func hasKind(objects []unstructured.Unstructured, kind string) bool {
	return slices.ContainsFunc(objects, func(o unstructured.Unstructured) bool { return o.GetKind() == kind })
}

func TestEveryRouteTurnsOnForwarding(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]struct{ route, policy, copies bool }{
		route:                            {true, true, true},
		route + ",backendTLSPolicy=null": {true, true, true}, // helm upgrade --reuse-values
		route + ",backendTLSPolicy.enabled=false":    {true, false, false},
		route + ",backendTLSPolicy.caConfigMap=mine": {true, true, false},
		"backendTLSPolicy.enabled=true":              {false, true, true},
	} {
		objects, text := rendered(t, "--set", values)
		require.Contains(t, text, `KEYSTEWARD_FORWARD_TO_LEADER: "true"`, values)
		require.Contains(t, text, "appProtocol: https", values)
		require.Equal(t, want.route, hasKind(objects, "HTTPRoute"), values)
		require.Equal(t, want.policy, hasKind(objects, "BackendTLSPolicy"), values)
		args := templates(t, objects)[job(t, objects)].Spec.Containers[0].Args
		require.Equal(t, want.copies, slices.Contains(args, "--copy-ca-to=keysteward-api-ca"), values)
	}
	_, text := rendered(t, "--set", "httpRoute=null,backendTLSPolicy=null")
	require.NotRegexp(t, "FORWARD_TO_LEADER|appProtocol|gateway|copy-ca|configmaps", text)
}

func TestRouteHasItsHostsAndEndsNoStream(t *testing.T) {
	t.Parallel()
	_, text := rendered(t, "--set", route)
	require.Contains(t, text, `hostnames: ["a.test","*.b.test"]`)
	require.Contains(t, text, `timeouts: {request: "0s"}`)
	require.Subset(t, apiNames(t, route), []string{"a.test", "keysteward.keysteward.svc"})
	_, text = rendered(t, "--set", route+",httpRoute.timeout=")
	require.NotContains(t, text, "timeouts:")
}

func TestTraefikIsConfiguredOnlyWhereItServesTheIngress(t *testing.T) {
	t.Parallel()
	const ingress = "publicNames={a.test},ingress.enabled=true,"
	for values, want := range map[string]bool{
		"ingress.className=":                              false,
		"ingress.className=traefik-internal":              true,
		"ingress.className=public,ingress.traefik=true":   true,
		"ingress.className=nginx":                         false,
		"ingress.className=traefik,ingress.traefik=false": false,
		`ingress.className=traefik,service.annotations.traefik\.ingress\.kubernetes\.io/` +
			`service\.serverstransport=mine@file`: false,
	} {
		objects, _ := rendered(t, "--api-versions", traefikKind, "--set", ingress+values)
		require.Equal(t, want, hasKind(objects, "ServersTransport"), values)
	}
	objects, _ := rendered(t, "--set", ingress+"ingress.className=traefik")
	require.False(t, hasKind(objects, "ServersTransport"), "without its CRD, an upgrade would fail")

	objects, text := rendered(t, "-f", companyValues, "-f", traefikValues)
	require.False(t, hasKind(objects, "HTTPRoute"))
	require.Contains(t, text, traefikSettings+"serversscheme: https")
	require.Contains(t, text, traefikSettings+"serverstransport: keysteward-keysteward@kubernetescrd")
	require.Regexp(t, `serverName: "keysteward.keysteward.svc"\s+rootCAs:\s+- secret: "keysteward-api-tls"`, text)
}

func TestManualNamesTheTransportForSafeNaming(t *testing.T) {
	t.Parallel()
	values := writeValues(t, valuesInManual(t, "start/kubernetes.md", `service: \{annotations: \{traefik`))
	objects, text := rendered(t, "-f", companyValues, "-f", traefikValues, "-f", values)
	require.True(t, hasKind(objects, "ServersTransport"))
	require.Contains(t, text, traefikSettings+"serversscheme: https")
	require.Contains(t, text, traefikSettings+"serverstransport: keysteward_keysteward@kubernetescrd")
}

// testCACopy runs the Job and the CronJob with their permissions, for each source of the
// certificate.
func (a *api) testCACopy(t *testing.T) {
	t.Helper()
	for in, values := range map[string]string{
		"by-job":          "initJob.enabled=true",
		"no-renewal":      "renewal.enabled=false",
		"by-cert-manager": "certManager.enabled=true,withoutKek=true,extraSeal={kms:unix:///kms}",
		"by-operator":     "initJob.enabled=false,secrets.apiTls=keysteward-api-tls",
	} {
		t.Run(in, func(t *testing.T) {
			t.Parallel()
			a.followCA(t, in, values)
		})
	}
}

func (a *api) followCA(t *testing.T, in, values string) {
	t.Helper()
	helm := func(more ...string) {
		args := []string{
			"upgrade", "--install", "keysteward", chart, "-n", in,
			"--create-namespace", "--kubeconfig", a.cluster.AdminKubeconfig, "--set", route + "," + values,
		}
		out, err := run(t, nil, programs.Path(t, "helm"), append(args, more...)...)
		require.NoError(t, err, out)
	}
	secrets := a.admin.CoreV1().Secrets(in)
	requireCopy := func() {
		secret, err := secrets.Get(t.Context(), "keysteward-api-tls", metav1.GetOptions{})
		require.NoError(t, err)
		copied, err := a.admin.CoreV1().ConfigMaps(in).Get(t.Context(), "keysteward-api-ca", metav1.GetOptions{})
		require.NoError(t, err)
		require.Equal(t, map[string]string{"ca.crt": string(secret.Data["ca.crt"])}, copied.Data)
	}
	helm()
	objects, _ := rendered(t, "-n", in, "--set", route+","+values)
	if in == "by-cert-manager" || in == "by-operator" {
		_, err := secrets.Create(t.Context(), &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Name: "keysteward-api-tls"}, Data: map[string][]byte{"ca.crt": newCA(t)},
		}, metav1.CreateOptions{})
		require.NoError(t, err)
	}
	a.runPod(t, in, templates(t, objects)[job(t, objects)].Spec)
	requireCopy()
	helm()
	requireCopy()

	secret, err := secrets.Get(t.Context(), "keysteward-api-tls", metav1.GetOptions{})
	require.NoError(t, err)
	secret.Data["ca.crt"] = append(secret.Data["ca.crt"], newCA(t)...)
	_, err = secrets.Update(t.Context(), secret, metav1.UpdateOptions{})
	require.NoError(t, err)
	a.runPod(t, in, only[batchv1.CronJob](t, objects, "CronJob").Spec.JobTemplate.Spec.Template.Spec)
	requireCopy()
	helm()
	requireCopy()
	helm("--force-replace", "--server-side=false")
	requireCopy()

	// Revision 2 has only the first CA, and revision 1 has none.
	installed := release{api: a, namespace: in}
	for _, revision := range []string{"2", "1"} {
		finished := installed.job(t)
		installed.helm(t, "rollback", revision, "--server-side=false")
		again := installed.job(t)
		require.NotEqual(t, finished.UID, again.UID, "a new Job must copy the current CA")
		a.runPod(t, in, again.Spec.Template.Spec)
		requireCopy()
	}
}

func newCA(t *testing.T) []byte {
	t.Helper()
	authority, _, err := pki.NewAuthority("Another", nil, time.Now(), time.Hour)
	require.NoError(t, err)
	return authority.PEM()
}

// runPod repeats the pod's command, as Kubernetes does while new permissions are not in effect yet.
func (a *api) runPod(t *testing.T, in string, pod corev1.PodSpec) {
	t.Helper()
	program := programs.Path(t, "keysteward")
	account := "--kubernetes=" + a.accountKubeconfig(t, in, pod.ServiceAccountName)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		out, err := run(t, nil, program, slices.Concat(pod.Containers[0].Args, []string{account})...)
		require.NoError(c, err, out)
	}, patience, tick)
}
