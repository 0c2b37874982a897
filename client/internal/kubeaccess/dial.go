package kubeaccess

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	core "k8s.io/api/core/v1"
	legacystream "k8s.io/apimachinery/pkg/util/httpstream" //nolint:staticcheck // spdy.Upgrader returns its Connection
	"k8s.io/client-go/tools/portforward"
	"k8s.io/client-go/transport/spdy"
	"k8s.io/streaming/pkg/httpstream"

	"github.com/keysteward/keysteward/client"
)

// dial connects to a member through a port forward to its pod. The pod's name is the part of the
// host name before the first dot.
func (r *Release) dial(ctx context.Context, _, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	pod, _, _ := strings.Cut(host, ".")
	type result struct {
		conn net.Conn
		err  error
	}
	// Dial in a goroutine, because client-go's dialers take no context. The channel is unbuffered,
	// so that the goroutine closes the connection if the caller has already given up.
	done := make(chan result)
	go func() {
		conn, err := r.forward(pod, port)
		select {
		case done <- result{conn, err}:
		case <-ctx.Done():
			if err == nil {
				_ = conn.Close()
			}
		}
	}()
	var got result
	select {
	case got = <-done:
	case <-ctx.Done():
		got.err = ctx.Err()
	}
	if got.err != nil {
		// A net.OpError with the operation "dial" tells the API client that no request was sent.
		return nil, &net.OpError{
			Op:  "dial",
			Net: "kubernetes",
			Err: fmt.Errorf("forward port %s of pod %s: %w", port, pod, got.err),
		}
	}
	return got.conn, nil
}

// dialer returns a port-forward dialer for a pod. The dialer tries WebSockets first, and falls back
// to SPDY if the API server or a proxy refuses them.
func (r *Release) dialer(pod string) (httpstream.Dialer, error) {
	url := r.api.Post().AbsPath("/api/v1").Namespace(r.location.Namespace).Resource("pods").Name(pod).
		SubResource("portforward").URL()
	webSocket, err := portforward.NewSPDYOverWebsocketDialerForStreaming(url, r.config)
	if err != nil {
		return nil, err
	}
	transport, upgrader, err := spdy.RoundTripperFor(r.config)
	if err != nil {
		return nil, err
	}
	plain := spdy.NewDialerForStreaming(denialReporter{upgrader},
		&http.Client{Transport: transport}, http.MethodPost, url)
	return portforward.NewFallbackDialerForStreaming(webSocket, plain, func(err error) bool {
		return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err)
	}), nil
}

// denialReporter marks a forbidden port forward, so that the client does not retry it. It is needed
// because client-go's error contains only the text of the response, and not its HTTP status.
type denialReporter struct{ spdy.Upgrader }

// NewConnection implements [spdy.Upgrader].
func (d denialReporter) NewConnection(response *http.Response) (legacystream.Connection, error) {
	conn, err := d.Upgrader.NewConnection(response)
	if err != nil && response.StatusCode == http.StatusForbidden {
		return nil, fmt.Errorf("%w: %w; ask for a role with get and create on pods/portforward",
			client.ErrDialDenied, err)
	}
	return conn, err
}

// forward returns a connection to a port of a pod.
func (r *Release) forward(pod, port string) (net.Conn, error) {
	dialer, err := r.dialer(pod)
	if err != nil {
		return nil, err
	}
	tunnel, _, err := dialer.Dial(portforward.PortForwardProtocolV1Name)
	if err != nil {
		return nil, err
	}
	// The protocol has two streams for a connection: one for an error message, and one for the
	// data.
	var streams [2]httpstream.Stream
	for i, kind := range []string{core.StreamTypeError, core.StreamTypeData} {
		header := http.Header{}
		header.Set(core.StreamType, kind)
		header.Set(core.PortHeader, port)
		header.Set(core.PortForwardRequestIDHeader, "0")
		streams[i], err = tunnel.CreateStream(header)
		if err != nil {
			_ = tunnel.Close()
			return nil, err
		}
	}
	return asConn(tunnel, streams[0], streams[1]), nil
}

// asConn turns the data stream of a port forward into a net.Conn. It copies the data through a
// net.Pipe, because the stream does not support deadlines. The pipe and the tunnel are closed when
// either direction ends, or when the error stream delivers a message.
func asConn(tunnel io.Closer, errorStream io.Reader, data io.ReadWriter) net.Conn {
	ours, theirs := net.Pipe()
	end := func() {
		_ = theirs.Close()
		_ = tunnel.Close()
	}
	go func() {
		_, _ = io.Copy(data, theirs)
		end()
	}()
	go func() {
		_, _ = io.Copy(theirs, data)
		end()
	}()
	go func() {
		if n, _ := io.Copy(io.Discard, errorStream); n > 0 {
			end()
		}
	}()
	return ours
}
