package access

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net/url"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func roleFile(t *testing.T, text string) (*CertificateRoles, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "roles.json")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return OpenCertificateRoles(path, nil)
}

func certificateFor(cn string, organizations ...string) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: big.NewInt(4095), NotAfter: time.Now().Add(time.Hour),
		Subject: pkix.Name{CommonName: cn, Organization: organizations},
	}
}

func TestCertificateRoleComesFromItsOrganization(t *testing.T) {
	t.Parallel()
	var roles *CertificateRoles
	for name, c := range map[string]struct {
		certificate *x509.Certificate
		role        Role
		why         string
	}{
		"admin":          {certificateFor("jane", "keysteward:admin"), RoleAdmin, ""},
		"among others":   {certificateFor("jane", "ops", "keysteward:viewer"), RoleViewer, ""},
		"none":           {certificateFor("jane", "ops"), "", "has no role"},
		"no subject":     {certificateFor(""), "", "has no role"},
		"several":        {certificateFor("jane", "keysteward:admin", "keysteward:viewer"), "", "several roles"},
		"unknown":        {certificateFor("jane", "keysteward:root"), "", `the role "root"`},
		"a pod":          {certificateFor("jane", "keysteward:pod"), "", `the role "pod"`},
		"no name":        {certificateFor("", "keysteward:admin"), "", "invalid common name"},
		"malformed name": {certificateFor("jane\nroot", "keysteward:admin"), "", "invalid common name"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			caller, err := roles.Lookup(c.certificate, time.Now())
			if c.why != "" {
				require.ErrorContains(t, err, c.why)
				require.Empty(t, caller)
				return
			}
			require.NoError(t, err)
			require.Equal(t, Caller{Name: "jane", Role: c.role, Method: "certificate", Credential: "fff"}, caller)
		})
	}
	_, err := roles.Lookup(certificateFor("jane", "keysteward:admin"), time.Now().Add(2*time.Hour))
	require.ErrorContains(t, err, "expired", "connections outlive certificates")
}

func TestCertificateRoleComesFromTheRolesFile(t *testing.T) {
	t.Parallel()
	roles, err := roleFile(t, `{"certificates":[
		{"commonName":"jane","organization":"ops","role":"admin"},
		{"organization":"ops","role":"operator","namespaces":["staging"],"projects":["p"]},
		{"dnsName":"ci.example.org","name":"ci","role":"viewer"},
		{"uri":"spiffe://example.org/x","name":"x","role":"viewer"},
		{"email":"joe@example.org","name":"joe","role":"operator"}]}`)
	require.NoError(t, err)
	uri, err := url.Parse("spiffe://example.org/x")
	require.NoError(t, err)
	with := func(change func(*x509.Certificate)) *x509.Certificate {
		c := certificateFor("")
		change(c)
		return c
	}
	for name, c := range map[string]struct {
		certificate *x509.Certificate
		want        Caller
	}{
		"both": {certificateFor("jane", "ops"), Caller{Name: "jane", Role: RoleAdmin}},
		"limited": {
			certificateFor("joe", "dev", "ops"),
			Caller{Name: "joe", Role: RoleOperator, Namespaces: []string{"staging"}, Projects: []string{"p"}},
		},
		"DNS": {with(func(c *x509.Certificate) {
			c.DNSNames = []string{"a", "ci.example.org"}
		}), Caller{Name: "ci", Role: RoleViewer}},
		"URI": {with(func(c *x509.Certificate) { c.URIs = []*url.URL{uri} }), Caller{Name: "x", Role: RoleViewer}},
		"email": {with(func(c *x509.Certificate) {
			c.EmailAddresses = []string{"joe@example.org"}
		}), Caller{Name: "joe", Role: RoleOperator}},
	} {
		caller, err := roles.Lookup(c.certificate, time.Now())
		require.NoError(t, err, name)
		c.want.Method = "certificate"
		c.want.Credential = "fff"
		require.Equal(t, c.want, caller, name)
	}
	for _, c := range []*x509.Certificate{
		certificateFor("jane"), certificateFor("jane", "keysteward:admin"), certificateFor(""),
	} {
		_, err := roles.Lookup(c, time.Now())
		require.ErrorContains(t, err, "no entry", "with a file the organization alone gives no role")
	}
}

func TestInvalidRoleFilesAreRejected(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"empty":          "",
		"fits all":       `{"certificates":[{"role":"viewer"}]}`,
		"no role":        `{"certificates":[{"commonName":"a"}]}`,
		"pod":            `{"certificates":[{"commonName":"a","role":"pod"}]}`,
		"unknown field":  `{"certificates":[{"commonName":"a","role":"viewer","cn":"b"}]}`,
		"bad name":       `{"certificates":[{"commonName":"a","name":"a b","role":"viewer"}]}`,
		"bad namespace":  `{"certificates":[{"commonName":"a","role":"viewer","namespaces":["A"]}]}`,
		"namespace none": `{"certificates":[{"commonName":"a","role":"viewer","namespaces":[""]}]}`,
	} {
		_, err := roleFile(t, text)
		require.ErrorIs(t, err, ErrCertificateRoles, name)
	}
	_, err := OpenCertificateRoles("/no/such/file", nil)
	require.ErrorIs(t, err, ErrCertificateRoles)
}

func FuzzRoleFile(f *testing.F) {
	f.Add([]byte(`{"certificates":[{"commonName":"jane","role":"admin","namespaces":["a"]}]}`), "jane", "ops")
	f.Add([]byte(`{"certificates":[{"organization":"ops","role":"viewer"}]}`), "", "ops")
	f.Fuzz(func(t *testing.T, text []byte, cn, organization string) {
		entries, err := parseCertificateRoles(text)
		if err != nil {
			return
		}
		r := &CertificateRoles{file: &watchedFile[[]certificateEntry]{
			load: func() parsedFile[[]certificateEntry] { return entries },
		}}
		caller, err := r.Lookup(certificateFor(cn, organization), time.Now())
		if err == nil {
			require.Contains(t, assignableRoles, caller.Role)
			require.Regexp(t, TokenName, caller.Name)
			return
		}
		require.Empty(t, caller)
	})
}

func TestRolesFileWithDecomposedAccents(t *testing.T) {
	t.Parallel()
	roles, err := roleFile(t, "{\"certificates\":[{\"organization\":\"Bu\u0308ro\",\"role\":\"viewer\"}]}")
	require.NoError(t, err)
	_, err = roles.Lookup(certificateFor("jane", "B\u00fcro"), time.Now())
	require.NoError(t, err)
	_, err = roles.Lookup(certificateFor("jane", "Buro"), time.Now())
	require.Error(t, err)
}
