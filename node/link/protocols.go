package link

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// RaftLayer returns the stream layer that carries Raft's requests for the node with this ID. It
// dials addresses of the form ID@host:port.
func (k *Link) RaftLayer(nodeID string, log *slog.Logger) raft.StreamLayer {
	return &streamLayer{protocolListener: k.raft, nodeID: nodeID, log: log}
}

// ServeTerms serves other members' queries for this node's Raft term, until the link is closed. It
// passes each connection that is addressed to nodeID to the callback answer.
func (k *Link) ServeTerms(nodeID string, log *slog.Logger, answer func(net.Conn)) {
	listener := &streamLayer{protocolListener: k.terms, nodeID: nodeID, log: log}
	k.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			k.running.Go(func() {
				defer conn.Close()
				answer(conn)
			})
		}
	})
}

// CloseTerms stops accepting other members' queries for this node's Raft term. Tests use it to
// simulate a member that does not answer them.
func (k *Link) CloseTerms() error { return k.terms.Close() }

// DialTerms opens a connection on which to ask a member for its current Raft term.
func (k *Link) DialTerms(ctx context.Context, member raft.Server) (net.Conn, error) {
	return k.dial(ctx, string(member.Address), protocolTerm, string(member.ID))
}

// streamLayer implements raft.StreamLayer.
type streamLayer struct {
	*protocolListener
	nodeID string
	log    *slog.Logger
}

// Accept implements net.Listener. When a peer connects, it names the node ID that it wants to
// reach. Accept closes the connection if that is not this node's ID.
func (s *streamLayer) Accept() (net.Conn, error) {
	for {
		c, err := s.next()
		if err != nil {
			return nil, err
		}
		if c.target == s.nodeID {
			return c, nil
		}
		s.log.Warn("connection meant for another node", "asked", c.target, "node", s.nodeID)
		_ = c.Close()
	}
}

// Dial implements raft.StreamLayer.
func (s *streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.link.ctx, timeout)
	defer cancel()
	target, hostPort, _ := strings.Cut(string(address), "@")
	return s.link.dial(ctx, hostPort, protocolRaft, target)
}
