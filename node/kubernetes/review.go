package kubernetes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
	authentication "k8s.io/api/authentication/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/node/kubernetes/apierror"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/redial"
	"github.com/keysteward/keysteward/node/reload"
)

// InCluster selects the configuration that Kubernetes mounts into every pod.
const InCluster = "in-cluster"

// ErrConfig is wrapped by errors about the connection settings.
var ErrConfig = errors.New("invalid Kubernetes configuration")

// requestTimeout bounds each request.
const requestTimeout = 10 * time.Second

// dialTimeout bounds the time to connect. It is also the interval of keep-alive probes.
const dialTimeout = 5 * time.Second

// In a TokenReview, these extra fields identify the pod that a service-account token is bound to
// (KEP-1205, KEP-4193).
const (
	extraPodName = "authentication.kubernetes.io/pod-name"
	extraPodUID  = "authentication.kubernetes.io/pod-uid"
)

const serviceAccountPrefix = "system:serviceaccount:"

// Config returns the settings for connecting to Kubernetes, but does not connect. source is the
// path of a kubeconfig, or [InCluster]. Config rejects settings that skip the verification of the
// API server, because Keysteward relies on the API server to learn which pods exist. Errors wrap
// [ErrConfig]. log may be nil.
//
// The result contains a transport instead of credentials. The transport is reloaded after a change
// to the kubeconfig or to any file that the kubeconfig refers to. Only a change of the server
// address requires a restart.
func Config(source string, log *slog.Logger) (*rest.Config, error) {
	return ConfigWithDialer(source, nil, log)
}

// ConfigWithDialer is like [Config], but connects with dial unless that is nil.
func ConfigWithDialer(
	source string, dial func(ctx context.Context, network, address string) (net.Conn, error), log *slog.Logger,
) (*rest.Config, error) {
	var first *rest.Config
	token := new(atomic.Pointer[string])
	transport, err := reload.NewTransport("--kubernetes", log, func(files *reload.Files) (reload.Transport, error) {
		config, err := readConfig(source, files)
		if err != nil {
			return nil, err
		}
		first = cmp.Or(first, config)
		if config.Host != first.Host {
			return nil, errors.New("the address of the API server has changed: restart this node")
		}
		config.Dial = redial.New(net.Dialer{Timeout: dialTimeout, KeepAlive: dialTimeout}).DialContext
		if dial != nil {
			config.Dial = dial
		}
		config.Wrap(outside.SameServer)
		transport, err := rest.TransportFor(config)
		if err != nil {
			return nil, err
		}
		token.Store(&config.BearerToken)
		return idleCloser{transport}, nil
	})
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrConfig, source, err)
	}
	// The URL's scheme can depend on the TLS settings.
	server, _, _ := rest.DefaultServerUrlFor(first)
	// QPS -1 turns off client-go's rate limit, because the callers have their own limits.
	return &rest.Config{
		Host:      server.String(),
		Transport: tokenTransport{transport, token},
		Timeout:   requestTimeout,
		QPS:       -1,
		UserAgent: "keysteward",
	}, nil
}

// tokenTransport is a transport with the token that it last loaded. The token is empty if the node
// uses a client certificate or a credential plugin.
type tokenTransport struct {
	reload.Transport

	token *atomic.Pointer[string]
}

func ownToken(config *rest.Config) string {
	if t, ok := config.Transport.(tokenTransport); ok {
		return *t.token.Load()
	}
	return config.BearerToken
}

func readConfig(source string, files *reload.Files) (config *rest.Config, err error) {
	if source != InCluster {
		config, err = configFromFile(source, files)
	} else {
		config, err = configFromPod(rest.InClusterConfig, files)
	}
	if err != nil {
		return nil, err
	}
	return config, requireTLS(config)
}

// configFromPod returns the settings that load finds in the pod. The settings ignore HTTPS_PROXY.
// The API server's address is internal, but NO_PROXY would not exempt it, because an IP address
// matches none of the names there.
func configFromPod(load func() (*rest.Config, error), files *reload.Files) (*rest.Config, error) {
	config, err := load()
	if err != nil {
		return nil, err
	}
	files.Add(config.CAFile, config.BearerTokenFile)
	config.Proxy = http.ProxyURL(nil)
	return config, nil
}

// idleCloser closes the idle connections of the transport that client-go has wrapped.
type idleCloser struct{ http.RoundTripper }

// CloseIdleConnections implements reload.Transport.
func (t idleCloser) CloseIdleConnections() { utilnet.CloseIdleConnectionsFor(t.RoundTripper) }

// requireTLS returns an error unless the connection uses TLS and verifies the server. Plain HTTP is
// allowed only for a loopback address.
func requireTLS(config *rest.Config) error {
	server, _, err := rest.DefaultServerUrlFor(config)
	if err != nil {
		// err is dropped, because it can contain a password.
		return errors.New("server address: expected https://HOST[:PORT]")
	}
	switch {
	case config.Insecure:
		return errors.New("insecure-skip-tls-verify trusts any server: set the API server's CA instead")
	case !outside.IsConfidential(server):
		return fmt.Errorf("%s://%s does not use TLS", server.Scheme, server.Host)
	}
	return nil
}

// Reviewer verifies pod tokens by Kubernetes' TokenReview (authentication.k8s.io/v1). It caches
// nothing.
type Reviewer struct {
	config   *rest.Config
	reviews  *kubeclient.Reviews
	probes   *kubeclient.Reviews
	audience string
	log      *slog.Logger
	// logLimit limits how often failed reviews are logged.
	logLimit *rate.Limiter
}

// NewReviewer returns a reviewer for tokens with this audience. It requires permission to create
// tokenreviews, as in the cluster role system:auth-delegator.
func NewReviewer(config *rest.Config, audience string, log *slog.Logger) (*Reviewer, error) {
	reviews, err := kubeclient.NewReviews(config)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	// Probes are too rare to need protobuf.
	inJSON := *config
	inJSON.ContentType = "application/json"
	probes, err := kubeclient.NewReviews(&inJSON)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	logLimit := rate.NewLimiter(rate.Every(10*time.Second), 1)
	return &Reviewer{
		config:   config,
		reviews:  reviews,
		probes:   probes,
		audience: audience,
		log:      log,
		logLimit: logLimit,
	}, nil
}

// Review implements [podtoken.Reviewer].
func (r *Reviewer) Review(ctx context.Context, token string) (podtoken.Pod, error) {
	status, err := r.ask(ctx, token)
	if err != nil {
		if r.logLimit.Allow() {
			r.log.Warn("TokenReview failed: pods keep their keys, but cannot get new ones", "error", errorText(err))
		}
		return podtoken.Pod{}, fmt.Errorf("%w: TokenReview failed: %s", podtoken.ErrUnavailable, errorText(err))
	}
	return r.podOf(status)
}

func (r *Reviewer) ask(ctx context.Context, token string) (authentication.TokenReviewStatus, error) {
	if token == "" {
		return authentication.TokenReviewStatus{}, r.probe(ctx)
	}
	return r.reviews.Token(ctx, authentication.TokenReviewSpec{Token: token, Audiences: []string{r.audience}})
}

// probe checks that reviews work. The API server passes each token that it cannot verify to its
// authentication webhooks. A made-up token could therefore hang in a webhook, although the tokens
// of pods are still reviewed without delay. So the probe sends this node's own token, for the API
// server's audience.
//
// A node without a token sends an empty one. The API server rejects that as a bad request, but only
// after it has checked the node's credential and permission, so the probe counts as a success.
func (r *Reviewer) probe(ctx context.Context) error {
	token := strings.TrimSpace(ownToken(r.config)) // A token file can end in a newline.
	_, err := r.probes.Token(ctx, authentication.TokenReviewSpec{Token: token})
	if token == "" && apierrors.IsBadRequest(err) {
		return nil
	}
	return err
}

// PublicKeys fetches the keys that verify service-account tokens. It is a [podtoken.KeySource]. By
// default, Kubernetes lets every service account read the keys.
func (r *Reviewer) PublicKeys(ctx context.Context) ([]byte, error) {
	keys, err := r.reviews.PublicKeys(ctx)
	if err != nil {
		return nil, fmt.Errorf("get /openid/v1/jwks: %s", errorText(err))
	}
	return keys, nil
}

// errorText describes an error without quoting any part of the request.
func errorText(err error) string {
	if reason := apierrors.ReasonForError(err); reason != metav1.StatusReasonUnknown {
		return string(reason)
	}
	var status apierrors.APIStatus
	var redirect *outside.RedirectError
	switch {
	case errors.As(err, &redirect):
		return redirect.Error()
	case errors.As(err, &status):
		return fmt.Sprintf("HTTP status %d", status.Status().Code)
	case apierror.Explain(err).Untrusted:
		return "no trusted TLS connection: check the API server's certificate and CA"
	case errors.Is(err, context.DeadlineExceeded):
		return "timed out"
	default:
		return "cannot connect"
	}
}

// podOf returns the pod that a token belongs to. It takes the pod's name and UID from the review,
// never from the token.
func (r *Reviewer) podOf(status authentication.TokenReviewStatus) (podtoken.Pod, error) {
	reject := func(format string, args ...any) (podtoken.Pod, error) {
		return podtoken.Pod{}, fmt.Errorf("%w: %s", podtoken.ErrRefused, fmt.Sprintf(format, args...))
	}
	if !status.Authenticated {
		return reject("the token has expired or was modified, or its pod was deleted")
	}
	// Check the audience in the response, because very old API servers ignore the audience in the
	// request.
	if !slices.Contains(status.Audiences, r.audience) {
		return reject("the audience is not %q", r.audience)
	}
	account, found := strings.CutPrefix(status.User.Username, serviceAccountPrefix)
	namespace, name, hasColon := strings.Cut(account, ":")
	if !found || !hasColon || namespace == "" || name == "" {
		return reject("not a service account token")
	}
	podName := status.User.Extra[extraPodName]
	podUID := status.User.Extra[extraPodUID]
	if len(podName) != 1 || len(podUID) != 1 || podName[0] == "" || podUID[0] == "" {
		return reject("not bound to a pod")
	}
	return podtoken.Pod{Namespace: namespace, Name: podName[0], UID: podUID[0], ServiceAccount: name}, nil
}
