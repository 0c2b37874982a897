package server

import (
	"context"
	"net"
	"net/http"

	"github.com/keysteward/keysteward/node/link"
)

// sockets opens a node's ports, and its connections to members, beacon nodes and Kubernetes. The
// zero value uses the operating system. Tests in virtual time set both functions, because that time
// stands still while a goroutine waits for a real socket.
type sockets struct {
	listenInMemory func(address string) net.Listener
	dialInMemory   func(ctx context.Context, network, address string) (net.Conn, error)
}

func (s sockets) listen(ctx context.Context, address string) (net.Listener, error) {
	if s.listenInMemory != nil {
		return s.listenInMemory(address), nil
	}
	return new(net.ListenConfig).Listen(ctx, "tcp", address)
}

// plainLink opens the port for members without TLS.
func (s sockets) plainLink(ctx context.Context, address, advertise string) (*link.Link, error) {
	if s.listenInMemory == nil {
		return link.Listen(ctx, address, advertise)
	}
	k, err := link.Serve(s.listenInMemory(address), advertise, nil)
	if err != nil {
		return nil, err
	}
	k.Dialer = func(ctx context.Context, to string) (net.Conn, error) {
		return s.dialInMemory(ctx, "tcp", to)
	}
	return k, nil
}

// httpClient returns nil if a component should use its own client.
func (s sockets) httpClient() *http.Client {
	if s.dialInMemory == nil {
		return nil
	}
	return &http.Client{Transport: &http.Transport{DialContext: s.dialInMemory}}
}
