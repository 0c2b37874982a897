package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/node/kubernetes/kubeclient"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	project     = "chaos"
	provider    = "acme"
	clusterName = "here"
	cloudUser   = "dev"
	// cloudTime limits one operation on a logical cloud during faults.
	cloudTime    = 40 * time.Second
	cloudClients = 2
)

// clouds are clients that create, use and terminate logical clouds.
type clouds struct {
	kubeconfig []byte // of a Kubernetes admin
	client     *client.Client

	mu          sync.Mutex
	kubeconfigs int
	identities  map[int64]identity // by generation
	found       []string
}

// identity is the user that a kubeconfig logs in as. It must not change within one generation of a
// cloud.
type identity struct{ cloud, commonName, key string }

// newClouds registers the Kubernetes cluster and creates a project before the first fault.
func newClouds(ctx context.Context, s *testCluster) (*clouds, error) {
	c := &clouds{kubeconfig: s.kubernetes.Kubeconfig, identities: map[int64]identity{}}
	var err error
	c.client, err = s.newClient(0, cloudTime)
	if err != nil {
		return nil, err
	}
	_, err = c.client.ClusterProviders().Create(ctx, wire.ClusterProvider{Metadata: named(provider)})
	if err == nil {
		_, err = c.client.Projects().Create(ctx, wire.Project{Metadata: named(project)})
	}
	if err == nil {
		_, err = c.client.KubernetesClusters(provider).Register(ctx, named(clusterName), c.kubeconfig)
	}
	if err != nil {
		return nil, fmt.Errorf("prepare clouds: %w", err)
	}
	return c, nil
}

func named(name string) wire.ObjectMetadata { return wire.ObjectMetadata{Name: name} }

// build repeatedly creates a cloud with the same name until the context ends. After a failure, the
// next round continues where this one stopped.
func (c *clouds) build(ctx context.Context, i int, r *rand.Rand) {
	name := fmt.Sprintf("cloud-%d", i)
	for ctx.Err() == nil {
		c.createResources(ctx, name)
		if c.act(ctx, name, client.Instantiate) {
			c.use(ctx, name)
			if r.IntN(2) == 0 && c.act(ctx, name, client.RotateKey) {
				c.use(ctx, name)
			}
		}
		if c.act(ctx, name, client.Terminate) && r.IntN(2) == 0 {
			_ = c.client.LogicalClouds(project).Delete(ctx, name) // a failure does no harm
		}
		_ = sleep.For(ctx, time.Duration(r.IntN(1000))*time.Millisecond)
	}
}

// createResources creates a cloud, its cluster reference and its permission, if they are missing.
func (c *clouds) createResources(ctx context.Context, name string) {
	_, _ = c.client.LogicalClouds(project).Create(ctx, wire.LogicalCloud{
		Metadata: named(name),
		Spec:     wire.LogicalCloudSpec{Namespace: name, User: wire.CloudUser{UserName: cloudUser}},
	})
	_, _ = c.client.References(project, name).Create(ctx, wire.ClusterReference{
		Metadata: named(clusterName),
		Spec:     wire.ClusterReferenceSpec{ClusterProvider: provider, Cluster: clusterName},
	})
	_, _ = c.client.Permissions(project, name).Create(ctx, wire.UserPermission{
		Metadata: named("pods"),
		Spec: wire.UserPermissionSpec{
			Namespace: name,
			APIGroups: []string{""},
			Resources: []string{"pods"},
			Verbs:     []string{"get"},
		},
	})
}

// act performs an action and waits until it has completed in all clusters. It reports whether the
// action succeeded.
func (c *clouds) act(ctx context.Context, name string, action client.CloudAction) bool {
	ctx, cancel := context.WithTimeout(ctx, cloudTime)
	defer cancel()
	if _, err := c.client.Act(ctx, project, name, action); err != nil {
		return false
	}
	want := wire.CloudStateInstantiated
	if action == client.Terminate {
		want = wire.CloudStateTerminated
	}
	_, err := c.client.AwaitCloud(ctx, project, name,
		func(s wire.LogicalCloudStatus) bool { return s.State == want },
		func(wire.LogicalCloudStatus) {})
	return err == nil
}

// use fetches a cloud's kubeconfig, logs in with it, and checks the result. It ignores the result
// if the generation changed meanwhile.
func (c *clouds) use(ctx context.Context, name string) {
	ctx, cancel := context.WithTimeout(ctx, cloudTime)
	defer cancel()
	before, err := c.client.CloudStatus(ctx, project, name)
	if err != nil {
		return
	}
	text, err := c.client.AwaitKubeconfig(ctx,
		client.KubeconfigOptions{Project: project, Cloud: name, Reference: clusterName, Hold: time.Second},
		nil)
	if err != nil {
		return
	}
	who, err := whoami(ctx, text)
	after, failure := c.client.CloudStatus(ctx, project, name)
	if failure != nil || after.Generation != before.Generation {
		return
	}
	c.checkKubeconfig(name, before, text, who, err)
}

var errAnonymous = errors.New("authentication failed")

// whoami returns the user that a kubeconfig logs in as, or "" if Kubernetes is unreachable.
func whoami(ctx context.Context, kubeconfig []byte) (string, error) {
	config, err := configOf(kubeconfig)
	if err != nil {
		return "", err
	}
	reviews, err := kubeclient.NewReviews(config)
	if err != nil {
		return "", err
	}
	user, err := reviews.Self(ctx)
	switch {
	case apierrors.IsUnauthorized(err):
		return "", errAnonymous
	case err != nil: // unreachable
		return "", nil //nolint:nilerr // not the kubeconfig's fault
	}
	return user.Username, nil
}

// checkKubeconfig compares a kubeconfig with all earlier ones.
func (c *clouds) checkKubeconfig(
	name string, status wire.LogicalCloudStatus, kubeconfig []byte, who string, err error,
) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kubeconfigs++
	wrong := func(format string, args ...any) {
		c.found = append(c.found,
			fmt.Sprintf("kubeconfig of %s, generation %d: ", name, status.Generation)+fmt.Sprintf(format, args...))
	}
	if err != nil {
		wrong("%v", err)
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		wrong("%v", err)
		return
	}
	pair, err := tls.X509KeyPair(config.CertData, config.KeyData)
	if err != nil {
		wrong("%v", err)
		return
	}
	if got := pair.Leaf.Subject.CommonName; got != status.CommonName {
		wrong("its common name is %s, but the status has %s", got, status.CommonName)
	}
	if who != "" && who != status.CommonName {
		wrong("it authenticates as %s instead of %s", who, status.CommonName)
	}
	is := identity{name, status.CommonName, string(config.KeyData)}
	if was, known := c.identities[status.Generation]; known && was != is {
		wrong("it had another key before, or belonged to %s", was.cloud)
	}
	for generation, other := range c.identities {
		if generation != status.Generation && (other.key == is.key || other.commonName == is.commonName) {
			wrong("it has the key or name of generation %d", generation)
		}
	}
	c.identities[status.Generation] = is
}

// violations returns wrong kubeconfigs, and users with permissions whose cloud no longer exists.
func (c *clouds) violations(ctx context.Context, r *referee) []string {
	var left []string
	err := await.For(ctx, settleTime, errUnsettled, func() bool {
		left = c.orphanedUsers(ctx)
		return len(left) == 0
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	found := slices.Clone(c.found)
	if err != nil {
		found = append(found, r.blameDelay(left...)...)
	}
	return found
}

// orphanedUsers returns users that still have permissions without a cloud.
func (c *clouds) orphanedUsers(ctx context.Context) (found []string) {
	users, err := usersOf(ctx, c.kubeconfig)
	if err != nil {
		return []string{err.Error()}
	}
	isLive := map[string]bool{}
	all, err := c.client.LogicalClouds(project).List(ctx)
	if err != nil {
		return []string{err.Error()}
	}
	for _, cloud := range all {
		status, err := c.client.CloudStatus(ctx, project, cloud.Metadata.Name)
		if err != nil {
			return []string{err.Error()}
		}
		switch status.State {
		case wire.CloudStateInstantiating, wire.CloudStateInstantiated:
			isLive[status.CommonName] = true
		case wire.CloudStateTerminating:
			return []string{status.Cloud + " is still being terminated"}
		default:
		}
	}
	for _, user := range users {
		if !isLive[user] {
			found = append(found, user+" has permissions in Kubernetes but no cloud")
		}
	}
	return found
}

func (c *clouds) close() { c.client.Close() }
