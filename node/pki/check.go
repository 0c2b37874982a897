package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/node/format"
)

// The warnings about a certificate begin in the last sixth of its lifetime, but at most warnBefore
// ahead of its expiry. Programs renew a certificate when a third of its lifetime is left, so a
// warning means that the renewal has failed.
const (
	warnDivisor = 6
	warnBefore  = 60 * 24 * time.Hour
)

// check returns an error if the certificate is unsuitable for its port. It ignores expiry.
func (m *Material) check(cfg Config, now time.Time) error {
	leaf := m.chain[0]
	if cfg.Host != "" {
		if err := leaf.VerifyHostname(cfg.Host); err != nil {
			return fmt.Errorf("%w: %s is not valid for %s: %w", ErrFiles, cfg.Cert, cfg.Host, err)
		}
	}
	uses := []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if !cfg.Mutual {
		return checkUsage(leaf, uses, cfg.Cert)
	}
	uses = append(uses, x509.ExtKeyUsageClientAuth)
	if err := checkUsage(leaf, uses, cfg.Cert); err != nil {
		return err
	}
	if m.Authorities == nil {
		return fmt.Errorf("%w: missing certificate authority file", ErrFiles)
	}
	err := m.verifyChain(now, x509.ExtKeyUsageAny)
	if _, unknown := errors.AsType[x509.UnknownAuthorityError](err); unknown {
		err = fmt.Errorf("%w: if an intermediate CA issued it, append the intermediate's certificate to %s",
			err, cfg.Cert)
	}
	if err != nil {
		return fmt.Errorf("%w: %s (issued by %s) is not signed by a certificate authority in %s: %w",
			ErrFiles, cfg.Cert, leaf.Issuer, cfg.CA, err)
	}
	return nil
}

var useNames = map[x509.ExtKeyUsage]string{x509.ExtKeyUsageServerAuth: "server", x509.ExtKeyUsageClientAuth: "client"}

// checkUsage checks that the certificate allows all the given extended key usages.
func checkUsage(leaf *x509.Certificate, uses []x509.ExtKeyUsage, path string) error {
	for _, use := range uses {
		if !allowsUsage(leaf, use) {
			return fmt.Errorf("%w: %s is not a %s certificate (extended key usage)", ErrFiles, path, useNames[use])
		}
	}
	return nil
}

func allowsUsage(c *x509.Certificate, use x509.ExtKeyUsage) bool {
	unrestricted := len(c.ExtKeyUsage) == 0 && len(c.UnknownExtKeyUsage) == 0
	return unrestricted || slices.Contains(c.ExtKeyUsage, use) || slices.Contains(c.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// verifyChain verifies the certificate against the node's own certificate authorities. If that
// fails for the current time, it verifies again as of the time when the certificate became valid,
// so that expiry alone is not an error.
func (m *Material) verifyChain(now time.Time, use x509.ExtKeyUsage) error {
	intermediates := x509.NewCertPool()
	for _, c := range m.chain[1:] {
		intermediates.AddCert(c)
	}
	var err error
	for _, at := range []time.Time{now, m.chain[0].NotBefore.Add(time.Second)} {
		_, err = m.chain[0].Verify(x509.VerifyOptions{
			Roots: m.Authorities, Intermediates: intermediates, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{use},
		})
		if err == nil {
			return nil
		}
	}
	return err
}

// These codes describe the state of a port's certificates.
const (
	codeValid       = "valid"
	codeExpiresSoon = "expires-soon"
	codeNotReplaced = "not-replaced"
	codeExpired     = "expired"
	codeNotValidYet = "not-valid-yet"
)

// validity returns the state of the certificates at this time.
func (m *Material) validity(cfg Config, now time.Time) (code, detail string) {
	until := m.chain[0].NotAfter
	for _, c := range m.chain {
		if code, detail := checkValidAt(c, cfg.Cert, now); code != codeValid {
			return code, detail
		}
		until = earlier(until, c.NotAfter)
	}
	// One valid certificate authority is enough. The file can contain others while an authority is
	// being replaced.
	var worst, why string
	var last time.Time
	for _, c := range m.authorities {
		code, detail := checkValidAt(c, cfg.CA, now)
		if code == codeValid && c.NotAfter.After(last) {
			last = c.NotAfter
		} else if code != codeValid {
			worst = code
			why = detail
		}
	}
	if len(m.authorities) > 0 && last.IsZero() {
		return worst, why
	}
	if !last.IsZero() {
		until = earlier(until, last)
	}
	lifetime := m.chain[0].NotAfter.Sub(m.chain[0].NotBefore)
	if left := until.Sub(now); left < min(warnBefore, lifetime/warnDivisor) {
		return codeExpiresSoon, fmt.Sprintf("%s or its certificate authority expires in %s, at %s",
			cfg.Cert, durationText(left), format.Time(until))
	}
	return codeValid, "valid until " + format.Time(until)
}

func checkValidAt(c *x509.Certificate, path string, now time.Time) (code, detail string) {
	switch {
	case now.Before(c.NotBefore):
		return codeNotValidYet, fmt.Sprintf(
			"%s (%s) is not valid before %s, but this machine's clock shows %s: check the clock",
			path, c.Subject, format.Time(c.NotBefore), format.Time(now))
	case now.After(c.NotAfter):
		return codeExpired, fmt.Sprintf("%s (%s) expired at %s, and this machine's clock shows %s. Renew it: "+
			"docs/runbook.md#a-certificate-has-expired", path, c.Subject, format.Time(c.NotAfter), format.Time(now))
	}
	return codeValid, ""
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// durationText formats a duration, rounded down to days or, below two days, to minutes.
func durationText(d time.Duration) string {
	const day = 24 * time.Hour
	if d >= 2*day {
		return fmt.Sprintf("%d days", d/day)
	}
	return d.Truncate(time.Minute).String()
}

// VerifyErrorText returns the text of a certificate verification error without the current time, so
// that repetitions of the error have the same text.
func VerifyErrorText(err error) string {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	if !ok {
		return err.Error()
	}
	if invalid.Reason != x509.Expired || invalid.Cert == nil {
		return invalid.Error()
	}
	return fmt.Sprintf("expired or not yet valid: certificate of %s is valid from %s to %s",
		invalid.Cert.Subject, format.Time(invalid.Cert.NotBefore), format.Time(invalid.Cert.NotAfter))
}
