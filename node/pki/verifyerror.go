package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
)

// VerifyErrorText returns the text of a certificate verification error without the current time, so that repetitions of the
// error have the same text.
func VerifyErrorText(err error) string {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	if !ok {
		return err.Error()
	}
	if invalid.Reason != x509.Expired || invalid.Cert == nil {
		return invalid.Error()
	}
	return fmt.Sprintf("expired or not yet valid: certificate of %s is valid from %s to %s",
		invalid.Cert.Subject, stamp(invalid.Cert.NotBefore), stamp(invalid.Cert.NotAfter))
}
