package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

const (
	commitBytes = 256 // the size of each value that is written to etcd
	raftMembers = 3
)

// etcdMember is one of the three processes of an etcd cluster.
type etcdMember struct {
	args   []string
	client string // URL for clients
	cmd    *exec.Cmd
}

// etcdCluster is three etcd members with default settings (which include fsync), on the same disk
// as Keysteward's nodes.
type etcdCluster struct {
	server, generator string // programs
	members           []*etcdMember

	jsonClient
}

var errEtcd = errors.New("etcd")

// buildTool builds a program of a pinned version, unless it exists, and returns its path.
func buildTool(ctx context.Context, script, name string) (string, error) {
	cmd := exec.CommandContext(ctx, script, name) //nolint:gosec // our own script
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("build %s: %w: %s", name, err, stderr.String())
	}
	return strings.TrimSpace(string(out)), nil
}

func startEtcd(ctx context.Context, dir, script string) (*etcdCluster, error) {
	c := &etcdCluster{jsonClient: jsonClient{http: &http.Client{Timeout: time.Second}}}
	var err error
	c.server, err = buildTool(ctx, script, "etcd")
	if err != nil {
		return nil, err
	}
	c.generator, err = buildTool(ctx, script, "benchmark")
	if err != nil {
		return nil, err
	}
	addresses, err := freeAddresses(ctx, 2*raftMembers)
	if err != nil {
		return nil, err
	}
	var all []string
	for i := range raftMembers {
		all = append(all, fmt.Sprintf("e%d=http://%s", i, addresses[i]))
	}
	for i := range raftMembers {
		peer := "http://" + addresses[i]
		client := "http://" + addresses[raftMembers+i]
		c.members = append(c.members, &etcdMember{client: client, args: []string{
			"--name", "e" + strconv.Itoa(i), "--data-dir", filepath.Join(dir, strconv.Itoa(i)), "--log-level", "error",
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
			"--listen-client-urls", client, "--advertise-client-urls", client,
			"--initial-cluster", strings.Join(all, ","),
		}})
	}
	for _, m := range c.members {
		if err := c.start(m); err != nil {
			c.stop()
			return nil, err
		}
	}
	if err := poll(ctx, startTimeout, func() bool { return c.put(ctx, c.members...) == nil }); err != nil {
		c.stop()
		return nil, fmt.Errorf("%w did not start: %w", errEtcd, err)
	}
	return c, nil
}

func (c *etcdCluster) start(m *etcdMember) error {
	m.cmd = exec.Command(c.server, m.args...) //nolint:gosec,noctx // a pinned tool, stopped by stop
	if err := m.cmd.Start(); err != nil {
		return fmt.Errorf("start etcd: %w", err)
	}
	return nil
}

func (c *etcdCluster) stop() {
	for _, m := range c.members {
		if m.cmd != nil && m.cmd.Process != nil {
			_ = m.cmd.Process.Kill()
			_ = m.cmd.Wait()
		}
	}
}

// post calls a member's JSON gateway.
func (c *etcdCluster) post(ctx context.Context, m *etcdMember, path string, body, into any) error {
	code, err := c.call(ctx, http.MethodPost, m.client+path, body, into)
	if err != nil {
		return fmt.Errorf("%w: %w", errEtcd, err)
	}
	if code != http.StatusOK {
		return fmt.Errorf("%w: status %d", errEtcd, code)
	}
	return nil
}

// put writes 256 bytes through the first of the members that accepts it.
func (c *etcdCluster) put(ctx context.Context, members ...*etcdMember) error {
	var err error
	for _, m := range members {
		err = c.post(ctx, m, "/v3/kv/put",
			map[string][]byte{"key": []byte("put"), "value": make([]byte, commitBytes)}, nil)
		if err == nil {
			return nil
		}
	}
	return err
}

// leader returns the member that reports itself as leader.
func (c *etcdCluster) leader(ctx context.Context) (*etcdMember, error) {
	for _, m := range c.members {
		var status struct {
			Header struct {
				MemberID string `json:"member_id"`
			} `json:"header"`
			Leader string `json:"leader"`
		}
		if c.post(ctx, m, "/v3/maintenance/status", struct{}{}, &status) == nil && status.Leader != "" &&
			status.Leader == status.Header.MemberID {
			return m, nil
		}
	}
	return nil, fmt.Errorf("%w: no leader", errEtcd)
}

// failover kills the leader and returns the time until another member acknowledges a write. It
// restarts the killed member.
func (c *etcdCluster) failover(ctx context.Context) (time.Duration, error) {
	var leader *etcdMember
	err := poll(ctx, rejoinTimeout, func() bool {
		var err error
		leader, err = c.leader(ctx)
		return err == nil && c.allWritable(ctx)
	})
	if err != nil {
		return 0, fmt.Errorf("not all etcd members accept writes: %w", err)
	}
	var others []*etcdMember
	for _, m := range c.members {
		if m != leader {
			others = append(others, m)
		}
	}
	begin := time.Now()
	if err := leader.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		return 0, fmt.Errorf("kill etcd's leader: %w", err)
	}
	for c.put(ctx, others...) != nil {
		if time.Since(begin) > failoverTimeout {
			return 0, errTimeout
		}
		time.Sleep(retryInterval)
	}
	took := time.Since(begin)
	_ = leader.cmd.Wait()
	return took, c.start(leader)
}

func (c *etcdCluster) allWritable(ctx context.Context) bool {
	for _, m := range c.members {
		if c.put(ctx, m) != nil {
			return false
		}
	}
	return true
}

// freeAddresses returns n loopback addresses with unused ports.
func freeAddresses(ctx context.Context, n int) ([]string, error) {
	var (
		lc        net.ListenConfig
		addresses []string
	)
	for range n {
		l, err := lc.Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return nil, fmt.Errorf("find unused port: %w", err)
		}
		defer l.Close()
		addresses = append(addresses, l.Addr().String())
	}
	return addresses, nil
}
