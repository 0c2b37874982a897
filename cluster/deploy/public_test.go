//go:build integration

package deploy

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/keysteward/keysteward/node/test/programs"
)

const (
	companyValues = "company/keysteward.yaml"
	traefikValues = "company/traefik.yaml"
)

func signInAt(host string) string {
	return "oidc.issuer=https://id.test,oidc.clientId=k,oidc.redirectUrl=https://" + host + "/v1/session/oidc/callback"
}

// apiNames returns the names that the Job or cert-manager gives the API's certificate.
func apiNames(t *testing.T, values string) (names []string) {
	t.Helper()
	objects, _ := rendered(t, "--set", values)
	for _, arg := range templates(t, objects)[job(t, objects)].Spec.Containers[0].Args {
		if strings.HasPrefix(arg, "--api-names=") {
			return splitNames(arg)
		}
	}
	i := slices.IndexFunc(objects, func(o unstructured.Unstructured) bool {
		return o.GetKind() == "Certificate" && o.GetName() == "keysteward-api"
	})
	for _, field := range []string{"dnsNames", "ipAddresses"} {
		list, _, err := unstructured.NestedStringSlice(objects[i].Object, "spec", field)
		require.NoError(t, err)
		names = append(names, list...)
	}
	return names
}

func TestCertificateHasThePublicNames(t *testing.T) {
	t.Parallel()
	for _, issuer := range []string{"certManager.enabled=false", "certManager.enabled=true"} {
		internal := apiNames(t, issuer)
		for values, want := range map[string][]string{
			signInAt("keys.example.org"):                                  {"keys.example.org"},
			signInAt("Keys.Example.org.:8443"):                            {"keys.example.org"},
			signInAt("[2001:db8::1]:8200"):                                {"2001:db8::1"},
			signInAt("no_certificate.test"):                               nil,
			signInAt("a.test") + ",publicNames={A.test,b.test,192.0.2.7}": {"a.test", "b.test", "192.0.2.7"},
			// helm upgrade --reuse-values
			"publicNames=null,ingress=null,oidc=null,service.publicPort=null": nil,
		} {
			require.ElementsMatch(t, slices.Concat(internal, want), apiNames(t, issuer+","+values), "%s,%s",
				issuer, values)
		}
	}
}

func TestUnusablePublicValuesAreRejected(t *testing.T) {
	t.Parallel()
	const route = `httpRoute={"enabled":true,"parentRefs":[{`
	for values, says := range map[string]string{
		`publicNames=["https://a.test"]`:                       "without https://",
		`publicNames=["a.test:443"]`:                           "expected a host name",
		`publicNames=["*.a.test"]`:                             "expected a host name",
		`publicNames=["0.0.0.0"]`:                              "expected a host name",
		`publicNames=["192.0.2.300"]`:                          "expected a host name",
		`publicNames=["192.0.2.7"],ingress.enabled=true`:       "ingress.enabled needs a host name",
		route + `"name":"g"}]}`:                                "must name the HTTPS listener of g",
		route + `"name":"g","port":80}]}`:                      "names the HTTP listener of g",
		route + `"name":"g","sectionName":"http"}]}`:           "names the HTTP listener of g",
		`httpRoute.enabled=true`:                               "needs httpRoute.parentRefs",
		route + `"name":"g","port":443}]}`:                     "httpRoute.enabled needs a host name",
		route + `"name":"g","port":1}],"hostnames":["a:443"]}`: "https:// or port",
		`service.publicPort=8200`:                              "the API already uses port 8200",
		`pods=[],allowedNamespaces=["a"]`:                      "allowedNamespaces needs pods",
		`pods=[],leaderService={"type":"LoadBalancer"}`:        "leaderService needs pods",
	} {
		out, err := template(t, "--set-json", values)
		require.Error(t, err, values)
		require.Contains(t, out, says, values)
	}
}

func TestIngressServesThePublicNamesAndForwards(t *testing.T) {
	t.Parallel()
	objects, text := rendered(t, "-f", companyValues, "-f", traefikValues, "--set-json",
		`ingress.annotations={"nginx.ingress.kubernetes.io/proxy-buffer-size":"32k"}`)
	require.Contains(t, text, `KEYSTEWARD_FORWARD_TO_LEADER: "true"`)
	ingress := only[networkingv1.Ingress](t, objects, "Ingress")
	require.Equal(t, "HTTPS", ingress.Annotations["nginx.ingress.kubernetes.io/backend-protocol"])
	require.Equal(t, "0", ingress.Annotations["nginx.ingress.kubernetes.io/proxy-body-size"], "a backup has any size")
	require.Equal(t, "32k", ingress.Annotations["nginx.ingress.kubernetes.io/proxy-buffer-size"])
	require.Equal(t, []networkingv1.IngressTLS{{Hosts: []string{"keys.example.org"}, SecretName: "public-tls"}},
		ingress.Spec.TLS)
	require.Len(t, ingress.Spec.Rules, 1)
	require.Equal(t, "keys.example.org", ingress.Spec.Rules[0].Host)
	require.Equal(t, &networkingv1.IngressServiceBackend{
		Name: "keysteward",
		Port: networkingv1.ServiceBackendPort{Name: "api"},
	},
		ingress.Spec.Rules[0].HTTP.Paths[0].Backend.Service)

	objects, text = rendered(t, "--set", "publicNames={a.test},service.publicPort=443")
	require.Contains(t, text, `KEYSTEWARD_FORWARD_TO_LEADER: "true"`)
	require.Contains(t, text, "{name: public, port: 443, targetPort: api}")
	require.Empty(t, of[networkingv1.Ingress](t, objects, "Ingress"))
}

func TestValuesForKubeconfigsGrantNothingForValidators(t *testing.T) {
	t.Parallel()
	objects, text := rendered(t, "-f", companyValues)
	require.Empty(t, of[rbacv1.ClusterRole](t, objects, "ClusterRole"))
	for _, role := range of[rbacv1.Role](t, objects, "Role") {
		for _, rule := range role.Rules {
			require.Subset(t, []string{"secrets", "configmaps", "statefulsets"}, rule.Resources, role.Name)
		}
	}
	require.Len(t, of[corev1.Service](t, objects, "Service"), 2, "no pod would have the leader's label")
	require.NotContains(t, text, "KEYSTEWARD_PODS")
	require.NotContains(t, text, "KEYSTEWARD_LOGICAL_CLOUDS")
}

// notes returns what helm prints after an installation. The stand-in keeps it away from the
// developer's cluster.
func notes(t *testing.T, args ...string) string {
	t.Helper()
	kubernetes := httptest.NewServer(http.NotFoundHandler())
	defer kubernetes.Close()
	text, err := run(t, nil, programs.Path(t, "helm"), append([]string{
		"install", "keysteward", chart, "--dry-run=client", "--kubeconfig", os.DevNull,
		"--kube-apiserver", kubernetes.URL,
	}, args...)...)
	require.NoError(t, err, text)
	_, printed, found := strings.Cut(text, "\nNOTES:\n")
	require.True(t, found, text)
	return printed
}

func TestNotesAdviseWhatTheValuesNeed(t *testing.T) {
	t.Parallel()
	company := notes(t, "-f", companyValues)
	require.NotRegexp(t, "seed|mnemonic|deposit|WARNING", company)
	for _, advice := range []string{
		"clouds clusters register", "--sso --server https://keys.example.org\n", "describe httproute", "No backups",
	} {
		require.Contains(t, company, advice)
	}
	validators := notes(t, "-f", "start/keysteward.yaml")
	require.Contains(t, validators, "keysteward init")
	require.NotRegexp(t, "Ingress|sign in|register", validators)
	for values, advice := range map[string]string{
		signInAt("a.test"):                               "no one can sign in",
		"publicNames={a.test}":                           "does not expose a.test",
		"publicNames={a.test},service.type=LoadBalancer": "set service.publicPort to 443",
		"publicNames={a.test},secrets.apiTls=mine":       "Secret mine must be valid for a.test",
	} {
		require.Contains(t, notes(t, "--set", values), advice)
	}
}

// testNewPublicName upgrades a release whose certificate exists, and follows the notes.
func (a *api) testNewPublicName(t *testing.T) {
	t.Helper()
	const in = "public"
	helm := func(args ...string) string {
		out, err := run(t, nil, programs.Path(t, "helm"), append([]string{
			"upgrade", "--install", "keysteward", chart, "-n", in, "--create-namespace",
			"--kubeconfig", a.cluster.AdminKubeconfig,
		}, args...)...)
		require.NoError(t, err, out)
		return out
	}
	runJob := func(component string) {
		jobs, err := a.admin.BatchV1().Jobs(in).List(t.Context(),
			metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=" + component})
		require.NoError(t, err)
		require.Len(t, jobs.Items, 1)
		args := jobs.Items[0].Spec.Template.Spec.Containers[0].Args
		args = append(args, "--kubernetes="+a.cluster.AdminKubeconfig)
		out, err := run(t, nil, programs.Path(t, "keysteward"), args...)
		require.NoError(t, err, out)
	}
	require.NotContains(t, helm("--set", "publicNames={old.test}"), "create job")
	runJob("init")

	_, advice, found := strings.Cut(helm("--set", signInAt("new.test")), "To run it now:\n     kubectl ")
	require.True(t, found)
	command, _, _ := strings.Cut(advice, "\n")
	out, err := a.kubectl(t, "", strings.Fields(command)...)
	require.NoError(t, err, out)
	runJob("renew")
	secret, err := a.admin.CoreV1().Secrets(in).Get(t.Context(), "keysteward-api-tls", metav1.GetOptions{})
	require.NoError(t, err)
	pair, err := tls.X509KeyPair(secret.Data["tls.crt"], secret.Data["tls.key"])
	require.NoError(t, err)
	assert.Subset(t, pair.Leaf.DNSNames, []string{"old.test", "new.test"})
	assert.NotContains(t, helm("--set", signInAt("new.test")), "create job")
	assert.Contains(t, helm("--set", "publicNames={third.test},renewal.enabled=false"),
		"may not be valid for third.test")
}
