package access

import (
	"crypto/x509"
	"encoding/pem"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/pki/pkitest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestRenewedCertificateWarnsOnlyIfRenewalFails(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "tls.crt")
		file, err := OpenRenewedCertificate(path, nil)
		require.NoError(t, err)
		g, err := NewGate(Config{Renewed: file}, fsm.New().View, prometheus.NewRegistry())
		require.NoError(t, err)
		authority := pkitest.NewAuthority(t, "API")
		renew := func() (use func()) {
			c := authority.Pair(t, nil, pkitest.Named("admin", "keysteward:admin"), func(c *x509.Certificate) {
				c.NotBefore = time.Now().Add(-time.Hour)
				c.NotAfter = time.Now().AddDate(0, 0, 90)
			}).Leaf
			pkitest.Replace(t, path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw}))
			holder, err := g.cfg.Certificates.Lookup(c, time.Now())
			require.NoError(t, err)
			return func() { g.uses.callers.recordUse(c, holder, time.Now()) }
		}
		afterDays := func(n int) []CallerCertificate {
			<-time.After(time.Duration(n) * 24 * time.Hour)
			return g.ExpiringCertificates(time.Now())
		}
		require.Empty(t, afterDays(1), "the file is missing")

		useFirst := renew()
		require.Empty(t, afterDays(60))
		useFirst()
		useSecond := renew()
		require.Empty(t, afterDays(16), "the first was renewed after its last use")
		useFirst()
		require.False(t, afterDays(1)[0].FromFile, "a copy of the first is still in use")

		require.True(t, afterDays(59)[0].FromFile, "the second was never used, and not renewed")
		useSecond()
		require.Len(t, afterDays(1), 1)
		renew()
		require.Empty(t, afterDays(1))
	})
}
