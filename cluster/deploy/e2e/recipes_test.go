//go:build e2e

package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"

	"github.com/keysteward/keysteward/client/pki"
)

func (s *kubeCluster) secret(t *testing.T, name string) map[string][]byte {
	t.Helper()
	secret, err := read[corev1.Secret](t.Context(), s, "get", "secret", name, "-n", system)
	require.NoError(t, err)
	return secret.Data
}

// apiTLS returns the TLS configuration for calling a member at its pod's IP address.
func (s *kubeCluster) apiTLS(t *testing.T) *tls.Config {
	t.Helper()
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(s.secret(t, "keysteward-api-tls")["ca.crt"]))
	return &tls.Config{RootCAs: roots, ServerName: "keysteward"}
}

// refreshMounts changes the pods of a namespace, so that kubelets update their Secrets and
// ConfigMaps without the usual delay.
func (s *kubeCluster) refreshMounts(t *testing.T, namespace string) {
	t.Helper()
	// It fails if a pod has just ended, and then only time is lost.
	_, _ = s.try(t.Context(), "", "bin/tools/kubectl", "annotate", "pods", "--all", "-n", namespace, "--overwrite",
		fmt.Sprint("refreshed=", time.Now().Unix()))
}

func (r *manualReader) drain(t *testing.T, b *beacon) {
	t.Helper()
	node := r.labeledLeader(t).Spec.NodeName
	b.checked = b.epoch()
	for _, command := range r.recipe(t, "start/kubernetes.md", "Drain a Kubernetes node") {
		r.mustRun(t, strings.ReplaceAll(command, "NODE", node))
	}
	r.awaitAll(t, system, "keysteward")
	require.NotEqual(t, node, r.labeledLeader(t).Spec.NodeName)
	b.requireAllAttested(t, "drain")
	r.awaitHealthy(t, "keysteward status")
}

// loseEverything turns on backups, and deletes the members with their volumes and Secrets. The
// validators keep running.
func (r *manualReader) loseEverything(t *testing.T, b *beacon) {
	t.Helper()
	values := fmt.Sprintf("backups: {every: 1h, to: s3://backups/e2e, "+
		"s3: {region: us-east-1, secret: s3, endpoint: %q, pathStyle: true, caKey: ca.crt}}", r.startBucket(t))
	r.mustRun(t, "echo '"+values+"' >> cluster/deploy/start/keysteward.yaml",
		"cp cluster/deploy/start/keysteward.yaml VALUES")
	require.NotContains(t, r.mustRun(t, r.recipe(t, "operate/restores.md", "Backups on Kubernetes")...),
		"keysteward init")
	var backup string
	await(t, time.Minute, "the bucket has a backup", func(c *assert.CollectT) {
		list, _ := r.tryCommand(t, "keysteward backup list")
		backup = regexp.MustCompile(`keysteward-\S+\.ksbackup`).FindString(list)
		require.NotEmpty(c, backup, list)
	})

	r.kubectl(t, "delete", "namespace", system)
	lost := b.epoch()
	require.NotContains(t, r.mustRun(t, r.recipe(t, "operate/restores.md", "Reinstall after a total loss")...),
		"keysteward init")
	r.refreshMounts(t, validators)
	require.Zero(t, b.attested(lost+1), "nothing is signed before the restore")
	for _, command := range r.recipe(t, "operate/restores.md", "Restore a backup") {
		// The reader has no terminal on which to confirm.
		r.mustRun(t, strings.ReplaceAll(command, "NAME", backup+" --yes"))
	}
	await(t, commandTime, "all keys attest again", func(c *assert.CollectT) {
		require.Equal(c, firstPageKeys, b.attested(b.epoch()-1))
	})
	r.awaitHealthy(t, "keysteward status")
}

// startBucket starts a real S3 server that pods can reach, and returns its URL. It writes the
// credentials and the CA into the reader's folder s3.
func (r *manualReader) startBucket(t *testing.T) string {
	t.Helper()
	const key = "only-for-this-test"
	authority, _, err := pki.NewAuthority("S3", nil, time.Now(), time.Hour)
	require.NoError(t, err)
	pair, err := authority.Issue(pki.Request{Name: "S3", Hosts: []string{r.host}, Server: true, Lifetime: time.Hour},
		time.Now())
	require.NoError(t, err)
	r.mustRun(t, "mkdir -p s3 bucket/data/backups bucket/meta")
	for name, content := range map[string][]byte{
		"s3/credentials": fmt.Appendf(nil, "[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", key, key),
		"s3/ca.crt":      authority.PEM(),
		"bucket/tls.crt": pair.Certificate,
		"bucket/tls.key": pair.Key,
	} {
		require.NoError(t, os.WriteFile(filepath.Join(r.dir, name), content, 0o600))
	}
	listener, err := net.Listen("tcp", r.host+":0")
	require.NoError(t, err)
	require.NoError(t, listener.Close())
	dir := filepath.Join(r.dir, "bucket")
	server := exec.CommandContext(t.Context(), filepath.Join(r.root, "bin/tools/versitygw"),
		"--access", key, "--secret", key,
		"--port", listener.Addr().String(), "--cert", filepath.Join(dir, "tls.crt"),
		"--key", filepath.Join(dir, "tls.key"),
		"posix", "--sidecar", filepath.Join(dir, "meta"), filepath.Join(dir, "data"))
	require.NoError(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() })
	return "https://" + listener.Addr().String()
}
