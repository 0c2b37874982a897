//go:build e2e

package e2e

import (
	"crypto/tls"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// withoutRenewal is the commit of 0.5.0, the last chart that renews no certificates.
const withoutRenewal = "9ee63560"

// TestCertificatesAreRenewed follows docs/start/run-validators.md with the chart of 0.5.0 and
// today's image, and upgrades the chart. From then on it only watches, until the first certificates
// have expired.
func TestCertificatesAreRenewed(t *testing.T) { //nolint:paralleltest // there is one Kubernetes
	s := openKubeCluster(t)
	s.clear(t)
	r := newManualReader(t, s)
	defer r.logFailure(t)
	b, commands := r.prepareFirstPage(t)
	r.mustRun(t, fmt.Sprintf("git -C %q archive --prefix=released/ %s:cluster/deploy/chart | tar -x",
		s.root, withoutRenewal))
	commands[0] = strings.Replace(commands[0], "cluster/deploy/chart",
		"./released --set initJob.lifetime=10m,initJob.adminLifetime=10m", 1)
	r.mustRun(t, commands[:len(commands)-1]...)
	require.Empty(t, s.kubectl(t, "get", "cronjobs", "-n", system, "-o", "name"))
	// The Job creates this certificate last.
	admin := s.secret(t, "keysteward-admin")
	first, err := tls.X509KeyPair(admin["tls.crt"], admin["tls.key"])
	require.NoError(t, err)
	await(t, commandTime, "all keys attest", func(c *assert.CollectT) {
		require.Equal(c, firstPageKeys, b.attested(b.epoch()-1))
	})

	b.checked = b.epoch()
	r.mustRun(t, "helm upgrade keysteward cluster/deploy/chart -n keysteward --reuse-values")
	s.awaitAll(t, system, "keysteward")
	lasting := []string{
		"kubectl -n keysteward get pods -l app.kubernetes.io/component=server -o jsonpath='{..containerID}'",
		"kubectl -n keysteward get secrets -l app.kubernetes.io/component=init -o jsonpath='{..uid}'",
	}
	before := r.mustRun(t, lasting...)
	b.awaitEpoch(t, b.Slot(first.Leaf.NotAfter.Add(10*time.Second))/b.SlotsPerEpoch)
	b.requireAllAttested(t, "past the end of the first certificates")
	r.mustRun(t, "keysteward tokens create after-the-end --role viewer --out token")
	require.Equal(t, before, r.mustRun(t, lasting...), "no member has restarted, and no Secret was deleted")

	// Only a new connection checks a certificate.
	s.kubectl(t, "rollout", "restart", "statefulset/keysteward", "-n", system)
	s.awaitAll(t, system, "keysteward")
	b.requireAllAttested(t, "restart")
	require.Contains(t, r.mustRun(t, r.recipe(t, "start/kubernetes.md", "Certificates")...), "kept keysteward-raft-tls")
	r.stopValidators(t)
}
