package clouds

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// errNotAuthenticated means that the API server does not know the user of a certificate.
var errNotAuthenticated = errors.New("the API server does not authenticate the certificate's user")

// checkLogins finds the certificates that the cluster no longer accepts, for example because its CA was replaced, and
// requests new ones. It logs in with each certificate, oldest first. Once a login succeeds, it skips the remaining
// certificates of the same issuer.
func (w *worker) checkLogins(ctx context.Context, c *connection) error {
	view := w.session.View()
	if !fsm.LiveChanges(view.Meta()) {
		return nil
	}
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
			w.log.Warn("certificate no longer accepted", "certificate", keyOf(row).String(), "serial", row.GetSerial())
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

// issuerOf identifies the CA of a certificate by the issuer's name and key ID. It returns "" for invalid input.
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

// logIn tests a certificate chain by logging in to the API server as the cloud's user. It decrypts the user's key to do so.
func (w *worker) logIn(ctx context.Context, c *connection, cloud *fsmpb.LogicalCloud, chain []byte) error {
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
	return c.authenticate(ctx, cloud.GetKey().GetCommonName(), key, chain)
}

// authenticate logs in to the API server with a certificate, and returns an error unless the server recognizes the expected
// user.
func (c *connection) authenticate(ctx context.Context, user string, key certificate.Key, chain []byte) error {
	config, err := c.cluster.Config()
	if err != nil {
		return fmt.Errorf("test certificate: %w", err)
	}
	setClientOptions(config)
	config.Timeout = requestTimeout
	config.BearerToken = ""
	config.KeyData = key.PEM()
	config.CertData = chain
	defer clear(config.KeyData)
	var transport http.RoundTripper
	config.Wrap(func(t http.RoundTripper) http.RoundTripper { transport = t; return t })
	client, err := kubeclient.NewReviews(config)
	if err != nil {
		return fmt.Errorf("test certificate: %w", err)
	}
	defer utilnet.CloseIdleConnectionsFor(transport)
	self, err := client.Self(ctx)
	switch {
	case apierrors.IsForbidden(err) && strings.Contains(err.Error(), user):
		return nil // The request was forbidden, but its error shows that the right user was authenticated.
	case apierrors.IsForbidden(err) && strings.Contains(err.Error(), "system:anonymous"):
		return fmt.Errorf("%w: it does not see client certificates", errNotAuthenticated)
	case apierrors.IsUnauthorized(err):
		return fmt.Errorf("%w: 401", errNotAuthenticated)
	case err != nil:
		return fmt.Errorf("test certificate: %w", err)
	case self.Username != user:
		return fmt.Errorf("%w: authenticated as %.80q", errNotAuthenticated, self.Username)
	}
	return nil
}
