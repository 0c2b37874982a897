package client_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/clienttest"
)

// A pod requests two validator keys, and releases them when its validator has stopped.
func ExampleClient_AllocateKeys() {
	servers, stop := startExampleCluster()
	defer stop()

	// A real cluster has https URLs, and usually needs CAFile and TokenFile.
	c, err := client.New(client.Config{Servers: servers, Token: clienttest.Token})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close()

	// The call waits for the deposits of new keys. Repeating it returns the same keys.
	ctx := context.Background()
	pod := client.AllocateOptions{Namespace: "default", Pod: "validator-0", PodUID: "uid-0", Keys: 2}
	set, err := c.AllocateKeys(ctx, pod, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer set.Zero()
	for _, key := range set.Keys {
		fmt.Println("allocated", key.Path) // key.Secret is the decrypted secret key
	}

	err = c.Release(ctx, client.ReleaseOptions{
		Namespace: pod.Namespace, Pod: pod.Pod, PodUID: pod.PodUID, Fence: set.Allocation.Fence,
	})
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("released")

	// Output:
	// allocated m/12381/3600/0/0/0
	// allocated m/12381/3600/1/0/0
	// released
}

// startExampleCluster starts a fake cluster of three nodes on loopback. A test would call
// clienttest.Start(t, 3) instead.
func startExampleCluster() (servers []string, stop func()) {
	tb := &exampleTB{}
	return clienttest.Start(tb, 3).URLs(), tb.stop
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
