package pods

import (
	"context"
	"fmt"
	"net/http"
	"time"

	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
)

const requestTimeout = 10 * time.Second

type client struct {
	api       *kubeclient.Core // api has a timeout for each request.
	watchAPI  *kubeclient.Core // watchAPI has no timeout.
	transport http.RoundTripper
}

func newClient(from *rest.Config, wrap func(http.RoundTripper) http.RoundTripper) (*client, error) {
	config := rest.CopyConfig(from)
	// Turn off client-go's timeout and rate limit, because the callers set their own.
	config.Timeout = 0
	config.QPS = -1
	config.UserAgent = "keysteward"
	config.WarningHandler = rest.NoWarnings{}
	config.ContentType = runtime.ContentTypeProtobuf
	config.AcceptContentTypes = runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON
	if wrap != nil {
		config.Wrap(wrap)
	}
	transport, err := rest.TransportFor(config)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	c := &client{transport: transport}
	c.api, err = kubeclient.NewCore(config, &http.Client{Transport: transport, Timeout: requestTimeout})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	c.watchAPI, err = kubeclient.NewCore(config, &http.Client{Transport: transport})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return c, nil
}

// close closes idle connections.
func (c *client) close() { utilnet.CloseIdleConnectionsFor(c.transport) }

// identity returns a value that identifies the Kubernetes cluster: the UID of the namespace
// kube-system, which exists in every cluster and is never deleted. The read is consistent, and does
// not come from a cache.
func (c *client) identity(ctx context.Context) (string, error) {
	ns, err := c.api.Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
	if err != nil {
		return "", fmt.Errorf("identify Kubernetes cluster: %w", err)
	}
	if ns.UID == "" {
		return "", fmt.Errorf("identify Kubernetes cluster: namespace %s has no UID", metav1.NamespaceSystem)
	}
	return string(ns.UID), nil
}

func (c *client) pod(ctx context.Context, namespace, name string) (*core.Pod, error) {
	return c.api.Pods(namespace).Get(ctx, name, metav1.GetOptions{})
}
