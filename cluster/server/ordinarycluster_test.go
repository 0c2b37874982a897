//go:build !race

package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/logqueue"
	"github.com/keysteward/keysteward/node/test/rafttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

const (
	ordinaryMembers = 3
	// ordinaryHeartbeat is longer than the default, because fewer heartbeats make the test faster.
	ordinaryHeartbeat = 5 * time.Second
)

// ordinaryCluster is three servers in virtual time, each assembled from flags as in the command.
// They have three beacon nodes, two execution clients and Kubernetes.
type ordinaryCluster struct {
	t          *testing.T
	chain      *ordinaryChain
	kubernetes *kubetest.Simulated
	record     *requestRecord
	outside    outsideAddresses
	members    []ordinaryMember
	admin      *client.Client
}

type ordinaryMember struct{ name, raft, api, signer string }

// outsideAddresses are the addresses in the flags. The members reach the stand-ins in memory.
type outsideAddresses struct {
	beaconNodes [3]string
	kubernetes  string
}

// newOutsideAddresses must be called in real time. A real connection to one of the addresses fails
// the test, so that a component with its own dialer cannot stay out of the record.
func newOutsideAddresses(t *testing.T) outsideAddresses {
	t.Helper()
	guarded := func() string {
		server := httptest.NewUnstartedServer(http.NotFoundHandler())
		server.Config.ConnState = func(conn net.Conn, _ http.ConnState) {
			t.Errorf("a component has connected to %s without the type sockets", conn.LocalAddr())
			_ = conn.Close()
		}
		server.Start()
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	return outsideAddresses{[3]string{guarded(), guarded(), guarded()}, guarded()}
}

func dialInMemory(ctx context.Context, _, address string) (net.Conn, error) {
	return rafttest.Dial(ctx, address)
}

// start starts all members with these further flags. The function stop waits for their shutdown.
func (c *ordinaryCluster) start(more []string) (stop func()) {
	t := c.t
	token, hash := access.NewToken()
	tokens, err := access.TokenFile("admin", access.RoleAdmin, hash)
	require.NoError(t, err)
	var peers []string
	for i := range ordinaryMembers {
		m := ordinaryMember{fmt.Sprint("ks-", i), rafttest.Address(), rafttest.Address(), rafttest.Address()}
		c.members = append(c.members, m)
		peers = append(peers, m.name+"="+m.raft)
		c.kubernetes.Add(&core.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "keysteward", Name: m.name}})
	}
	c.kubernetes.Add(&apps.StatefulSet{
		ObjectMeta: metav1.ObjectMeta{Namespace: "keysteward", Name: "ks"},
		Spec:       apps.StatefulSetSpec{Replicas: new(int32(ordinaryMembers))},
	})
	common := append([]string{
		"--peers", strings.Join(peers, ","), "--network", "hoodi",
		"--seal", "file:" + texttest.File(t, strings.Repeat("ab", 32)),
		"--token-hashes", texttest.File(t, string(tokens)),
		"--kubernetes", texttest.File(t, string(c.kubeconfig())), "--witness", "kubernetes",
		"--pods", "validators/*:pool=main", "--statefulset", "keysteward/ks",
		"--min-free-disk", "0",
		"--heartbeat-timeout", ordinaryHeartbeat.String(),
	}, more...)
	var running sync.WaitGroup
	var cancels []context.CancelFunc
	for i := range c.members {
		o := c.optionsOf(i, common)
		queue := logqueue.New(t.Output(), logqueue.Text(slog.LevelWarn))
		ctx, cancel := context.WithCancel(t.Context())
		cancels = append(cancels, cancel)
		running.Go(func() { assert.NoError(t, serve(ctx, o, queue)) })
	}
	c.admin = c.newClient(token)
	return func() {
		// The followers stop first, and the leader after it has stepped down. If all stop at once,
		// a node can be elected while it closes, and Raft may never answer its first log entry.
		for _, cancel := range slices.Backward(cancels) {
			cancel()
			<-time.After(3 * ordinaryHeartbeat)
		}
		running.Wait()
	}
}

func (c *ordinaryCluster) kubeconfig() []byte {
	return c.kubernetes.Kubeconfig("https://" + c.outside.kubernetes)
}

func (c *ordinaryCluster) newClient(token string) *client.Client {
	config := client.Config{Token: client.Token(token), Dial: dialInMemory}
	for _, m := range c.members {
		config.Servers = append(config.Servers, "http://"+m.api)
	}
	made, err := client.New(config)
	require.NoError(c.t, err)
	c.t.Cleanup(made.Close)
	return made
}

// optionsOf parses the flags of a member. Each member reaches the services through handlers of its
// own, which tell the record who asks.
func (c *ordinaryCluster) optionsOf(member int, common []string) *options {
	t := c.t
	m := c.members[member]
	flags := append([]string{
		"--name", m.name, "--pod", "keysteward/" + m.name, "--data-dir", t.TempDir(),
		"--raft-addr", m.raft, "--api-addr", m.api, "--signer-addr", m.signer,
	}, common...)
	kubernetes := c.record.watching(member, "Kubernetes", describeKubernetes, c.kubernetes)
	routes := map[string]string{c.outside.kubernetes: serveInMemory(t, kubernetes, c.kubernetes.TLS())}
	for i, address := range c.outside.beaconNodes {
		node := c.record.watching(member, fmt.Sprint("Beacon node ", i+1), c.record.describeBeacon, c.chain.nodes[i])
		routes[address] = serveInMemory(t, node, nil)
		flags = append(flags, "--beacon-api", "http://"+address)
	}
	front, err := url.Parse(c.chain.execution.Front.URL)
	require.NoError(t, err)
	for _, name := range []string{"Execution client 1", "Execution client 2"} {
		execution := c.record.watching(member, name, describeExecution, httputil.NewSingleHostReverseProxy(front))
		flags = append(flags, "--execution-rpc", chaintest.ServeInProcess(t, execution))
	}

	o := &options{version: "test"}
	o.sockets.listenInMemory = func(address string) net.Listener { return rafttest.Listen(t, address) }
	o.sockets.dialInMemory = func(ctx context.Context, _, address string) (net.Conn, error) {
		return rafttest.Dial(ctx, cmp.Or(routes[address], address))
	}
	set := pflag.NewFlagSet("server", pflag.ContinueOnError)
	o.bind(set)
	require.NoError(t, set.Parse(flags))
	require.NoError(t, o.check())
	// The quarantine of the imported keys would make the test two epochs longer.
	o.quarantine.quarantineAfterProof = 0
	return o
}

// serveInMemory returns the address of a new server, which has no TLS if secure is nil.
func serveInMemory(t *testing.T, handler http.Handler, secure *tls.Config) string {
	t.Helper()
	address := rafttest.Address()
	listener := rafttest.Listen(t, address)
	if secure != nil {
		listener = tls.NewListener(listener, secure)
	}
	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Hour}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return address
}
