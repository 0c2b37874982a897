package link

import (
	"context"
	"crypto/tls"
)

// A twin is another process with this node's ID: one of the two runs on a copy of the other's data
// folder. The original usually rejects the copy's certificate, because it does not know that host.
// So a twin must be recognized in the TLS handshake, before the client is authenticated.
//
// Both sides offer two ALPN names: one for their process and one for their node ID. The server
// prefers the first. So the name for the node ID is chosen only by another process with that ID.
// No data is exchanged under either name, and a client can only confirm a name that it knows.

// Process returns a random text that tells this link from those of all other processes.
func (k *Link) Process() string { return k.process }

func (k *Link) alpnOfProcess() string { return "keysteward-process/" + k.process }

func alpnOfNode(nodeID string) string { return "keysteward-node/" + nodeID }

// AnswerTwins lets other processes with this node ID find this one; see [Link.FindsTwin].
func (k *Link) AnswerTwins(nodeID string) {
	if k.auth == nil {
		return
	}
	config := k.auth.config.Load().Clone()
	config.NextProtos = []string{alpnRaft, alpnPeer, k.alpnOfProcess(), alpnOfNode(nodeID)}
	k.auth.config.Store(config)
}

// FindsTwin reports whether another process with this node ID answers at the address, with a
// member's certificate for it. That process need not admit this one. The result is false after any
// failure, and without TLS.
func (k *Link) FindsTwin(ctx context.Context, address, nodeID string) bool {
	if k.auth == nil {
		return false
	}
	config, err := k.auth.clientConfig(address, protocolPeer)
	if err != nil {
		return false
	}
	config.NextProtos = []string{k.alpnOfProcess(), alpnOfNode(nodeID)}
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	conn, err := k.Dialer(ctx, address)
	if err != nil {
		return false
	}
	defer conn.Close()
	secured := tls.Client(conn, config)
	if secured.HandshakeContext(ctx) != nil {
		return false
	}
	return secured.ConnectionState().NegotiatedProtocol == alpnOfNode(nodeID)
}
