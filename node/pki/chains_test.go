package pki_test

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/pki"
	"github.com/keysteward/keysteward/node/pki/pkitest"
)

type bundle []*pkitest.Authority

// openPort opens files with a certificate of the issuer.
func openPort(t *testing.T, mutual bool, issuer *pkitest.Authority, trusted bundle) *pki.Source {
	t.Helper()
	files := issuer.Write(t, t.TempDir(), hosts)
	var text []byte
	for _, a := range trusted {
		text = append(text, a.PEM()...)
	}
	pkitest.Replace(t, files.CA, text)
	source, err := pki.Open(pki.Config{Files: files, Mutual: mutual})
	require.NoError(t, err)
	return source
}

func TestMembersCACoversCallers(t *testing.T) {
	t.Parallel()
	root := pkitest.NewAuthority(t, "company")
	namesake := pkitest.NewAuthority(t, "company")
	other := pkitest.NewAuthority(t, "other")
	members := root.Intermediate(t, "members")
	callers := root.Intermediate(t, "callers")
	team := callers.Intermediate(t, "team")
	for name, c := range map[string]struct {
		ofMembers, ofCallers bundle
		apiIssuer            *pkitest.Authority
		covered              bool
	}{
		"the same":                  {bundle{root}, bundle{root}, other, true},
		"issued by the root":        {bundle{root}, bundle{callers}, other, true},
		"last in both bundles":      {bundle{members, root}, bundle{other, callers}, other, true},
		"linked by the API's chain": {bundle{root}, bundle{team}, team, true},
		"linked by the own chain":   {bundle{root}, bundle{members.Intermediate(t, "below")}, other, true},
		"the same key":              {bundle{members}, bundle{other.CrossSign(t, members)}, other, true},
		"cross-signed":              {bundle{root}, bundle{other}, root.CrossSign(t, other), true},
		"siblings":                  {bundle{members}, bundle{callers}, callers, false},
		"root for callers only":     {bundle{members}, bundle{root}, callers, false},
		"only the same name":        {bundle{root}, bundle{namesake.Intermediate(t, "callers")}, other, false},
	} {
		covered, _ := openPort(t, true, members, c.ofMembers).Covers(openPort(t, false, c.apiIssuer, c.ofCallers))
		require.Equal(t, c.covered, covered != nil, name)
	}
}

func TestUsageOfWholeChain(t *testing.T) {
	t.Parallel()
	root := pkitest.NewAuthority(t, "company")
	servers := root.Intermediate(t, "servers", pkitest.Uses(x509.ExtKeyUsageServerAuth))
	clients := root.Intermediate(t, "clients", pkitest.Uses(x509.ExtKeyUsageClientAuth))
	require.ErrorContains(t, openPort(t, true, servers.Intermediate(t, "below"), bundle{root}).Unsuitable(),
		"forbids client certificates")
	require.ErrorContains(t, openPort(t, true, clients, bundle{clients}).Unsuitable(), "forbids server certificates")
	require.ErrorContains(t, openPort(t, false, clients, bundle{root}).Unsuitable(), "forbids server certificates")
	require.ErrorContains(t, openPort(t, false, root, bundle{servers}).Unsuitable(), "forbids client certificates")
	require.NoError(t, openPort(t, false, servers, bundle{servers, clients}).Unsuitable())
	require.NoError(t, openPort(t, true, root.Intermediate(t, "members"), bundle{servers, root}).Unsuitable())
}

func TestUnsuitableChainDoesNotReplaceSuitableOne(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	before := b.source.Current()
	b.authority.Intermediate(t, "servers", pkitest.Uses(x509.ExtKeyUsageServerAuth)).Write(t, b.dir, hosts)
	b.clock.forward(time.Minute)
	require.Same(t, before, b.source.Current())
	detail, _ := b.source.State()
	require.Contains(t, detail, "extended key usage")
}
