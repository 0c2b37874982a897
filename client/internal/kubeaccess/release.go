// Package kubeaccess lets commands reach a cluster that runs in Kubernetes, with nothing but a
// kubeconfig. It reads the administrator's certificate from the chart's Secret, and connects to the
// members through the Kubernetes API.
//
// TLS runs from the command to the member, so the Kubernetes API only carries encrypted bytes. The
// members keep their own host names, so a client follows redirects to the leader as it does
// elsewhere.
package kubeaccess

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"path/filepath"
	"strings"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/contexts"
	"github.com/keysteward/keysteward/client/internal/kubefile"
)

// apiPort is the port of the API in the chart's pods.
const apiPort = "8200"

// Release is an installation of Keysteward's chart.
type Release struct {
	location contexts.Kubernetes
	config   *rest.Config
	api      *rest.RESTClient
}

// Open reads the kubeconfig. It sends no request.
func Open(location contexts.Kubernetes) (*Release, error) {
	flat, err := kubefile.FlattenAll(filepath.SplitList(location.Kubeconfig), location.Context)
	if err != nil {
		return nil, err
	}
	defer clear(flat)
	config, err := kubefile.ClientConfig(flat)
	if err != nil {
		return nil, fmt.Errorf("use the kubeconfig %s: %w", location.Kubeconfig, err)
	}
	api, err := rest.UnversionedRESTClientFor(config)
	if err != nil {
		return nil, fmt.Errorf("use the kubeconfig %s: %w", location.Kubeconfig, err)
	}
	return &Release{location: location, config: config, api: api}, nil
}

// get reads a Kubernetes object from the release's namespace. If the object does not exist, the
// text in advice is appended to the error.
func (r *Release) get(ctx context.Context, group, resource, name string, into any, advice string) error {
	result := r.api.Get().AbsPath(group).Namespace(r.location.Namespace).Resource(resource).Name(name).Do(ctx)
	where := fmt.Sprintf("read %s/%s in namespace %s of Kubernetes context %s",
		resource, name, r.location.Namespace, r.location.Context)
	err := result.Error()
	if apierrors.IsNotFound(err) {
		return fmt.Errorf("%s: it does not exist: %s", where, advice)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", where, err)
	}
	if body, _ := result.Raw(); json.Unmarshal(body, into) != nil {
		return fmt.Errorf("%s: the answer is not from a Kubernetes API server", where)
	}
	return nil
}

// Servers returns the URLs of the members that bootstrapped the cluster. These members exist as
// long as the Helm release does.
func (r *Release) Servers(ctx context.Context) (servers []string, err error) {
	var set apps.StatefulSet
	err = r.get(ctx, "/apis/apps/v1", "statefulsets", r.location.Release, &set,
		"give the StatefulSet's name as --release and its namespace as --namespace")
	if err != nil {
		return nil, err
	}
	for _, container := range set.Spec.Template.Spec.Containers {
		for _, arg := range container.Args {
			if peers, found := strings.CutPrefix(arg, "--peers="); found {
				return serversOf(peers), nil
			}
		}
	}
	return nil, fmt.Errorf(
		"the StatefulSet %s/%s has no --peers, so it is not from Keysteward's chart: check --release",
		r.location.Namespace, r.location.Release)
}

// serversOf converts NAME=HOST:PORT,… to URLs of the API.
func serversOf(peers string) (servers []string) {
	for peer := range strings.SplitSeq(peers, ",") {
		_, address, _ := strings.Cut(peer, "=")
		host, _, _ := net.SplitHostPort(address)
		servers = append(servers, "https://"+net.JoinHostPort(host, apiPort))
	}
	return servers
}

// Configure makes a client connect through Kubernetes. It adds the CA and the administrator's
// certificate from the Secret, unless the client has its own.
func (r *Release) Configure(ctx context.Context, c *client.Config) error {
	c.Dial = r.dial
	anonymous := c.Token == "" && c.TokenFile == "" && c.CertFile == ""
	if !anonymous && c.CAFile != "" {
		return nil
	}
	var secret core.Secret
	err := r.get(ctx, "/api/v1", "secrets", r.location.Release+"-admin", &secret,
		"wait for the chart's Job, or give --ca-file together with a token or a client certificate")
	if err != nil {
		return err
	}
	if c.CAFile == "" {
		c.CA = secret.Data["ca.crt"]
	}
	if anonymous {
		c.Certificate = secret.Data[core.TLSCertKey]
		c.Key = secret.Data[core.TLSPrivateKeyKey]
	}
	return nil
}
