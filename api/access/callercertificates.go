package access

import (
	"cmp"
	"crypto/x509"
	"slices"
	"time"

	"github.com/keysteward/keysteward/node/relay"
)

// RenewCertificate says how to replace a client certificate.
const RenewCertificate = "keysteward tls client, in the folder that has the CA's key. For the Helm chart's admin " +
	"certificate, read the Secret RELEASE-admin again. If the Secret was not renewed, see Certificates in " +
	"docs/start/kubernetes.md"

// CallerCertificate says when a client certificate was last used at the API of any member.
type CallerCertificate struct {
	CertificateUse
	Role   Role      `json:"role"`
	Issued time.Time `json:"issued"`
	// FromFile is true for the [RenewedCertificate], which counts as being in use all the time.
	FromFile bool `json:"-"`
}

// IsOf reports whether the caller has authenticated with this certificate.
func (c CallerCertificate) IsOf(caller *Caller) bool {
	return caller.Method == byCertificate && caller.Credential == c.Serial && caller.Name == c.Name
}

func (c CallerCertificate) lifetime() time.Duration { return c.Expires.Sub(c.Issued) }

// Notice returns when the warnings about the expiry begin.
func (c CallerCertificate) Notice() time.Time { return c.Expires.Add(-c.lifetime() / noticeDivisor) }

// needsExpiryWarning reports whether it is time to warn about the expiry. A short-lived certificate
// is usually renewed by a program, so it gets a warning only if it is still in use shortly before
// it expires.
func (c CallerCertificate) needsExpiryWarning(now time.Time) bool {
	if c.lifetime() <= temporaryLifetime {
		return !c.Last.Before(c.Notice()) && now.Before(c.Expires)
	}
	return !now.Before(c.Notice())
}

// callerCertificates stores the certificate that each caller has used last. A certificate cannot be
// extended or revoked, so an expiry warning ends when the caller uses a new certificate.
type callerCertificates struct {
	last relay.Table[certificateOwner, CallerCertificate]
}

type certificateOwner struct {
	name string
	role Role
}

func (t *callerCertificates) recordUse(c *x509.Certificate, caller Caller, now time.Time) {
	if c.NotBefore.IsZero() { // Sessions created by older versions lack NotBefore.
		return
	}
	use := CertificateUse{Name: caller.Name, Serial: caller.Credential, Expires: c.NotAfter, Last: now}
	t.add(CallerCertificate{CertificateUse: use, Role: caller.Role, Issued: c.NotBefore}, now)
}

func (t *callerCertificates) add(c CallerCertificate, now time.Time) {
	t.last.Add(certificateOwner{c.Name, c.Role}, relay.Of(c, c.Last, c.lifetime()/inUseDivisor), now)
}

// inUse forgets the certificates that are no longer used, and returns the others, the most recently
// used first.
func (t *callerCertificates) inUse(now time.Time) []CallerCertificate {
	return slices.SortedFunc(slices.Values(t.last.Values(now)), func(a, b CallerCertificate) int {
		return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(a.Name, b.Name))
	})
}

// ExpiringCertificates returns the client certificates that callers of the API need to replace.
func (g *Gate) ExpiringCertificates(now time.Time) []CallerCertificate {
	inUse := g.withRenewed(g.uses.callers.inUse(now), now)
	return slices.DeleteFunc(inUse, func(c CallerCertificate) bool { return !c.needsExpiryWarning(now) })
}
