package local

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/format"
)

// defaultNamespace is the namespace of the example pods.
const defaultNamespace = "default"

// runClientCommand runs a keysteward client command, and prints its standard error if it fails. Its
// standard output is discarded, because it may contain secrets.
func (l *launcher) runClientCommand(ctx context.Context, token, name string, args ...string) error {
	var stderr bytes.Buffer
	err := runCommand(ctx, l.spawner, l.binary, l.config.clientArgs(token, name, args...), nil, &stderr)
	if err != nil {
		lines := l.console.lines()
		_, _ = lines.Write(stderr.Bytes())
		lines.flush()
	}
	return err
}

// writeClusterFile writes cluster.json with the node IDs from the cluster.
func (l *launcher) writeClusterFile(ctx context.Context) error {
	cluster, err := awaitMembers(ctx, l.config)
	if err != nil {
		return err
	}
	file := &ClusterFile{
		Chain:          l.config.chain,
		Beacon:         l.config.beacon(),
		AdminTokenFile: l.config.tokens.Admin,
		MnemonicFile:   l.config.mnemonicPath(),
		CAFile:         l.config.tls.ca(),
	}
	for i := range l.config.ports.API {
		file.Nodes = append(file.Nodes, ClusterNode{
			ID:     findMember(cluster, l.config, i).ID,
			API:    l.config.apiURL(i),
			Raft:   loopbackAddress(l.config.ports.Raft[i]),
			Signer: l.config.signerURL(i),
		})
	}
	l.mu.Lock()
	l.clusterFile = file
	l.mu.Unlock()
	return l.rewriteClusterFile()
}

// rewriteClusterFile updates the process IDs in cluster.json. It does nothing before
// writeClusterFile has run.
func (l *launcher) rewriteClusterFile() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.clusterFile == nil {
		return nil
	}
	for i := range l.clusterFile.Nodes {
		l.clusterFile.Nodes[i].PID = l.nodes.process(i).pid()
	}
	return l.clusterFile.write(l.folder.path)
}

// firstUnusedExample returns the index of the first example pod that has no folder, no keys and no
// pending request. The summary suggests allocating keys to that pod.
func (l *launcher) firstUnusedExample(ctx context.Context) (int, error) {
	c, err := l.config.newClient(l.config.tokens.Viewer, l.config.apiURLs()...)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	for i := 0; ; i++ {
		pod, out := l.config.examplePod(i)
		if exists(out) {
			continue
		}
		_, err := c.Allocation(ctx, defaultNamespace, pod)
		if client.IsType(err, client.TypeNotFound) {
			return i, nil
		}
		if err != nil {
			return 0, fmt.Errorf("find a pod without keys: %w", err)
		}
	}
}

// showPods prints a line for each pod that has keys.
func (l *launcher) showPods(ctx context.Context) error {
	c, err := l.config.newClient(l.config.tokens.Viewer, l.config.apiURLs()...)
	if err != nil {
		return err
	}
	defer c.Close()
	list, err := c.Assignments(ctx, wire.ConsistencyLinearizable)
	if err != nil {
		return err
	}
	l.console.printf("\n")
	for _, a := range list.Assignments {
		how := "as keystores"
		if a.Shared {
			how = "as a share of the pool " + a.Pool
		} else if a.RemoteSigner {
			how = "through the remote signer"
		}
		if i := slices.IndexFunc(l.validators, func(v *process) bool { return v.name == a.Pod }); i >= 0 {
			how += fmt.Sprintf("   PID %d", l.validators[i].pid())
		}
		l.console.printf("  %-12s %s %s\n", a.Pod, format.Plural(len(a.Keys), "key"), how)
	}
	return nil
}

// show prints the pods and the summary.
func (l *launcher) show(ctx context.Context) error {
	if l.options.Examples+l.options.Validators+l.options.Shared > 0 {
		if err := l.showPods(ctx); err != nil {
			return fmt.Errorf("table of pods: %w", err)
		}
	}
	if l.options.Once {
		return nil
	}
	cluster, err := awaitMembers(ctx, l.config)
	if err != nil {
		return err
	}
	next, err := l.firstUnusedExample(ctx)
	if err != nil {
		return err
	}
	saved := l.saveContext(ctx)
	l.mu.Lock()
	s := summary{
		ClusterFile:       *l.clusterFile,
		Leader:            cluster.Leader,
		Binary:            l.binary,
		Launcher:          os.Getpid(),
		Dir:               l.folder.path,
		OperatorTokenFile: l.config.tokens.Operator,
		Next:              next,
		HasSharedPool:     l.options.Shared > 0,
		Context:           saved,
	}
	l.mu.Unlock()
	l.console.printf("%s", s)
	return nil
}
