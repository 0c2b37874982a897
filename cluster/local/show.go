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

// client runs a keysteward client command, and prints its standard error if it fails. Its standard output is discarded,
// because it may contain secrets.
func (l *launcher) client(ctx context.Context, token, name string, args ...string) error {
	var complaints bytes.Buffer
	err := runCommand(ctx, l.spawner, l.binary, l.site.clientArgs(token, name, args...), nil, &complaints)
	if err != nil {
		lines := l.console.lines()
		_, _ = lines.Write(complaints.Bytes())
		lines.flush()
	}
	return err
}

// writeClusterFile writes cluster.json with the node IDs from the cluster.
func (l *launcher) writeClusterFile(ctx context.Context) error {
	cluster, err := awaitMembers(ctx, l.site)
	if err != nil {
		return err
	}
	file := &ClusterFile{
		Chain: l.site.chain, Beacon: l.site.beacon(), AdminTokenFile: l.site.tokens.Admin, MnemonicFile: l.site.mnemonic(),
		CAFile: l.site.tls.ca(),
	}
	for i := range l.site.ports.API {
		file.Nodes = append(file.Nodes, ClusterNode{
			ID: member(cluster, l.site, i).ID, API: l.site.apiURL(i), Raft: address(l.site.ports.Raft[i]), Signer: l.site.signerURL(i),
		})
	}
	l.mu.Lock()
	l.written = file
	l.mu.Unlock()
	return l.rewriteClusterFile()
}

// rewriteClusterFile updates the process IDs if the file was written already.
func (l *launcher) rewriteClusterFile() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.written == nil {
		return nil
	}
	for i := range l.written.Nodes {
		l.written.Nodes[i].PID = l.nodes.process(i).pid()
	}
	return l.written.write(l.folder.path)
}

// firstFree returns the index of the first example pod that has no folder, no keys and no pending request. The summary
// suggests allocating keys to that pod.
func (l *launcher) firstFree(ctx context.Context) (int, error) {
	c, err := l.site.newClient(l.site.tokens.Viewer, l.site.apiURLs()...)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	for i := 0; ; i++ {
		pod, out := l.site.example(i)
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
	c, err := l.site.newClient(l.site.tokens.Viewer, l.site.apiURLs()...)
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
	cluster, err := awaitMembers(ctx, l.site)
	if err != nil {
		return err
	}
	next, err := l.firstFree(ctx)
	if err != nil {
		return err
	}
	saved := l.saveContext(ctx)
	l.mu.Lock()
	s := summary{
		ClusterFile: *l.written, Leader: cluster.Leader, Binary: l.binary, Launcher: os.Getpid(),
		Dir: l.folder.path, OperatorTokenFile: l.site.tokens.Operator, Next: next, HasSharedPool: l.options.Shared > 0, Context: saved,
	}
	l.mu.Unlock()
	l.console.printf("%s", s)
	return nil
}
