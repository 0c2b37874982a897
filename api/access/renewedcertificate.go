package access

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/keysteward/keysteward/node/reload"
	"github.com/keysteward/keysteward/node/textfile"
)

// renewalSlack is how long after a new certificate's NotBefore the old certificate may be used and
// still count as replaced. CAs backdate certificates by up to an hour, and the client needs time to
// pick up the new one.
const renewalSlack = 2 * time.Hour

// RenewedCertificate is a file with a caller's current client certificate, which a program such as
// cert-manager renews. The file grants no access. It lets a node check that the renewal works, even
// if that caller rarely connects.
type RenewedCertificate struct {
	file *reload.Value[*x509.Certificate]
}

// OpenRenewedCertificate begins to watch the file, which need not exist.
func OpenRenewedCertificate(path string, log *slog.Logger) (*RenewedCertificate, error) {
	file, err := reload.Watch("renewed client certificate "+path, log,
		func(files *reload.Files) (*x509.Certificate, error) {
			files.Add(path)
			text, err := textfile.ReadPEM(path)
			if errors.Is(err, fs.ErrNotExist) {
				return nil, nil
			}
			if err != nil {
				return nil, err
			}
			block, _ := pem.Decode(text)
			if block == nil || block.Type != "CERTIFICATE" {
				return nil, fmt.Errorf("%s does not begin with a certificate in PEM", path)
			}
			return x509.ParseCertificate(block.Bytes)
		})
	if err != nil {
		return nil, err
	}
	return &RenewedCertificate{file: file}, nil
}

// withRenewed adds the renewed certificate to those in use. It removes the caller's previous
// certificate, unless the caller still used it after the renewal.
func (g *Gate) withRenewed(inUse []CallerCertificate, now time.Time) []CallerCertificate {
	if g.cfg.Renewed == nil {
		return inUse
	}
	current := g.cfg.Renewed.file.Current()
	if current == nil {
		return inUse
	}
	holder, err := g.cfg.Certificates.Lookup(current, current.NotBefore)
	if err != nil { // The certificate grants no access, so its expiry does not matter.
		return inUse
	}
	inUse = slices.DeleteFunc(inUse, func(c CallerCertificate) bool {
		replaced := c.Serial == holder.Credential || c.Last.Before(current.NotBefore.Add(renewalSlack))
		return replaced && c.Name == holder.Name && c.Role == holder.Role
	})
	use := CertificateUse{Name: holder.Name, Serial: holder.Credential, Expires: current.NotAfter, Last: now}
	return append(inUse, CallerCertificate{
		CertificateUse: use, Role: holder.Role, Issued: current.NotBefore, FromFile: true,
	})
}
