package clouds

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"

	certificates "k8s.io/api/certificates/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/keysteward/keysteward/node/clouds/certificate"
	"github.com/keysteward/keysteward/node/clouds/monitor"
	"github.com/keysteward/keysteward/node/kubernetes/apierror"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
	"github.com/keysteward/keysteward/node/redial"
)

const (
	dialTimeout    = 5 * time.Second
	requestTimeout = 15 * time.Second
	// resyncEvery is how often waiting tasks check the cache, in case they have missed an event.
	resyncEvery = time.Minute
	// maxRetrySteps limits how often a backoff is doubled. It is more than enough to get from
	// RetryMin to RetryMax.
	maxRetrySteps = 30
)

// clusterConnection is a client for one registered kubeconfig.
type clusterConnection struct {
	requests *kubeclient.SigningRequests
	core     *kubeclient.Core
	rbac     *kubeclient.RBAC
	metadata metadata.Interface
	// monitor reads CSRs through EMCO's in-cluster agent. It is nil if CSRs are watched directly.
	monitor *monitor.Client

	// csrWatches has no timeout, because it is used for watches.
	csrWatches *kubeclient.SigningRequests
	selector   string
	csrs       *csrCache
	transport  http.RoundTripper
	lifetime   context.Context
	cluster    kubeconfig.Cluster
	catalogs   catalogCache
	// dial is [Config.Dial].
	dial func(ctx context.Context, network, address string) (net.Conn, error)

	// userEndpoint is the address in users' kubeconfigs, if that is not the registered one.
	userEndpoint string
	logins       loginResults
}

// connect creates the clients for a kubeconfig, without sending a request. The kubeconfig contains
// secrets, so the caller must clear it when connect returns.
func connect(canonical []byte, clusterID string, cfg *Config) (*clusterConnection, error) {
	cluster, err := kubeconfig.Parse(canonical)
	if err != nil {
		return nil, reasonErrorf(CodeKubeconfig, "%v", err)
	}
	config, err := cluster.Config()
	if err != nil {
		return nil, reasonErrorf(CodeKubeconfig, "%v", err)
	}
	c := &clusterConnection{cluster: cluster, csrs: newCSRCache(), selector: ownerSelector(clusterID), dial: cfg.Dial}
	c.setClientOptions(config)
	if cfg.wrapTransport != nil {
		config.Wrap(cfg.wrapTransport)
	}
	c.transport, err = rest.TransportFor(config)
	if err == nil {
		err = c.createClients(config)
	}
	if err != nil {
		return nil, reasonErrorf(CodeKubeconfig, "%v", err)
	}
	return c, nil
}

// ownerSelector returns the label selector for the objects that this Keysteward cluster created.
func ownerSelector(clusterID string) string {
	return certificate.LabelManagedBy + "=" + certificate.ManagedBy + "," + certificate.LabelClusterID + "=" + clusterID
}

// setClientOptions sets the options that a kubeconfig does not contain. It turns off client-go's
// rate limit, because the callers limit their concurrent requests themselves.
func (c *clusterConnection) setClientOptions(config *rest.Config) {
	config.QPS = -1
	config.UserAgent = certificate.FieldManager
	config.WarningHandler = rest.NoWarnings{}
	config.Dial = redial.New(net.Dialer{Timeout: dialTimeout, KeepAlive: dialTimeout}).DialContext
	if c.dial != nil {
		config.Dial = c.dial
	}
	config.ContentType = runtime.ContentTypeProtobuf
	config.AcceptContentTypes = runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON
}

func (c *clusterConnection) createClients(config *rest.Config) error {
	timedClient := &http.Client{Transport: c.transport, Timeout: requestTimeout}
	var err error
	c.requests, err = kubeclient.NewSigningRequests(config, timedClient)
	if err != nil {
		return err
	}
	c.csrWatches, err = kubeclient.NewSigningRequests(config, &http.Client{Transport: c.transport})
	if err != nil {
		return err
	}
	c.core, err = kubeclient.NewCore(config, timedClient)
	if err != nil {
		return err
	}
	c.rbac, err = kubeclient.NewRBAC(config, timedClient)
	if err != nil {
		return err
	}
	c.metadata, err = metadata.NewForConfigAndClient(metadata.ConfigFor(config), timedClient)
	return err
}

// close closes idle connections.
func (c *clusterConnection) close() { utilnet.CloseIdleConnectionsFor(c.transport) }

// watch keeps the cache of our CSRs up to date until ctx ends. It calls report with the error of
// each failed attempt to list or watch, and with nil when a watch has been established.
func (c *clusterConnection) watch(ctx context.Context, retryMin, retryMax time.Duration, report func(error)) {
	reportUnlessEnded := func(err error) {
		if ctx.Err() == nil {
			report(err)
		}
	}
	if c.monitor != nil {
		c.pollMonitor(ctx, reportUnlessEnded)
		return
	}
	lister := &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			o.LabelSelector = c.selector
			list, err := c.requests.List(ctx, o)
			if err != nil {
				reportUnlessEnded(err)
				return nil, fmt.Errorf("list CSRs: %w", err)
			}
			return list, nil
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			o.LabelSelector = c.selector
			w, err := c.csrWatches.Watch(ctx, o)
			if !apierror.NoStreamingList(o, err) {
				reportUnlessEnded(err)
			}
			return w, err
		},
	}
	quiet := klog.Logger{} // The zero Logger discards everything.
	cache.NewReflectorWithOptions(lister, &certificates.CertificateSigningRequest{}, c.csrs, cache.ReflectorOptions{
		Logger: &quiet, Name: "requests", ResyncPeriod: resyncEvery,
		Backoff: &wait.Backoff{Duration: retryMin, Cap: retryMax, Factor: 2, Jitter: 0.5, Steps: maxRetrySteps},
	}).RunWithContext(klog.NewContext(ctx, quiet))
}
