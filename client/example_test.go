package client_test

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/clienttest"
)

// The client finds the leader, also after it has changed.
func ExampleNew() {
	cluster, stop := startExampleCluster()
	defer stop()
	servers := cluster.URLs()
	tokenFile := cluster.TokenFile()
	caFile := cluster.CAFile()

	c, err := client.New(client.Config{Servers: servers, TokenFile: tokenFile, CAFile: caFile})
	check(err)
	defer c.Close()

	ctx := context.Background()
	set, err := c.AllocateKeys(ctx,
		client.AllocateOptions{Namespace: "default", Pod: "validator-0", PodUID: "uid-0", Keys: 2}, nil)
	check(err)
	defer set.Zero()

	cluster.Kill(0)
	cluster.Lead(2)

	list, err := c.Assignments(ctx, wire.ConsistencyLinearizable)
	check(err)
	for _, a := range list.Assignments {
		fmt.Println(a.Pod, "has", len(a.Keys), "keys")
	}
	// Output: validator-0 has 2 keys
}

// A pod requests two validator keys, and releases them when its validator has stopped.
func ExampleClient_AllocateKeys() {
	c, stop := connectToExampleCluster()
	defer stop()
	ctx := context.Background()

	// The call waits for the deposits of new keys. Repeating it returns the same keys.
	pod := client.AllocateOptions{Namespace: "default", Pod: "go-0", PodUID: "uid-go-0", Keys: 2}
	set, err := c.AllocateKeys(ctx, pod, func(p client.Progress) {
		if p.Pending != nil {
			fmt.Fprintln(os.Stderr, "waiting:", p.Pending.Reason.Detail)
		} else {
			fmt.Fprintln(os.Stderr, "retrying:", p.Trouble)
		}
	})
	check(err)
	defer set.Zero()
	for _, key := range set.Keys {
		fmt.Println("allocated", key.Path) // key.Secret is the decrypted secret key
	}

	err = c.Release(ctx, client.ReleaseOptions{
		Namespace: pod.Namespace, Pod: pod.Pod, PodUID: pod.PodUID, Fence: set.Allocation.Fence,
	})
	check(err)
	fmt.Println("released")

	// Output:
	// allocated m/12381/3600/0/0/0
	// allocated m/12381/3600/1/0/0
	// released
}

// An operator registers a Kubernetes cluster, creates a logical cloud in it, and gets the
// kubeconfig of its user.
func ExampleClient_AwaitKubeconfig() {
	c, stop := connectToExampleCluster()
	defer stop()
	ctx := context.Background()
	named := func(name string) wire.ObjectMetadata { return wire.ObjectMetadata{Name: name} }

	_, err := c.ClusterProviders().Create(ctx, wire.ClusterProvider{Metadata: named("acme")})
	check(err)
	_, err = c.KubernetesClusters("acme").Register(ctx, named("eu"), []byte(adminKubeconfig))
	check(err)

	_, err = c.Projects().Create(ctx, wire.Project{Metadata: named("shop")})
	check(err)
	cloud := wire.LogicalCloudSpec{Namespace: "web", User: wire.CloudUser{UserName: "alice"}}
	_, err = c.LogicalClouds("shop").Create(ctx, wire.LogicalCloud{Metadata: named("web"), Spec: cloud})
	check(err)
	reference := wire.ClusterReferenceSpec{ClusterProvider: "acme", Cluster: "eu"}
	_, err = c.References("shop", "web").Create(ctx, wire.ClusterReference{Metadata: named("eu"), Spec: reference})
	check(err)
	listPods := wire.UserPermissionSpec{
		Namespace: "web",
		APIGroups: []string{""},
		Resources: []string{"pods"},
		Verbs:     []string{"list"},
	}
	_, err = c.Permissions("shop", "web").Create(ctx, wire.UserPermission{Metadata: named("pods"), Spec: listPods})
	check(err)

	_, err = c.Act(ctx, "shop", "web", client.Instantiate)
	check(err)
	kubeconfig, err := c.AwaitKubeconfig(ctx, client.KubeconfigOptions{Project: "shop", Cloud: "web"}, nil)
	check(err)

	parsed, err := clientcmd.Load(kubeconfig)
	check(err)
	fmt.Println(parsed.CurrentContext)
	// Output: alice@eu
}

// A controller reads the assignments again after each change, and is idle otherwise.
func ExampleClient_Follow() {
	c, stop := connectToExampleCluster()
	defer stop()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	reconcile := func(list wire.Assignments) {
		fmt.Println(len(list.Assignments), "pods have keys")
		cancel()
	}

	due := make(chan struct{}, 1)
	wake := func() {
		select {
		case due <- struct{}{}:
		default:
		}
	}
	ended := make(chan error, 1)
	go func() {
		ended <- c.Follow(ctx, func(e wire.Event) {
			if !e.Unchanged {
				wake()
			}
		})
	}()
	for {
		select {
		case err := <-ended:
			fmt.Fprintln(os.Stderr, err)
			return
		case <-due:
		}
		list, err := c.Assignments(ctx, wire.ConsistencyLinearizable)
		if err != nil {
			time.AfterFunc(time.Second, wake)
			continue
		}
		reconcile(list)
	}
	// Output: 0 pods have keys
}

func ExampleIsType() {
	c, stop := connectToExampleCluster()
	defer stop()
	ctx := context.Background()

	_, err := c.Allocation(ctx, "default", "nobody")
	if client.IsType(err, client.TypeNotFound) {
		fmt.Println("this pod has no keys")
	}
	// Output: this pod has no keys
}

func TestManualQuotesTheExamples(t *testing.T) {
	t.Parallel()
	unindented := func(path string) string {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		return strings.ReplaceAll(string(text), "\t", "")
	}
	manual := unindented("../docs/reference/http-api.md") + unindented("../docs/reference/go-client.md")
	quotes := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(manual, -1)
	require.NotEmpty(t, quotes)
	for _, quote := range quotes {
		require.Contains(t, unindented("example_test.go"), quote[1])
	}
}

const adminKubeconfig = `
current-context: eu
contexts: [{name: eu, context: {cluster: eu, user: admin}}]
clusters: [{name: eu, cluster: {server: "https://eu.example:6443"}}]
users: [{name: admin, user: {token: made-up}}]
`

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// startExampleCluster starts a fake cluster of three nodes on loopback. A test would call
// clienttest.StartTLS(t, 3) instead.
func startExampleCluster() (cluster *clienttest.Cluster, stop func()) {
	tb := &exampleTB{}
	return clienttest.StartTLS(tb, 3), tb.stop
}

func connectToExampleCluster() (c *client.Client, stop func()) {
	cluster, stopCluster := startExampleCluster()
	c, err := client.New(client.Config{
		Servers:   cluster.URLs(),
		TokenFile: cluster.TokenFile(),
		CAFile:    cluster.CAFile(),
	})
	check(err)
	return c, func() {
		c.Close()
		stopCluster()
	}
}

// exampleTB has the methods of [testing.TB] that clienttest calls, because an example gets no
// testing.T. Other methods panic.
type exampleTB struct {
	testing.TB

	mu       sync.Mutex // the servers' goroutines call Cleanup too
	cleanups []func()
}

func (*exampleTB) Helper() {}

func (*exampleTB) Context() context.Context { return context.Background() }

func (*exampleTB) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func (e *exampleTB) TempDir() string {
	dir, err := os.MkdirTemp("", "keysteward-example")
	if err != nil {
		panic(err)
	}
	e.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (e *exampleTB) Cleanup(f func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.cleanups = append(e.cleanups, f)
}

func (e *exampleTB) stop() {
	e.mu.Lock()
	cleanups := slices.Clone(e.cleanups)
	e.mu.Unlock()
	for _, f := range slices.Backward(cleanups) {
		f()
	}
}
