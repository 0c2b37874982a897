// Package launcher runs keysteward-local for tests and benchmarks: three nodes and a development
// chain, all on free ports.
package launcher

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/test/programs"
)

const startTimeout = 2 * time.Minute

var errTimeout = errors.New("timeout")

// Config says how to run keysteward-local.
type Config struct {
	// Program is the path of keysteward-local.
	Program string
	// Dir is a new folder for the cluster's data.
	Dir string
	// Flags are additional flags of keysteward-local. See also [NodeFlags].
	Flags []string
	// Output receives standard output and standard error until Stop returns.
	Output io.Writer
	// OwnProcessGroup prevents Ctrl-C from reaching the cluster. It is for a caller that handles
	// the signal and calls Stop.
	OwnProcessGroup bool
}

// Cluster is a running keysteward-local.
type Cluster struct {
	// File describes the cluster at its start. After a restart, ReadFile has the new process IDs.
	File

	// Dir is the folder with the cluster's data.
	Dir string
	// AdminToken is an access token with the role admin.
	AdminToken string

	cmd    *exec.Cmd
	exited chan struct{}
}

// File is the content of cluster.json.
type File struct{ local.ClusterFile }

// NodeFlags returns the flags of keysteward-local that pass these flags to every node.
func NodeFlags(flags ...string) []string {
	passed := make([]string, len(flags))
	for i, flag := range flags {
		passed[i] = "--node-flag=" + flag
	}
	return passed
}

// ForTest starts a cluster of this checkout's programs, and stops it when the test ends.
func ForTest(t *testing.T, flags ...string) *Cluster {
	t.Helper()
	config := Config{
		Program: programs.Path(t, "keysteward-local"),
		Dir:     t.TempDir(),
		Flags:   append([]string{"--keysteward", programs.Path(t, "keysteward")}, flags...),
		Output:  t.Output(),
	}
	c, err := Start(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(c.Stop)
	return c
}

// Start returns once the cluster can allocate keys. The context limits only the start, so the
// caller must call Stop. After an error, nothing runs.
func Start(ctx context.Context, config Config) (*Cluster, error) {
	args := []string{"--dir", config.Dir, "--api-port", "0", "--raft-port", "0", "--chain-port", "0"}
	args = append(args, config.Flags...)
	cmd := exec.Command(config.Program, args...) //nolint:gosec,noctx // our own program, stopped by Stop
	cmd.Stdout = config.Output
	cmd.Stderr = config.Output
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: config.OwnProcessGroup}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start cluster: %w", err)
	}
	c := &Cluster{Dir: config.Dir, cmd: cmd, exited: make(chan struct{})}
	go func() {
		_ = cmd.Wait()
		close(c.exited)
	}()
	if err := c.awaitStart(ctx); err != nil {
		c.Stop()
		return nil, fmt.Errorf("start cluster: %w", err)
	}
	return c, nil
}

// awaitStart waits for cluster.json, which is written when the nodes are ready and have a seed.
func (c *Cluster) awaitStart(ctx context.Context) error {
	err := await.Until(ctx, startTimeout, errTimeout, func() (bool, error) {
		select {
		case <-c.exited:
			return false, fmt.Errorf("keysteward-local has stopped: %s", c.cmd.ProcessState)
		default:
		}
		var err error
		c.File, err = c.ReadFile()
		if errors.Is(err, os.ErrNotExist) {
			return false, nil
		}
		return true, err
	})
	if err != nil {
		return err
	}
	token, err := os.ReadFile(c.AdminTokenFile)
	if err != nil {
		return fmt.Errorf("read the admin token: %w", err)
	}
	c.AdminToken = strings.TrimSpace(string(token))
	return nil
}

// Stop stops all processes of the cluster and waits for them.
func (c *Cluster) Stop() {
	_ = c.cmd.Process.Signal(syscall.SIGTERM)
	<-c.exited
}

// RestartStopped asks keysteward-local to restart every node that it has seen exit. It does
// not wait for them.
func (c *Cluster) RestartStopped() error {
	if err := c.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		return fmt.Errorf("signal keysteward-local: %w", err)
	}
	return nil
}

// ReadFile returns the current description of the cluster.
func (c *Cluster) ReadFile() (File, error) {
	file, err := local.ReadClusterFile(c.Dir)
	return File{file}, err
}

// Servers returns the API URLs of all nodes.
func (f File) Servers() []string {
	urls := make([]string, len(f.Nodes))
	for i, n := range f.Nodes {
		urls[i] = n.API
	}
	return urls
}

// Signers returns the URLs of the remote signers of all nodes.
func (f File) Signers() []string {
	urls := make([]string, len(f.Nodes))
	for i, n := range f.Nodes {
		urls[i] = n.Signer
	}
	return urls
}
