//go:build integration

package scenarios

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/pki"
)

// portTest is a cluster with TLS on both ports whose leader receives invalid traffic.
type portTest struct {
	*launcher

	t      *testing.T
	leader int
	term   int64
	pods   int
}

func newPortTest(t *testing.T) *portTest {
	t.Helper()
	d := &portTest{launcher: newLauncher(t, 3, withTLS), t: t}
	require.NoError(t, d.StartNodes(t.Context()))
	require.NoError(t, d.InitSeed(t.Context()))
	require.Eventually(t, func() bool {
		d.leader, d.term = d.currentLeader()
		return d.leader >= 0
	}, patience, 20*time.Millisecond)
	d.requireServes()
	return d
}

// currentLeader returns the index of a node that reports itself as leader, and its term; -1 if
// there is none. It does not ask the nodes in but.
func (l *launcher) currentLeader(but ...int) (index int, term int64) {
	for i := range l.Count() {
		if slices.Contains(but, i) {
			continue
		}
		var c wire.Cluster
		answer, _ := l.read(i, "/v1/cluster")
		if json.Unmarshal(answer, &c) == nil && strings.HasPrefix(c.Leader, nodeName(i)+"-") {
			return i, c.Term
		}
	}
	return -1, 0
}

// awaitLeader waits until [launcher.currentLeader] finds one.
func (l *launcher) awaitLeader(t *testing.T, but ...int) (index int) {
	t.Helper()
	require.Eventually(t, func() bool { index, _ = l.currentLeader(but...); return index >= 0 },
		patience, pollTime, "no leader")
	return index
}

// read sends a GET request to a node as a viewer. The answer can be an error.
func (l *launcher) read(i int, path string) (answer []byte, header http.Header) {
	token, _ := os.ReadFile(l.ViewerToken())
	request, err := http.NewRequest(http.MethodGet, l.API(i)+path, nil)
	if err != nil {
		return nil, nil
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	client := &http.Client{Timeout: 10 * time.Second, Transport: unverified}
	response, err := client.Do(request)
	if err != nil {
		return nil, nil
	}
	defer response.Body.Close()
	answer, _ = io.ReadAll(response.Body)
	return answer, response.Header
}

func (d *portTest) requireServes() {
	d.t.Helper()
	d.pods++
	pod := "pod-" + strconv.Itoa(d.pods)
	out, err := d.keysteward(d.t, "allocate", "--pod", pod, "--keys", "1",
		"--out", d.Path("pods", pod), "--layout", "teku")
	require.NoError(d.t, err, out)
}

func (d *portTest) applied() int64 {
	d.t.Helper()
	_, header := d.read(d.leader, "/v1/cluster")
	index, err := strconv.ParseInt(header.Get("X-Keysteward-Applied-Index"), 10, 64)
	require.NoError(d.t, err)
	return index
}

// requireLeaderUnaffected calls do, and requires that the leader still leads in the same term,
// allocates keys, and that its memory and log have grown little.
func (d *portTest) requireLeaderUnaffected(name string, do func()) {
	d.t.Helper()
	before := residentMemory(d.t, d.PID(d.leader))
	size := len(readText(d.t, d.LogFile(d.leader)))
	do()
	d.requireServes()
	leader, term := d.currentLeader()
	require.Equal(d.t, d.leader, leader, name)
	require.Equal(d.t, d.term, term, name)
	grown := residentMemory(d.t, d.PID(d.leader)) - before
	logged := len(readText(d.t, d.LogFile(d.leader))) - size
	d.t.Logf("%s: memory grew by %d KiB, the log by %d bytes", name, grown, logged)
	require.Less(d.t, grown, 256<<10, name)
	require.Less(d.t, logged, 200<<10, name)
}

func (d *portTest) api() string  { return address(d.APIPort(d.leader)) }
func (d *portTest) raft() string { return d.RaftAddress(d.leader) }

// TestInvalidTrafficOnPorts sends unauthenticated, incomplete and invalid requests to the leader of
// a cluster with TLS, and opens idle connections.
func TestInvalidTrafficOnPorts(t *testing.T) {
	t.Parallel()
	d := newPortTest(t)
	d.requireLeaderUnaffected("requests without tokens and with wrong ones", d.sendUnauthenticatedRequests)
	d.requireLeaderUnaffected("incomplete requests", d.sendIncompleteRequests)
	d.requireLeaderUnaffected("invalid messages", d.sendInvalidMessages)
	d.requireLeaderUnaffected("10,000 idle connections on the members' port", d.openIdleRaftConnections)
	d.expireCertificates()
	d.useFutureCertificates()
	d.requireNothingSecret()
}

// sendUnauthenticatedRequests requires that rejected requests cause almost no log entries.
func (d *portTest) sendUnauthenticatedRequests() {
	d.t.Helper()
	const (
		each    = 250
		callers = 16
	)
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, MaxIdleConnsPerHost: callers}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport, Timeout: patience}
	before := d.applied()
	began := time.Now()
	var running sync.WaitGroup
	var unexpected atomic.Value
	for c := range callers {
		running.Go(func() {
			for i := range each {
				method := []string{http.MethodGet, http.MethodPost, http.MethodPut}[i%3]
				path := []string{
					"/v1/keys", "/v1/allocations?wait=30s", "/v1/seed",
				}[i%3]
				r, err := http.NewRequestWithContext(d.t.Context(), method, "https://"+d.api()+path,
					strings.NewReader(`{"keys":1}`))
				if err != nil {
					unexpected.Store(err.Error())
					return
				}
				if c%2 == 0 {
					r.Header.Set("Authorization", fmt.Sprintf("Bearer kst_%064d", c*each+i))
				}
				w, err := client.Do(r)
				if err != nil {
					unexpected.Store(err.Error())
					return
				}
				_, _ = io.Copy(io.Discard, w.Body)
				_ = w.Body.Close()
				if w.StatusCode != http.StatusUnauthorized && w.StatusCode != http.StatusTooManyRequests {
					unexpected.Store(w.Status)
				}
			}
		})
	}
	running.Wait()
	require.Nil(d.t, unexpected.Load())
	grown := d.applied() - before
	d.t.Logf("%d refused requests in %v: %d log entries", each*callers, time.Since(began), grown)
	require.Less(d.t, grown, int64(50), "rejected requests cause commits")
}

// sendIncompleteRequests leaves connections open whose requests never end.
func (d *portTest) sendIncompleteRequests() {
	d.t.Helper()
	for i := range 300 {
		c := d.dial(d.api(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"http/1.1"}})
		head := "POST /v1/allocations HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n"
		if i%2 == 0 {
			head += "Content-Length: 1000000\r\nAuthorization: Bearer wrong\r\n\r\n{"
		}
		_, err := io.WriteString(c, head)
		require.NoError(d.t, err)
	}
}

// dial opens a connection, with TLS unless config is nil. It is closed at the end of the test.
func (d *portTest) dial(address string, config *tls.Config) net.Conn {
	d.t.Helper()
	c, err := new(net.Dialer).DialContext(d.t.Context(), "tcp", address)
	require.NoError(d.t, err)
	d.t.Cleanup(func() { _ = c.Close() })
	if config == nil {
		return c
	}
	secured := tls.Client(c, config)
	require.NoError(d.t, secured.HandshakeContext(d.t.Context()))
	return secured
}

// invalidMessages returns messages that nodes must reject, by name.
func invalidMessages() map[string]string {
	random := make([]byte, 64<<10)
	_, _ = rand.Read(random)
	request := "POST /v1/allocations HTTP/1.1\r\n" +
		"Host: x\r\nAuthorization: Bearer wrong\r\nContent-Type: application/json\r\n"
	return map[string]string{
		"random bytes":        string(random),
		"zeros":               strings.Repeat("\x00", 64<<10),
		"a TLS record":        "\x16\x03\x01\xff\xff" + string(random),
		"a TLS alert":         "\x15\x03\x03\x00\x02\x02\x28",
		"HTTP/2 and nonsense": "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + string(random[:4096]),
		"HTTP/2 huge frame":   "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\xff\xff\xff\x00\x00\x00\x00\x00\x01",
		"huge headers":        request + "X-A: " + strings.Repeat("a", 1<<20) + "\r\n\r\n",
		"many headers":        request + strings.Repeat("X-A: a\r\n", 50_000) + "\r\n",
		"huge path":           "GET /" + strings.Repeat("a", 1<<20) + " HTTP/1.1\r\nHost: x\r\n\r\n",
		"chunks without an end": request + "Transfer-Encoding: chunked\r\n\r\n" +
			strings.Repeat("ffff\r\n"+strings.Repeat("x", 0xffff)+"\r\n",
				64),
		"a huge chunk": request + "Transfer-Encoding: chunked\r\n\r\nffffffffffffffff\r\n",
		"two lengths":  request + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab",
		"length and chunks": request +
			"Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\nGET /v1/seed HTTP/1.1\r\n\r\n",
		"negative length":    request + "Content-Length: -1\r\n\r\n",
		"oversized body":     request + "Content-Length: 4194304\r\n\r\n" + strings.Repeat("x", 4<<20),
		"a thousand at once": strings.Repeat("GET /v1/seed HTTP/1.1\r\nHost: x\r\n\r\n", 1000),
		"a Raft handshake":   "R\xff" + strings.Repeat("n", 300) + string(random[:4096]),
		"a peer handshake":   "P" + request + "\r\n",
		"no version":         "GET /\r\n\r\n",
	}
}

// sendInvalidMessages sends invalidMessages to both ports, without TLS, with TLS, and with a
// member's certificate.
func (d *portTest) sendInvalidMessages() {
	d.t.Helper()
	node := filepath.Join(d.Path(), "tls", "nodes", nodeName((d.leader+1)%3))
	member, err := tls.LoadX509KeyPair(filepath.Join(node, "raft.crt"), filepath.Join(node, "raft.key"))
	require.NoError(d.t, err)
	within := func(protocols ...string) *tls.Config {
		return &tls.Config{InsecureSkipVerify: true, NextProtos: protocols, Certificates: []tls.Certificate{member}}
	}
	var running sync.WaitGroup
	for name, text := range invalidMessages() {
		for where, c := range map[string]net.Conn{
			"API":         d.dial(d.api(), nil),
			"Raft":        d.dial(d.raft(), nil),
			"API, HTTP/1": d.dial(d.api(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"http/1.1"}}),
			"API, HTTP/2": d.dial(d.api(), &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}),
			"peers":       d.dial(d.raft(), within("keysteward-peer/1")),
			"members":     d.dial(d.raft(), within("keysteward-raft/1")),
		} {
			running.Go(func() {
				answer, finished := exchange(c, text)
				// net/http's answer to other HTTP versions
				answer = strings.TrimPrefix(answer, "HTTP/1.1 505")
				if !finished || strings.Contains(answer, "HTTP/1.1 5") || strings.Contains(answer, "HTTP/1.1 2") {
					d.t.Errorf("%s to %s: over: %t, answered %.300q", name, where, finished, answer)
				}
			})
		}
	}
	running.Wait()
}

// exchange sends a text and reads once. finished is true if the server answered or closed the
// connection.
func exchange(c net.Conn, text string) (answer string, finished bool) {
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(patience))
	go func() { // the server may close the connection earlier
		_, _ = io.WriteString(c, text)
		if half, ok := c.(interface{ CloseWrite() error }); ok {
			_ = half.CloseWrite() // otherwise the server waits for the rest of a body
		}
	}()
	b := make([]byte, 64<<10)
	n, err := bufio.NewReader(c).Read(b)
	var timeout net.Error
	return string(b[:n]), !errors.As(err, &timeout) || !timeout.Timeout()
}

// openIdleRaftConnections opens far more connections to the Raft port than it keeps. A member that
// restarts meanwhile can connect.
func (d *portTest) openIdleRaftConnections() {
	d.t.Helper()
	var files syscall.Rlimit
	require.NoError(d.t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files))
	var conns []net.Conn
	for range min(10_000, files.Cur/2) {
		c, err := new(net.Dialer).DialContext(d.t.Context(), "tcp", d.raft())
		require.NoError(d.t, err)
		conns = append(conns, c)
	}
	other := (d.leader + 1) % 3
	d.stopNode(d.t, other, syscall.SIGKILL)
	require.NoError(d.t, d.Restart(d.t.Context()))
	d.awaitChecks(other, func(r wire.Readiness) bool { return r.Ready })
	for _, c := range conns {
		_ = c.Close()
	}
}

// awaitChecks waits until a node's readiness satisfies wanted.
func (d *portTest) awaitChecks(i int, wanted func(wire.Readiness) bool) {
	d.t.Helper()
	var r wire.Readiness
	require.Eventually(d.t, func() bool {
		r = wire.Readiness{}
		answer, _ := d.read(i, "/readyz")
		return json.Unmarshal(answer, &r) == nil && wanted(r)
	}, patience, 20*time.Millisecond, "%s: %+v", nodeName(i), &r)
}

// hasCheck returns a condition for awaitChecks: this check has this result and text.
func hasCheck(check string, ok bool, words string) func(wire.Readiness) bool {
	return func(r wire.Readiness) bool {
		for _, c := range r.Checks {
			if c.Name == check {
				return c.Ok == ok && strings.Contains(c.Detail, words)
			}
		}
		return false
	}
}

// issueCertificates issues certificates for both ports of a node, valid from now.
func (d *portTest) issueCertificates(i int, now time.Time, lifetime time.Duration) {
	d.t.Helper()
	authorities, err := pki.OpenFolder(filepath.Join(d.Path(), "tls"), now)
	require.NoError(d.t, err)
	_, err = authorities.IssueNode(pki.Node{Name: nodeName(i), Hosts: []string{loopback}},
		[]string{"localhost"}, lifetime)
	require.NoError(d.t, err)
}

// expireCertificates lets the certificates of all running nodes expire. The readiness checks of
// both ports fail until there are new certificates.
func (d *portTest) expireCertificates() {
	d.t.Helper()
	for i := range 3 {
		d.issueCertificates(i, time.Now(), 4*time.Second)
	}
	for i := range 3 {
		d.awaitChecks(i, hasCheck("tls-api", false, "expired"))
		d.awaitChecks(i, hasCheck("tls-raft", false, "expired"))
	}
	out, err := d.keysteward(d.t, "keys", "list", "--timeout", "1s")
	require.Error(d.t, err)
	require.Contains(d.t, out, "expired", "the client reports the reason")
	require.Eventually(d.t, func() bool {
		return strings.Contains(readText(d.t, d.LogFile(d.leader)), "certificates are not valid")
	}, patience, 50*time.Millisecond)
	for i := range 3 {
		d.issueCertificates(i, time.Now(), time.Hour)
	}
	for i := range 3 {
		d.awaitChecks(i, func(r wire.Readiness) bool { return r.Ready })
	}
	d.leader, d.term = d.currentLeader() // without valid certificates, leadership may have changed
	d.requireLeaderUnaffected("expired certificates", func() {})
}

// useFutureCertificates gives a follower certificates that are not valid yet. A running node keeps
// the old ones and reports it; a restarted node is not ready.
func (d *portTest) useFutureCertificates() {
	d.t.Helper()
	behind := (d.leader + 2) % 3
	d.requireLeaderUnaffected("certificates that are not valid yet", func() {
		d.issueCertificates(behind, time.Now().Add(24*time.Hour), time.Hour)
		d.awaitChecks(behind, hasCheck("tls-raft", true, "is not valid before"))
		d.awaitChecks(behind, hasCheck("tls-api", true, "is not valid before"))
		d.stopNode(d.t, behind, syscall.SIGKILL)
		require.NoError(d.t, d.Restart(d.t.Context()))
		d.awaitChecks(behind, hasCheck("tls-raft", false, "this machine's clock shows"))
		d.awaitChecks(behind, hasCheck("tls-api", false, "this machine's clock shows"))
		d.issueCertificates(behind, time.Now(), time.Hour)
		d.awaitChecks(behind, func(r wire.Readiness) bool { return r.Ready })
	})
}

// requireNothingSecret searches the logs for tokens and keys of certificates.
func (d *portTest) requireNothingSecret() {
	d.t.Helper()
	for i := range 3 {
		log, err := os.ReadFile(d.LogFile(i))
		require.NoError(d.t, err)
		require.NotContains(d.t, string(log), "kst_")
		require.NotContains(d.t, string(log), "PRIVATE KEY")
		for _, s := range secretsOf(d.t, d.Path()) {
			require.False(d.t, s.foundIn(log), "the %s is in the log of %s", s.name, nodeName(i))
		}
		require.False(d.t, bytes.Contains(log, []byte("panic")))
	}
}
