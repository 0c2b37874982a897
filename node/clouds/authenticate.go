package clouds

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// errNotAuthenticated means that the API server, or a gateway in front of it, does not know the user of a credential.
var errNotAuthenticated = errors.New("the API server does not authenticate the user")

const (
	// endpointTimeout is short, because the leader may have no route to the address that users have.
	endpointTimeout = 2 * time.Second
	// tokenIssuer takes the place of a certificate's issuer for all service-account tokens.
	tokenIssuer = "service accounts"
)

// credential is what a user logs in with: a token, or a certificate chain with its key in PEM.
type credential struct {
	user, token string
	chain, key  []byte
}

func (l credential) issuer() string {
	if l.token != "" {
		return tokenIssuer
	}
	return issuerOf(string(l.chain))
}

// loginResults is what the logins on one connection have shown.
type loginResults struct {
	// accepted has the issuers whose last credential was accepted.
	accepted sync.Map
	// seesCertificates is set once the registered address has accepted a user's certificate.
	seesCertificates atomic.Bool
	// endpointProblem says why a login could not be tried at the users' endpoint.
	endpointProblem atomic.Pointer[string]
}

func (c *connection) hasAccepted(issuer string) bool {
	_, accepted := c.logins.accepted.Load(issuer)
	return accepted
}

// authenticate logs in as a user would, and remembers the result. The error wraps errNotAuthenticated if the credential is useless.
func (c *connection) authenticate(ctx context.Context, l credential) error {
	err := c.authenticateAsUsersDo(ctx, l)
	if err != nil {
		c.logins.accepted.Delete(l.issuer())
		return err
	}
	c.logins.accepted.Store(l.issuer(), true)
	return nil
}

// authenticateAsUsersDo tries the address in users' kubeconfigs. If the leader cannot reach that, it tries the registered one.
// A refusal there counts only if other certificates are accepted, because the address may be a gateway that users do not pass.
func (c *connection) authenticateAsUsersDo(ctx context.Context, l credential) error {
	if c.userEndpoint == "" {
		return c.authenticateAt(ctx, c.cluster.Server, requestTimeout, l)
	}
	err := c.authenticateAt(ctx, c.userEndpoint, endpointTimeout, l)
	if err == nil || errors.Is(err, errNotAuthenticated) {
		return err
	}
	c.logins.endpointProblem.Store(new(explain(err).detail))
	err = c.authenticateAt(ctx, c.cluster.Server, requestTimeout, l)
	if err == nil && l.token == "" {
		c.logins.seesCertificates.Store(true)
	}
	if errors.Is(err, errNotAuthenticated) && !c.logins.seesCertificates.Load() {
		return nil
	}
	return err
}

// authenticateAt returns an error unless the server at an address recognizes the credential's user.
func (c *connection) authenticateAt(ctx context.Context, address string, timeout time.Duration, l credential) error {
	config, err := c.cluster.Config()
	if err != nil {
		return fmt.Errorf("test login: %w", err)
	}
	setClientOptions(config)
	config.Host = address
	config.Timeout = timeout
	config.BearerToken = l.token
	config.KeyData = l.key
	config.CertData = l.chain
	var transport http.RoundTripper
	config.Wrap(func(t http.RoundTripper) http.RoundTripper { transport = t; return t })
	client, err := kubeclient.NewReviews(config)
	if err != nil {
		return fmt.Errorf("test login: %w", err)
	}
	defer utilnet.CloseIdleConnectionsFor(transport)
	self, err := client.Self(ctx)
	switch {
	case apierrors.IsForbidden(err) && strings.Contains(err.Error(), l.user):
		return nil // The request was forbidden, but its error shows that the right user was authenticated.
	case apierrors.IsForbidden(err):
		return fmt.Errorf("%w: 403", errNotAuthenticated)
	case apierrors.IsUnauthorized(err):
		return fmt.Errorf("%w: 401", errNotAuthenticated)
	case apierrors.IsNotFound(err) && !c.servesSelfReviews(ctx):
		return nil // Kubernetes before 1.28 lacks the resource, and says so only after it has authenticated the user.
	case apierrors.IsNotFound(err):
		return fmt.Errorf("%w: 404", errNotAuthenticated)
	case err != nil:
		return fmt.Errorf("test login: %w", err)
	case self.Username != l.user:
		return fmt.Errorf("%w: authenticated as %.80q", errNotAuthenticated, self.Username)
	}
	return nil
}

func (c *connection) servesSelfReviews(ctx context.Context) bool {
	list, err := c.core.Read(ctx, "/apis/authentication.k8s.io/v1", "application/json")
	return err == nil && strings.Contains(string(list), "selfsubjectreviews")
}
