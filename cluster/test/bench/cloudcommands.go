package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/keysteward/keysteward/cluster/local"
)

// cloudDocument is a cloud like those of [localCluster.createCloud].
const cloudDocument = `apiVersion: keysteward.io/v1
kind: LogicalCloud
metadata: {project: ` + benchProject + `, name: file-%[1]d}
spec:
  namespace: file-%[1]d
  users: [user]
  clusters: [` + benchProvider + "/" + benchCluster + `]
  permissions:
    - {name: pods, resources: [pods], verbs: [%[2]s]}
`

// measureCloudCommands times the commands that take or show many logical clouds.
func measureCloudCommands(ctx context.Context, b *bench) (err error) {
	c, err := startCluster(ctx, b.bin, filepath.Join(b.dir, "cluster"))
	if err != nil {
		return err
	}
	defer c.Stop()
	k, err := local.StartKubernetes(ctx, b.kubernetes, filepath.Join(c.Dir, "kubernetes"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, k.Close(ctx)) }()
	m := &manyClouds{cloudBench: cloudBench{localCluster: c}}
	m.leader, err = c.leader(ctx)
	if err != nil {
		return err
	}
	t := &commandTimer{localCluster: c, bench: b, size: fmt.Sprintf("%d clouds", cloudsPerServer)}
	t.do(func() error { return c.registerKubernetes(ctx, m.leader, k.Kubeconfig) })
	first := t.writeClouds("first.yaml", "get, list")
	changed := t.writeClouds("changed.yaml", "get")
	direct := floor{"as many created by concurrent requests", t.do(func() error {
		return m.fill(ctx, "direct", benchCluster)
	})}
	listing := t.floorOf(ctx, "clouds list -o json", "clouds", "list", "-o", "json")
	one := t.oneRequest(ctx)
	t.measure(ctx, "clouds list", one, "clouds", "list")
	t.measure(ctx, "clouds list -o yaml", listing, "clouds", "list", "-o", "yaml")
	t.measure(ctx, "get permissions", listing, "get", "permissions")
	t.measure(ctx, "apply of new clouds", direct, "apply", "-f", first)
	t.measure(ctx, "apply without changes", listing, "apply", "-f", first)
	t.measure(ctx, "apply --dry-run", listing, "apply", "-f", changed, "--dry-run")
	t.measure(ctx, "apply of changed permissions", direct, "apply", "-f", changed)
	return t.err
}

func (t *commandTimer) writeClouds(name, verbs string) (path string) {
	documents := make([]string, cloudsPerServer)
	for i := range documents {
		documents[i] = fmt.Sprintf(cloudDocument, i, verbs)
	}
	t.do(func() error { return os.WriteFile(t.path(name), []byte(strings.Join(documents, "---\n")), 0o600) })
	return t.path(name)
}
