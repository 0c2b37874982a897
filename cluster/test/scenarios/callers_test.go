//go:build integration

package scenarios

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
)

// runAs runs a client command with these credentials.
func (l *launcher) runAs(t *testing.T, credentials []string, name string, args ...string) (string, error) {
	t.Helper()
	line := append([]string{name, "--server", strings.Join(l.APIs(), ",")}, "--ca-file", l.CA())
	out := new(bytes.Buffer)
	err := l.Execute(t.Context(), append(append(line, credentials...), args...), out, out)
	return out.String(), err
}

// TestCallersOverTLS authenticates with a client certificate, with an access token that is limited
// to a namespace and then revoked, and with a pod's projected token, which a real API server
// verifies.
func TestCallersOverTLS(t *testing.T) {
	t.Parallel()
	k := kubetest.Start(t)
	l := newLauncher(t, 3, withTLS)
	l.Flags = func(int) []string {
		return []string{"--kubernetes", k.Kubeconfig, "--pods", "team-a/*,team-b/another=2"}
	}
	require.NoError(t, l.StartNodes(t.Context()))
	require.NoError(t, l.InitSeed(t.Context()))

	requireCertificate(t, l)
	requireLimitedToken(t, l)
	requirePodToken(t, l, k)
	out, err := l.keysteward(t, "audit", "list", "-o", "json")
	require.NoError(t, err)
	for _, want := range []string{
		"token.create", "token.revoke", "key.disclose", "team-a/web-0", `"certificate"`, `"pod"`,
	} {
		require.Contains(t, out, want)
	}
	out, err = l.keysteward(t, "audit", "verify")
	require.NoError(t, err, out)
}

func requireCertificate(t *testing.T, l *launcher) {
	t.Helper()
	certificate := func(name, role string) []string {
		out, err := runBinary(t, l, "tls", "client", name, "--role", role, "--out", l.Path("tls"))
		require.NoError(t, err, out)
		files, err := filepath.Glob(filepath.Join(l.Path("tls"), "c*", name+".*"))
		require.NoError(t, err)
		require.Len(t, files, 2, "certificate and key")
		return []string{
			"--client-cert", strings.TrimSuffix(files[0], filepath.Ext(files[0])) + ".crt",
			"--client-key", strings.TrimSuffix(files[0], filepath.Ext(files[0])) + ".key",
		}
	}
	viewer := certificate("vera", "viewer")
	admin := certificate("ada", "admin")
	out, err := l.runAs(t, viewer, "keys", "list")
	require.NoError(t, err, out)
	out, err = l.runAs(t, viewer, "tokens", "list")
	require.Error(t, err)
	require.Contains(t, out, "403 forbidden")
	require.Contains(t, out, "vera has the role viewer")
	out, err = l.runAs(t, admin, "tokens", "create", "by-certificate", "--role", "viewer")
	require.NoError(t, err, out)
	out, err = l.runAs(t, nil, "keys", "list")
	require.Error(t, err, "without credentials")
	require.Contains(t, out, "401")
}

func runBinary(t *testing.T, l *launcher, args ...string) (string, error) {
	t.Helper()
	out := new(bytes.Buffer)
	err := l.Execute(t.Context(), args, out, out)
	return out.String(), err
}

func requireLimitedToken(t *testing.T, l *launcher) {
	t.Helper()
	file := l.Path("team-b.token")
	out, err := l.keysteward(t, "tokens", "create", "team-b", "--role", "operator",
		"--namespace", "team-b", "--expires-in", "1h", "--out", file, "-o", "json")
	require.NoError(t, err, out)
	team := []string{"--token-file", file}
	allocate := func(namespace string) (string, error) {
		return l.runAs(t, team, "allocate", "--namespace", namespace, "--pod", "job-0", "--pod-uid", podUID,
			"--keys", "1", "--out", filepath.Join(l.Path(), "limited", namespace), "--layout", "teku")
	}
	out, err = allocate("team-b")
	require.NoError(t, err, out)
	out, err = allocate("team-a")
	require.Error(t, err)
	require.Contains(t, out, "403 forbidden")
	out, err = l.runAs(t, team, "seal", "status")
	require.Error(t, err, "the seal belongs to no namespace: %s", out)

	out, err = l.keysteward(t, "tokens", "list")
	require.NoError(t, err)
	id := ""
	for line := range strings.Lines(out) {
		if strings.Contains(line, "team-b") {
			id = strings.Fields(line)[0]
		}
	}
	require.NotEmpty(t, id, out)
	out, err = l.keysteward(t, "tokens", "revoke", id)
	require.NoError(t, err, out)
	require.Eventually(t, func() bool { // followers apply it later
		out, err = l.runAs(t, team, "allocate", "--namespace", "team-b", "--pod", "job-0", "--keys", "1", "--out",
			filepath.Join(l.Path(), "limited", "team-b"), "--layout", "teku")
		return err != nil && strings.Contains(out, "401")
	}, patience, 50*time.Millisecond, "a revoked token is accepted: %s", latest(&out))
}

func requirePodToken(t *testing.T, l *launcher, k *kubetest.Cluster) {
	t.Helper()
	project := func(pod, uid string) []string {
		file := l.Path(pod + ".projected")
		require.NoError(t, os.WriteFile(file, []byte(k.PodToken("team-a", pod, uid, "keysteward")), 0o600))
		return []string{"--token-file", file}
	}
	notListed := l.Path("stranger.projected") // --pods does not list its service account
	require.NoError(t, os.WriteFile(notListed,
		[]byte(k.PodToken("team-b", "web-0", k.CreatePod("team-b", "web-0"), "keysteward")), 0o600))
	out, err := l.runAs(t, []string{"--token-file", notListed}, "allocate", "--keys", "1",
		"--namespace", "team-b", "--pod",
		"web-0", "--out", filepath.Join(l.Path(), "stranger"), "--layout", "teku")
	require.Error(t, err)
	require.Contains(t, out, "403 forbidden")
	require.Contains(t, out, "team-b/"+kubetest.ServiceAccount)
	uid := k.CreatePod("team-a", "web-0")
	otherUID := k.CreatePod("team-a", "web-1")
	own := project("web-0", uid)
	other := project("web-1", otherUID)
	allocate := func(credentials []string, folder string, more ...string) (string, error) {
		return l.runAs(t, credentials, "allocate",
			append(more, "--keys", "2", "--out", filepath.Join(l.Path(), folder), "--layout", "teku")...)
	}
	out, err = allocate(other, "stolen", "--namespace", "team-a", "--pod", "web-0", "--pod-uid", uid)
	require.Error(t, err)
	require.Contains(t, out, "403 forbidden", "another pod's token")
	out, err = allocate(own, "web-0")
	require.NoError(t, err, out)
	readPod(t, filepath.Join(l.Path(), "web-0"), 2)
	out, err = l.runAs(t, own, "keys", "list")
	require.Error(t, err, out)
	out, err = l.runAs(t, other, "release", "--namespace", "team-a", "--pod", "web-0")
	require.Error(t, err, out)
	out, err = l.runAs(t, own, "release", "--namespace", "team-a", "--pod", "web-0")
	require.NoError(t, err, out)
}
