package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/test/internal/launcher"
)

// localCluster is a cluster that keysteward-local runs.
type localCluster struct {
	*launcher.Cluster
	jsonClient

	bin string
}

// jsonClient calls HTTP APIs; the token may be empty.
type jsonClient struct {
	token string
	http  *http.Client
}

const startTimeout = 90 * time.Second

var errTimeout = errors.New("timeout")

// startCluster starts three nodes with these additional flags.
func startCluster(ctx context.Context, bin, dir string, flags ...string) (*localCluster, error) {
	return startClusterWith(ctx, bin, dir, false, flags...)
}

func startClusterWith(ctx context.Context, bin, dir string, secure bool, flags ...string) (*localCluster, error) {
	ownFlags := []string{
		"--nodes", "3",
		"--tls=" + strconv.FormatBool(secure),
		"--funding-eth", "1000000", // funds a second account, for measureDirect
		"--node-flag=--audit-file=", // the server's default; the state has these records anyway
	}
	var output bytes.Buffer
	running, err := launcher.Start(ctx, launcher.Config{
		Program:         filepath.Join(bin, "keysteward-local"),
		Dir:             dir,
		Flags:           append(ownFlags, launcher.NodeFlags(flags...)...),
		Output:          &output,
		OwnProcessGroup: true,
	})
	if err != nil {
		return nil, fmt.Errorf("%w\n%s", err, &output)
	}
	c := &localCluster{Cluster: running, bin: bin}
	if err := c.connect(ctx); err != nil {
		c.Stop()
		return nil, fmt.Errorf("connect to the cluster: %w\n%s", err, &output)
	}
	return c, nil
}

// connect creates the HTTP client, and waits until all nodes are ready.
func (c *localCluster) connect(ctx context.Context) error {
	trust, err := c.TLSConfig()
	if err != nil {
		return err
	}
	c.token = c.AdminToken
	c.http = &http.Client{
		Timeout:   5 * time.Second,
		Transport: &http.Transport{MaxIdleConnsPerHost: 512, TLSClientConfig: trust},
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse
		},
	}
	return poll(ctx, startTimeout, func() bool { return c.allReady(ctx, c.File) })
}

// offlineCommand takes no flags for a connection.
const offlineCommand = "deposit-data"

// command prepares a client command that runs as an admin.
func (c *localCluster) command(ctx context.Context, args ...string) (*exec.Cmd, error) {
	f, err := c.ReadFile()
	if err != nil {
		return nil, err
	}
	if args[0] != offlineCommand {
		args = append(args, "--server", strings.Join(f.Servers(), ","), "--token-file", f.AdminTokenFile)
	}
	cmd := exec.CommandContext(ctx, filepath.Join(c.bin, "keysteward"), args...) //nolint:gosec // our own binary
	cmd.Stderr = os.Stderr
	return cmd, nil
}

// keysteward runs a client command as an admin, and returns its output and how long it took.
func (c *localCluster) keysteward(ctx context.Context, args ...string) (out []byte, took time.Duration, err error) {
	cmd, err := c.command(ctx, args...)
	if err != nil {
		return nil, 0, err
	}
	start := time.Now()
	out, err = cmd.Output()
	if err != nil {
		return nil, 0, fmt.Errorf("keysteward %s: %w", args[0], err)
	}
	return out, time.Since(start), nil
}

func (c *localCluster) allReady(ctx context.Context, f launcher.File) bool {
	for _, n := range f.Nodes {
		if status, _ := c.call(ctx, http.MethodGet, n.API+"/readyz", nil, nil); status != http.StatusOK {
			return false
		}
	}
	var seed wire.SeedStatus
	leader, err := c.leader(ctx)
	if err != nil {
		return false
	}
	_, _ = c.call(ctx, http.MethodGet, leader.API+"/v1/seed", nil, &seed)
	return seed.Installed
}

// leader returns the API URL and process ID of the leader.
func (c *localCluster) leader(ctx context.Context) (leaderProcess, error) {
	f, err := c.ReadFile()
	if err != nil {
		return leaderProcess{}, err
	}
	if i := f.FindLeader(ctx); i >= 0 {
		return leaderProcess{API: f.Nodes[i].API, PID: f.Nodes[i].PID}, nil
	}
	return leaderProcess{}, errors.New("no leader")
}

// highestTerm returns the highest term of the nodes. It fails if one of them has stopped.
func (c *localCluster) highestTerm(ctx context.Context) (term int64, err error) {
	f, err := c.ReadFile()
	if err != nil {
		return 0, err
	}
	for _, n := range f.Nodes {
		var status wire.Cluster
		code, err := c.call(ctx, http.MethodGet, n.API+"/v1/cluster", nil, &status)
		if err != nil {
			return 0, fmt.Errorf("node %s does not answer: %w", n.ID, err)
		}
		if code != http.StatusOK {
			return 0, fmt.Errorf("node %s answers with status %d", n.ID, code)
		}
		term = max(term, status.Term)
	}
	return term, nil
}

type leaderProcess struct {
	API string
	PID int
}

// call sends one request and decodes a JSON response.
func (c *jsonClient) call(ctx context.Context, method, url string, body, into any) (int, error) {
	var reader io.Reader
	if body != nil {
		b, err := json.Marshal(body)
		if err != nil {
			return 0, fmt.Errorf("encode: %w", err)
		}
		reader = bytes.NewReader(b)
	}
	req, err := http.NewRequestWithContext(ctx, method, url, reader)
	if err != nil {
		return 0, fmt.Errorf("request: %w", err)
	}
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	if body != nil {
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", method, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err == nil && into != nil && resp.StatusCode < http.StatusMultipleChoices {
		err = json.Unmarshal(b, into)
	}
	if err != nil {
		return resp.StatusCode, fmt.Errorf("read response: %w", err)
	}
	return resp.StatusCode, nil
}

// poll calls done until it returns true, at most for limit.
func poll(ctx context.Context, limit time.Duration, done func() bool) error {
	return await.For(ctx, limit, errTimeout, done)
}
