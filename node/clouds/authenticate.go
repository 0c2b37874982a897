package clouds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilnet "k8s.io/apimachinery/pkg/util/net"

	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

// errNotAuthenticated means that the API server, or a gateway in front of it, does not know the
// user of a credential.
var errNotAuthenticated = errors.New("the API server does not authenticate the user")

const (
	// endpointTimeout is short, because the leader may have no route to the address in users'
	// kubeconfigs.
	endpointTimeout = 2 * time.Second
	// tokenIssuer takes the place of a certificate's issuer for all service-account tokens.
	tokenIssuer = "service accounts"
)

// credential is what a user logs in with: a token, or a certificate chain with its key in PEM.
type credential struct {
	user, token string
	chain, key  []byte
}

func (c credential) issuer() string {
	if c.token != "" {
		return tokenIssuer
	}
	return issuerOf(string(c.chain))
}

// loginResults holds the results of the test logins on one connection.
type loginResults struct {
	// accepted has the issuers whose last credential was accepted.
	accepted sync.Map
	// acceptsCertificates is set once the registered address has accepted a user's certificate.
	acceptsCertificates atomic.Bool
	// endpointProblem says why the users' endpoint could not be reached.
	endpointProblem atomic.Pointer[string]
	// failure is nil before the first login. Afterwards it has CodeLoginFailed if the last login
	// was neither accepted nor refused, and no code otherwise.
	failure atomic.Pointer[reason]
}

func (c *clusterConnection) hasAccepted(issuer string) bool {
	_, accepted := c.logins.accepted.Load(issuer)
	return accepted
}

// loginFailure returns a reason with CodeLoginFailed if the last login was neither accepted nor
// refused at the users' address.
func (c *clusterConnection) loginFailure() reason {
	if why := c.logins.failure.Load(); why != nil {
		return *why
	}
	return reason{}
}

// authenticate logs in as a user would, and remembers the result. The error wraps
// errNotAuthenticated if the credential is useless. Without an error the credential may be stored,
// but the cluster is ready only if there is no [clusterConnection.loginFailure] either.
func (c *clusterConnection) authenticate(ctx context.Context, l credential) error {
	failure, err := c.authenticateAtUserEndpoint(ctx, l)
	if ctx.Err() != nil {
		return fmt.Errorf("test login: %w", ctx.Err())
	}
	if !isAcceptedOrRefused(err) {
		failure = cmp.Or(failure, loginFailedAt(c.cluster.Server, err))
		err = &reasonError{failure, err}
	}
	c.logins.failure.Store(&failure)
	if err != nil {
		c.logins.accepted.Delete(l.issuer())
		return err
	}
	c.logins.accepted.Store(l.issuer(), true)
	return nil
}

// authenticateAtUserEndpoint logs in at the user endpoint, which is the address in users'
// kubeconfigs. If the login is neither accepted nor refused there, it is repeated at the registered
// address. That way, certificates are still renewed if the endpoint's name resolves to one server
// for the leader and to another for users. A bad answer from the endpoint is returned as
// endpointFailure even if the second login succeeds.
//
// A refusal at the registered address counts only if that address has accepted a user's certificate
// before, because the address may belong to a gateway that users do not go through.
func (c *clusterConnection) authenticateAtUserEndpoint(
	ctx context.Context, l credential,
) (endpointFailure reason, err error) {
	if c.userEndpoint == "" {
		return reason{}, c.authenticateAt(ctx, c.cluster.Server, requestTimeout, l)
	}
	err = c.authenticateAt(ctx, c.userEndpoint, endpointTimeout, l)
	switch {
	case isAcceptedOrRefused(err):
		return reason{}, err
	case hasNoRoute(c.userEndpoint, err):
		c.logins.endpointProblem.Store(new(explain(err).detail))
	default:
		endpointFailure = loginFailedAt(c.userEndpoint, err)
	}
	err = c.authenticateAt(ctx, c.cluster.Server, requestTimeout, l)
	if err == nil && l.token == "" {
		c.logins.acceptsCertificates.Store(true)
	}
	if errors.Is(err, errNotAuthenticated) && !c.logins.acceptsCertificates.Load() {
		return endpointFailure, nil
	}
	return endpointFailure, err
}

// isAcceptedOrRefused reports whether a login was accepted or refused.
func isAcceptedOrRefused(err error) bool { return err == nil || errors.Is(err, errNotAuthenticated) }

// hasNoRoute reports whether an address could not be reached at all. If the failed request was for
// another URL, the address was reached and has answered with a redirect.
func hasNoRoute(address string, err error) bool {
	var request *url.Error
	if !errors.As(err, &request) || !strings.HasPrefix(request.URL, address) {
		return false
	}
	var network *net.OpError
	dialFailed := errors.As(err, &network) && network.Op == "dial"
	return dialFailed || request.Timeout()
}

// loginFailedAt explains the error of a login that was neither accepted nor refused.
func loginFailedAt(address string, err error) reason {
	var status apierrors.APIStatus
	var request *url.Error
	cause := "the answer is not from a Kubernetes API server"
	switch {
	case errors.As(err, &status):
		cause = fmt.Sprintf("the answer has status %d", status.Status().Code)
	case errors.As(err, &request):
		cause = explain(err).detail
	}
	return reason{CodeLoginFailed, truncateDetail(fmt.Sprintf("the leader's test login "+
		"at %s failed (%.300s): try a user's kubeconfig; if it fails too, repair that server, "+
		"or change the address with keysteward clouds clusters update; if it works, "+
		"make this address lead to the same server for the leader as for users", address, cause))}
}

// authenticateAt returns an error unless the server at an address recognizes the credential's user.
func (c *clusterConnection) authenticateAt(
	ctx context.Context, address string, timeout time.Duration, l credential,
) error {
	config, err := c.cluster.Config()
	if err != nil {
		return fmt.Errorf("test login: %w", err)
	}
	c.setClientOptions(config)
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
		// The request was forbidden, but its error shows that the right user was authenticated.
		return nil
	case apierrors.IsForbidden(err):
		return fmt.Errorf("%w: 403", errNotAuthenticated)
	case apierrors.IsUnauthorized(err):
		return fmt.Errorf("%w: 401", errNotAuthenticated)
	case apierrors.IsNotFound(err) && !c.servesSelfReviews(ctx):
		// Kubernetes before 1.28 has no SelfSubjectReview, and responds with 404 only after it has
		// authenticated the user.
		return nil
	case apierrors.IsNotFound(err):
		return fmt.Errorf("%w: 404", errNotAuthenticated)
	case err != nil:
		return fmt.Errorf("test login: %w", err)
	case self.Username != l.user:
		return fmt.Errorf("%w: authenticated as %.80q", errNotAuthenticated, self.Username)
	}
	return nil
}

func (c *clusterConnection) servesSelfReviews(ctx context.Context) bool {
	list, err := c.core.Read(ctx, "/apis/authentication.k8s.io/v1", "application/json")
	return err == nil && strings.Contains(string(list), "selfsubjectreviews")
}
