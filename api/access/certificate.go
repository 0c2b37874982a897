package access

import (
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node/textfile"
)

// ErrCertificateRoles is wrapped by every error about a certificate roles file.
var ErrCertificateRoles = errors.New("invalid certificate roles file")

// certificateRolePrefix marks an organization in a client certificate as a role, as in
// keysteward:admin. Roles are taken from the organization only if there is no certificate roles
// file.
const certificateRolePrefix = "keysteward:"

// CertificateRoles maps client certificates to callers:
//
//	{"certificates":[{"organization":"platform","role":"operator","namespaces":["staging"]},
//	                 {"uri":"spiffe://example.org/ci","name":"ci","role":"viewer"}]}
//
// An entry sets at least one of commonName, organization, dnsName, email and uri. It matches a
// certificate that has every value that the entry sets. The first matching entry applies, and a
// certificate that matches none is rejected. The file is reloaded in the same way as the file of
// [Tokens]. If it is removed, all certificates are rejected.
//
// A nil CertificateRoles takes the role from the certificate's organization: keysteward:admin,
// keysteward:operator, keysteward:auditor or keysteward:viewer.
type CertificateRoles struct {
	file *watchedFile[[]certificateEntry]
}

type certificateEntry struct {
	CommonName   string   `json:"commonName"`
	Organization string   `json:"organization"`
	DNSName      string   `json:"dnsName"`
	Email        string   `json:"email"`
	URI          string   `json:"uri"`
	Name         string   `json:"name"`
	Role         Role     `json:"role"`
	Namespaces   []string `json:"namespaces"`
	Projects     []string `json:"projects"`
	Pools        []string `json:"pools"`
}

// OpenCertificateRoles reads the file; its errors wrap [ErrCertificateRoles].
func OpenCertificateRoles(path string, log *slog.Logger) (*CertificateRoles, error) {
	file, err := watchFile("certificate roles file", path, log, parseCertificateRoles)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrCertificateRoles, err)
	}
	return &CertificateRoles{file: file}, nil
}

func parseCertificateRoles(data []byte) (none parsedFile[[]certificateEntry], _ error) {
	var file struct {
		Certificates []certificateEntry `json:"certificates"`
	}
	if err := decodeFile(data, &file); err != nil {
		return none, err
	}
	empty := findEmptyFields(data, "certificates", "commonName", "organization", "dnsName", "email", "uri")
	for i, e := range file.Certificates {
		entry := func() string {
			return fmt.Sprintf("certificate %d%s", i+1, textfile.ItemLine(data, "certificates", i))
		}
		limitsErr := CheckLimits(e.Namespaces, e.Projects, e.Pools)
		switch {
		case e.CommonName+e.Organization+e.DNSName+e.Email+e.URI == "" && empty[i] == "":
			return none, fmt.Errorf(
				"%s: matches every certificate: set commonName, organization, dnsName, email or uri",
				entry())
		case e.Name != "" && !TokenName.MatchString(e.Name):
			return none, fmt.Errorf("%s: invalid name %s", entry(), textfile.Quote(e.Name))
		case !slices.Contains(assignableRoles, e.Role):
			return none, fmt.Errorf("%s: role %s must be %s",
				entry(), textfile.Quote(string(e.Role)), assignableRolesText)
		case limitsErr != nil:
			return none, fmt.Errorf("%s: %w", entry(), limitsErr)
		}
	}
	return parsedFile[[]certificateEntry]{
		withoutIgnoredEntries(file.Certificates, empty), empty.describe(data, "certificates", "certificate"),
	}, nil
}

// Lookup returns the caller for a certificate that the TLS handshake has verified. It checks the
// expiry again, because connections can outlast the certificate.
func (r *CertificateRoles) Lookup(c *x509.Certificate, now time.Time) (Caller, error) {
	if now.After(c.NotAfter) {
		return Caller{}, fmt.Errorf("the client certificate of %s expired at %s: issue a new one with %s",
			quotedSubject(c), c.NotAfter.UTC().Format(time.RFC3339), RenewCertificate)
	}
	caller := Caller{Name: c.Subject.CommonName, Method: byCertificate, Credential: c.SerialNumber.Text(16)}
	if r == nil {
		return callerByOrganization(c, caller)
	}
	for _, e := range r.file.current() {
		if !e.matches(c) {
			continue
		}
		caller.Role = e.Role
		caller.Namespaces = e.Namespaces
		caller.Projects = e.Projects
		caller.Pools = e.Pools
		if e.Name != "" {
			caller.Name = e.Name
		}
		return checkCallerName(c, caller)
	}
	return Caller{}, fmt.Errorf("no entry of the certificate roles file matches the client certificate of %s",
		quotedSubject(c))
}

func (e certificateEntry) matches(c *x509.Certificate) bool {
	// The NFC form of a value matches too, because an editor may have saved accented letters in
	// decomposed form.
	has := func(want string, all []string) bool {
		return want == "" || slices.Contains(all, want) || slices.Contains(all, norm.NFC.String(want))
	}
	uris := make([]string, len(c.URIs))
	for i, u := range c.URIs {
		uris[i] = u.String()
	}
	return has(e.CommonName, []string{c.Subject.CommonName}) && has(e.Organization, c.Subject.Organization) &&
		has(e.DNSName, c.DNSNames) && has(e.Email, c.EmailAddresses) && has(e.URI, uris)
}

// callerByOrganization takes the caller's role from the certificate's organizations. Exactly one of
// them must name a role.
func callerByOrganization(c *x509.Certificate, caller Caller) (Caller, error) {
	for _, organization := range c.Subject.Organization {
		role, isRole := strings.CutPrefix(organization, certificateRolePrefix)
		switch {
		case !isRole:
		case caller.Role != "":
			return Caller{}, fmt.Errorf("the client certificate of %s has several roles", quotedSubject(c))
		case !slices.Contains(assignableRoles, Role(role)):
			return Caller{}, fmt.Errorf(
				"the client certificate of %s has the role %q, which must be %s",
				quotedSubject(c), problem.Shorten(role), assignableRolesText)
		default:
			caller.Role = Role(role)
		}
	}
	if caller.Role == "" {
		return Caller{}, fmt.Errorf("the client certificate of %s has no role: its organization "+
			"must be keysteward:admin, keysteward:operator, keysteward:auditor or keysteward:viewer",
			quotedSubject(c))
	}
	return checkCallerName(c, caller)
}

// checkCallerName returns the caller unchanged, or an error if the caller's name is not safe to use
// in logs and audit records.
func checkCallerName(c *x509.Certificate, caller Caller) (Caller, error) {
	if !TokenName.MatchString(caller.Name) {
		return Caller{}, fmt.Errorf(
			"the client certificate of %s has an invalid common name: expected A-Z a-z 0-9 . _ : @ / -",
			quotedSubject(c))
	}
	return caller, nil
}

// quotedSubject returns the certificate's subject, quoted and shortened for an error message.
func quotedSubject(c *x509.Certificate) string {
	return fmt.Sprintf("%q", problem.Shorten(c.Subject.String()))
}
