package local

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/keysteward/keysteward/client"
)

// This file exposes the steps of [Run] individually, for tests that change something between two
// steps.

// StartChain starts the development chain, or continues it after StopChain.
func (n *Nodes) StartChain(ctx context.Context) error { return n.launcher.startChain(ctx) }

// StopChain stops the development chain while the nodes keep running.
func (n *Nodes) StopChain() error { return n.launcher.chain.Close() }

// Chain describes the chain that the nodes use.
func (n *Nodes) Chain() ClusterChain { return n.launcher.config.chain }

// UseChain selects the chain for nodes that start from now on.
func (n *Nodes) UseChain(chain ClusterChain) { n.launcher.config.chain = chain }

// StartNodes starts the nodes that were never started, and waits until all are ready members.
func (n *Nodes) StartNodes(ctx context.Context) error { return n.launcher.startNodes(ctx) }

// InitSeed gives the cluster a seed unless it has one, and writes cluster.json.
func (n *Nodes) InitSeed(ctx context.Context) error { return n.launcher.initSeed(ctx) }

// Stop stops the nodes gracefully, and then the development chain. No node can start afterwards.
func (n *Nodes) Stop() error { return n.launcher.down() }

// AwaitLeader waits until the cluster has all its members and a leader, and returns the leader's
// index.
func (n *Nodes) AwaitLeader(ctx context.Context) (int, error) {
	cfg := n.launcher.config
	cluster, err := awaitMembers(ctx, cfg)
	if err != nil {
		return 0, err
	}
	for i := range n.Count() {
		if findMember(cluster, cfg, i).ID == cluster.Leader {
			return i, nil
		}
	}
	return 0, fmt.Errorf("the leader %s is not one of the local nodes", cluster.Leader)
}

// Count returns the number of nodes, whether they run or not.
func (n *Nodes) Count() int { return len(n.launcher.config.ports.API) }

// Path returns a path within the data folder, or without arguments the folder itself.
func (n *Nodes) Path(names ...string) string { return n.launcher.folder.pathTo(names...) }

// API returns the URL of node i.
func (n *Nodes) API(i int) string { return n.launcher.config.apiURL(i) }

// APIPort returns the API port of node i.
func (n *Nodes) APIPort(i int) int { return n.launcher.config.ports.API[i] }

// Ports returns the API and Raft ports of all nodes, and the chain's port.
func (n *Nodes) Ports() []int {
	p := n.launcher.config.ports
	return slices.Concat(p.API, p.Raft, []int{p.Chain})
}

// MoveRaftPort gives node i another Raft port from its next start on.
func (n *Nodes) MoveRaftPort(i, port int) { n.launcher.config.ports.Raft[i] = port }

// OperatorToken returns the path of a file with an operator's access token.
func (n *Nodes) OperatorToken() string { return n.launcher.config.tokens.Operator }

// ViewerToken returns the path of a file with a viewer's access token.
func (n *Nodes) ViewerToken() string { return n.launcher.config.tokens.Viewer }

// Binary returns the path of the keysteward binary.
func (n *Nodes) Binary() string { return n.launcher.binary }

// ServerArgs returns the arguments with which node i starts.
func (n *Nodes) ServerArgs(i int) []string { return n.launcher.config.serverArgs(i) }

// ClientArgs returns the arguments of a client command that calls this cluster with the token in
// tokenFile.
func (n *Nodes) ClientArgs(tokenFile, name string, args ...string) []string {
	return n.launcher.config.clientArgs(tokenFile, name, args...)
}

// Execute runs the keysteward binary with exactly these arguments, until the process exits or ctx
// ends.
func (n *Nodes) Execute(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	return runCommand(ctx, n.launcher.spawner, n.launcher.binary, args, stdout, stderr)
}

// NewClient returns an API client with short timeouts that trusts the cluster's CA.
func (n *Nodes) NewClient(tokenFile string, servers ...string) (*client.Client, error) {
	return n.launcher.config.newClient(tokenFile, servers...)
}
