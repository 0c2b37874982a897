package clouds

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

// checkLogins finds the certificates that the cluster no longer accepts, for example because its CA
// was replaced, and requests new ones. It logs in with each certificate, oldest first. Once a login
// succeeds, it skips the remaining certificates of the same issuer.
func (w *clusterWorker) checkLogins(ctx context.Context, c *clusterConnection) error {
	view := w.session.View()
	rows := slices.SortedFunc(view.CertificatesOn(w.key.provider, w.key.name), func(a, b *fsmpb.Certificate) int {
		return cmp.Compare(a.GetNotBeforeWallMs(), b.GetNotBeforeWallMs())
	})
	accepted := make(map[string]bool)
	var rejected []*fsmpb.CertificateObservation
	for _, row := range rows {
		issuer := issuerOf(row.GetPem())
		if accepted[issuer] || row.GetNotAfterWallMs() <= w.cfg.Now().UnixMilli() {
			continue
		}
		switch err := w.logIn(ctx, c, cloudOf(view, row), []byte(row.GetPem())); {
		case errors.Is(err, errNotAuthenticated):
			w.log.Warn("certificate no longer accepted",
				"certificate", rowKeyOf(row).String(), "serial", row.GetSerial())
			o := newObservation(row, fsmpb.CertificateObservation_KIND_REJECTED,
				reason{CodeRejected, "the cluster no longer accepts the certificate: requesting another one"})
			o.Serial = row.GetSerial()
			rejected = append(rejected, o)
		case err != nil:
			return err
		default:
			accepted[issuer] = true
		}
	}
	return w.observer.observe(ctx, rejected...)
}

// issuerOf identifies the CA of a certificate by the issuer's name and key ID. It returns "" for
// invalid input.
func issuerOf(text string) string {
	block, _ := pem.Decode([]byte(text))
	if block == nil {
		return ""
	}
	leaf, err := x509.ParseCertificate(block.Bytes)
	if err != nil {
		return ""
	}
	return string(leaf.RawIssuer) + string(leaf.AuthorityKeyId)
}

// logIn tests a certificate chain by logging in to the API server as the cloud's user. It decrypts
// the user's key to do so.
func (w *clusterWorker) logIn(
	ctx context.Context, c *clusterConnection, cloud *fsmpb.LogicalCloud, chain []byte,
) error {
	der, err := w.cfg.Secrets.CloudKey(ctx, cloud)
	if err != nil {
		return err
	}
	defer clear(der)
	key, err := certificate.ParseKey(der)
	if err != nil {
		return fmt.Errorf("key of %s: %w", cloud.GetKey().GetCommonName(), err)
	}
	defer key.Zero()
	return c.logInWithCertificate(ctx, cloud.GetKey().GetCommonName(), key, chain)
}

func (c *clusterConnection) logInWithCertificate(
	ctx context.Context, user string, key certificate.Key, chain []byte,
) error {
	text := key.PEM()
	defer clear(text)
	return c.authenticate(ctx, credential{user: user, chain: chain, key: text})
}
