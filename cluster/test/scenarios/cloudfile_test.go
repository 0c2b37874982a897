//go:build integration

package scenarios

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
)

// TestCloudInThreeCommands follows docs/clouds/logical-clouds.md with kubectl, in a Kubernetes
// cluster that signs certificates and then does not.
func TestCloudInThreeCommands(t *testing.T) {
	t.Parallel()
	d := &cloudTest{t: t, files: t.TempDir(), launcher: newLauncher(t, 3, withTLS)}
	kube := kubetest.Start(t, kubetest.WithSigner())
	d.kubernetes = []*kubetest.Cluster{kube}
	require.NoError(t, d.StartNodes(t.Context()))
	d.findTools()
	page := readText(t, "../../../docs/clouds/logical-clouds.md")
	example := regexp.MustCompile(`(?m)^    apiVersion: keysteward.*\n(    .*\n)+`).FindString(page)
	file := filepath.Join(d.files, "cloud.yaml")
	bob := filepath.Join(d.files, "bob")
	cloud := "web"
	apply := func(replacements ...string) {
		example = strings.NewReplacer(replacements...).Replace(example)
		require.NoError(t, os.WriteFile(file, []byte(example), 0o600))
		began := time.Now()
		d.must("apply", "-f", file)
		t.Logf("apply took %v", time.Since(began))
		d.judge(d.status(cloud))
	}
	// The API server's authorizer learns of changes by a watch.
	requireAnswer := func(kubeconfig, question, want string) {
		var out string
		require.Eventually(t, func() bool {
			out, _ = d.runKubectl(kubeconfig, strings.Fields("auth can-i "+question)...)
			return strings.HasPrefix(out, want)
		}, patience, pollTime, "%s: expected %s", question, want)
	}

	require.Contains(t, d.must("clouds", "clusters", "register", "acme", "eu",
		"--kubeconfig", kube.AdminKubeconfig, "--create-account"),
		"users get certificates")
	apply()
	d.must("kubeconfig", "get", "shop", "web", "--user", "bob", "--exec", "--out", bob)

	require.Regexp(t, "^bob:", d.whoami(bob))
	alice := d.kubeconfig("web", "eu")
	for question, want := range map[string][2]string{
		"list pods": {"yes", "yes"}, "create pods": {"no", "yes"}, "delete pods": {"yes", "yes"},
		"get secret/database": {"yes", "yes"}, "get secret/other": {"no", "yes"},
	} {
		requireAnswer(alice, question, want[0])
		requireAnswer(bob, question, want[1])
	}
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		// controllers prepare the quota and the service account
		out, err := d.runKubectl(bob, "run", "web", "--image", "nginx")
		require.NoError(t, err, out)
	}, patience, pollTime)
	apply("- {name: restart", "#")
	requireAnswer(alice, "delete pods", "no")

	plain := d.writeKubeconfig([]byte(d.must("kubeconfig", "get", "shop", "web", "--user", "bob", "-q")))
	requireAnswer(plain, "list pods", "yes")
	apply("alice, bob", "alice", ", {name: edit, users: [bob]}", "")
	requireAnswer(plain, "list pods", "no")
	requireAnswer(bob, "list pods", "keysteward: the access token of this kubeconfig has expired or was revoked")
	requireAnswer(alice, "list pods", "yes")

	d.must("clouds", "terminate", "shop", "web", "--wait")
	d.must("clouds", "delete", "shop", "web")
	register := func(flags ...string) []string {
		return append([]string{
			"clusters", "register", "acme", "eu", "--kubeconfig", kube.AdminKubeconfig, "--create-account",
		}, flags...)
	}
	// A token whose signature does not match is what a replaced key for service accounts leaves.
	secret := func(verb string, flags ...string) string {
		args := []string{"--namespace", "kube-system", verb, "secret", "keysteward-registered"}
		return d.mustKubectl(kube.AdminKubeconfig, append(args, flags...)...)
	}
	token := secret("get", "-o", "go-template={{.data.token | base64decode}}")
	deadToken := token[:strings.LastIndex(token, ".")] + ".AAAA"
	secret("patch", "--patch", `{"stringData": {"token": "`+deadToken+`"}}`)
	refusal, err := d.keysteward(t, "clouds", register("--no-check")...)
	require.Error(t, err)
	require.Contains(t, refusal, "kubectl delete secret keysteward-registered --namespace kube-system")
	secret("delete")
	require.NotContains(t, d.must("clouds", register("--no-check")...), "warning")

	// The account moves to another namespace and stays there. The next registration finds no
	// signer.
	require.Contains(t, d.must("clouds", register("--account-namespace", "kube-keysteward", "--no-check")...),
		"namespace kube-system has lost its permissions")
	d.must("clouds", "clusters", "delete", "acme", "eu")
	kube.StopSigner()
	_, err = d.keysteward(t, "clouds", register("--account-namespace", "kube-other", "--timeout", "1s")...)
	require.Error(t, err, "no controller creates a token, so the account must not move")
	require.Regexp(t, "(?s)service account kube-keysteward/.*users get tokens", d.must("clouds", register()...))
	cloud = "api"
	apply(": web", ": api")
	d.must("kubeconfig", "get", "shop", "api", "--exec", "--out", alice, "--force")
	requireAnswer(alice, "list pods", "yes")
	out, err := d.runKubectl(alice, "auth", "whoami")
	require.NoError(t, err, out)
	require.Contains(t, out, "system:serviceaccount:")
}
