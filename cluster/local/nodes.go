package local

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/client/pki"
	"github.com/keysteward/keysteward/cluster/duties"
)

// Nodes is a cluster for tests that need to start and stop individual nodes. Node indexes begin
// at 0. The caller must close the cluster. Close, and the methods that change its configuration or
// its chain, are not safe for concurrent use.
type Nodes struct {
	*Settings
	launcher *launcher

	mu       sync.Mutex
	programs []*process
}

// NodesOptions configure Nodes.
type NodesOptions struct {
	// Dir is the data folder. It is created if it is missing.
	Dir string
	// Keysteward is the path of the keysteward binary.
	Keysteward string
	Count      int
	// TLS enables TLS on both the API port and the Raft port.
	TLS bool
	// WithoutSigner omits the flags of the remote signer and of the simulated beacon chain.
	WithoutSigner bool
	// Output, if set, receives what the launcher prints.
	Output io.Writer
}

// OpenNodes prepares the ports, the tokens and the funding account of a cluster. It creates the
// data folder if it is missing. It does not start any node.
func OpenNodes(ctx context.Context, n NodesOptions) (*Nodes, error) {
	// An explicit port number of 0 selects any free ports. The ports of an earlier start are kept
	// unless they are in use.
	free := Port{Given: true}
	o := Options{Dir: n.Dir, Nodes: n.Count, Keysteward: n.Keysteward, TLS: n.TLS, APIPort: free, ChainPort: free}
	if err := o.check(); err != nil {
		return nil, err
	}
	l := &launcher{options: o, console: &console{out: cmp.Or(n.Output, io.Discard)}}
	var err error
	l.binary, err = findKeysteward(n.Keysteward)
	if err != nil {
		return nil, err
	}
	l.folder, err = openFolder(n.Dir)
	if err != nil {
		return nil, err
	}
	l.config = &clusterConfig{folder: l.folder, withoutSigner: n.WithoutSigner}
	l.config.ports, err = choosePorts(ctx, o, l.folder, n.Count)
	if err == nil {
		err = errors.Join(l.saveSettings(n.Count), l.openSecrets(ctx))
	}
	if err != nil {
		return nil, errors.Join(err, l.folder.close())
	}
	l.spawner = newSpawner()
	l.nodes = newSupervisor(l.spawner, l.binary, l.config, func(*process) {})
	return &Nodes{Settings: &l.config.Settings, launcher: l}, nil
}

// FundedAddress returns the address of the funding account.
func (n *Nodes) FundedAddress() common.Address { return n.launcher.config.funding.Address }

// ChainAddress returns the reserved host:port for the chain's JSON-RPC.
func (n *Nodes) ChainAddress() string { return loopbackAddress(n.launcher.config.ports.Chain) }

// RaftPort returns the Raft port of node i.
func (n *Nodes) RaftPort(i int) int { return n.launcher.config.ports.Raft[i] }

// RaftAddress returns the host:port at which other members reach node i.
func (n *Nodes) RaftAddress(i int) string { return loopbackAddress(n.RaftPort(i)) }

// APIs returns the API URLs of all nodes.
func (n *Nodes) APIs() []string { return n.launcher.config.apiURLs() }

// Signers returns the URLs of the remote signers of all nodes.
func (n *Nodes) Signers() []string {
	cfg := n.launcher.config
	list := make([]string, len(cfg.ports.Signer))
	for i := range list {
		list[i] = cfg.signerURL(i)
	}
	return list
}

// Beacon returns the parameters of the simulated beacon chain.
func (n *Nodes) Beacon() duties.Chain { return n.launcher.config.beacon() }

// AdminToken returns the path of a file with an admin's access token.
func (n *Nodes) AdminToken() string { return n.launcher.config.tokens.Admin }

// Start starts all nodes, and returns when they are ready and have a seed. The flags that flags(i)
// returns override the launcher's flags for node i, and env contains additional environment
// variables. If chain has no ID, those flags must describe the network.
func (n *Nodes) Start(ctx context.Context, chain ClusterChain, flags func(i int) []string, env []string) error {
	n.UseChain(chain)
	n.Flags = flags
	n.Env = env
	if err := n.StartNodes(ctx); err != nil {
		return err
	}
	return n.InitSeed(ctx)
}

// Use selects the keysteward binary for client commands, and for nodes that start from now on.
// Tests call it to simulate an upgrade.
func (n *Nodes) Use(keysteward string) {
	n.launcher.binary = keysteward
	n.launcher.nodes.setBinary(keysteward)
}

// Restart restarts stopped nodes without waiting for them.
func (n *Nodes) Restart(ctx context.Context) error {
	_, err := n.launcher.nodes.restart(ctx)
	return err
}

// StartNode starts node i if it is stopped. It does not wait until the node is ready.
func (n *Nodes) StartNode(ctx context.Context, i int) error {
	return n.launcher.nodes.startOne(ctx, i)
}

// DataDir returns the data folder of node i.
func (n *Nodes) DataDir(i int) string { return n.launcher.config.dataDir(i) }

// AwaitReady waits until all nodes are ready. Its error wraps ErrNode if one has stopped or is not
// ready in time.
func (n *Nodes) AwaitReady(ctx context.Context) error { return awaitReady(ctx, n.launcher.nodes) }

// Losses returns how many times a node has exited unexpectedly.
func (n *Nodes) Losses() int { return n.launcher.nodes.unexpectedExitCount() }

// PID returns the process ID of the latest process of node i.
func (n *Nodes) PID(i int) int { return n.launcher.nodes.process(i).pid() }

// Signal sends a signal to node i. It does nothing if the node is stopped.
func (n *Nodes) Signal(i int, sig os.Signal) error { return n.launcher.nodes.process(i).signal(sig) }

// AwaitEnd waits until the process of node i has ended.
func (n *Nodes) AwaitEnd(ctx context.Context, i int) error {
	p := n.launcher.nodes.process(i)
	select {
	case <-p.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s did not exit: %w", p.name, context.Cause(ctx))
	}
}

// Program starts an additional program, which is stopped when the cluster is closed. The program's
// output goes to NAME/log. The returned channel is closed when the program ends.
func (n *Nodes) Program(ctx context.Context, name, binary string, args ...string) (ended <-chan struct{}, err error) {
	l := n.launcher
	if err := os.MkdirAll(l.folder.pathTo(name), folderMode); err != nil {
		return nil, fmt.Errorf("folder of %s: %w", name, err)
	}
	log, err := openLog(l.folder.pathTo(name, "log"))
	if err != nil {
		return nil, err
	}
	// Closing the log here is safe, because the child process has its own descriptor.
	defer log.Close()
	p, err := startProcess(ctx, l.spawner, name, binary, args, nil, log)
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.programs = append(n.programs, p)
	return p.done, nil
}

// Keysteward runs a client command as an admin and returns its output.
func (n *Nodes) Keysteward(ctx context.Context, name string, args ...string) (string, error) {
	var out bytes.Buffer
	err := n.Execute(ctx, n.ClientArgs(n.AdminToken(), name, args...), &out, &out)
	return out.String(), err
}

// LogTail returns the last lines of a log. name is the name of a node (n1, n2 and so on) or of a
// program.
func (n *Nodes) LogTail(name string) string { return LogTail(n.launcher.folder.pathTo(name, "log")) }

// CA returns the path of the API's CA, or an empty string without TLS.
func (n *Nodes) CA() string { return n.launcher.config.tls.ca() }

// Certify replaces the certificates of node i. The node reloads them automatically.
func (n *Nodes) Certify(i int, lifetime time.Duration) error {
	cfg := n.launcher.config
	authorities, err := pki.InitFolder(cfg.tls.folder, nil, pki.AuthorityLifetime, time.Now())
	if err != nil {
		return fmt.Errorf("certificates: %w", err)
	}
	return cfg.tls.issue(authorities, i, lifetime)
}

// Close kills all processes, even paused ones, and keeps the folder.
func (n *Nodes) Close() error {
	l := n.launcher
	l.nodes.kill()
	err := n.Stop()
	for _, p := range n.programs {
		err = errors.Join(err, p.signal(syscall.SIGKILL))
		<-p.done
	}
	l.spawner.close()
	return errors.Join(err, l.folder.close())
}

// MnemonicFile returns the path of the file with the mnemonic of the cluster's seed.
func (n *Nodes) MnemonicFile() string { return n.launcher.config.mnemonicPath() }
