package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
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
	"syscall"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/duties"
)

// localCluster is a cluster that keysteward-local runs.
type localCluster struct {
	bin, dir string
	cmd      *exec.Cmd
	output   *bytes.Buffer

	jsonClient
}

// jsonClient calls HTTP APIs; the token may be empty.
type jsonClient struct {
	token string
	http  *http.Client
}

// clusterFile is the part of cluster.json that is needed here.
type clusterFile struct {
	Nodes []struct {
		ID  string `json:"id"`
		API string `json:"api"`
		PID int    `json:"pid"`

		Signer string `json:"signer"`
	} `json:"nodes"`
	Beacon duties.Chain `json:"beacon"`
	Chain  struct {
		RPC             string `json:"rpc"`
		DepositContract string `json:"depositContract"`
	} `json:"chain"`
	AdminTokenFile string `json:"adminTokenFile"`
	CAFile         string `json:"caFile"`
}

const startTimeout = 90 * time.Second

var errTimeout = errors.New("timeout")

// startCluster starts three nodes with these additional flags.
func startCluster(ctx context.Context, bin, dir string, flags ...string) (*localCluster, error) {
	return startClusterWith(ctx, bin, dir, false, flags...)
}

func startClusterWith(ctx context.Context, bin, dir string, secure bool, flags ...string) (*localCluster, error) {
	roots := x509.NewCertPool()
	c := &localCluster{bin: bin, dir: dir, output: &bytes.Buffer{}, jsonClient: jsonClient{http: &http.Client{
		Timeout:   5 * time.Second,
		Transport: &http.Transport{MaxIdleConnsPerHost: 512, TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13}},
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return http.ErrUseLastResponse
		},
	}}}
	args := []string{
		"--dir", dir, "--nodes", "3", "--api-port", "0", "--raft-port", "0", "--chain-port", "0",
		"--tls=" + strconv.FormatBool(secure),
		"--funding-eth", "1000000", // funds a second account, for measureDirect
		"--node-flag=--audit-file=", // the server's default; the state has these records anyway
	}
	for _, flag := range flags {
		args = append(args, "--node-flag="+flag)
	}
	c.cmd = exec.Command(filepath.Join(bin, "keysteward-local"), args...) //nolint:gosec,noctx // our own binary, stopped by its own signal
	c.cmd.Stdout = c.output
	c.cmd.Stderr = c.output
	c.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := c.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start cluster: %w", err)
	}
	err := poll(ctx, startTimeout, func() bool {
		f, err := c.file()
		if err != nil {
			return false
		}
		if ca, err := os.ReadFile(f.CAFile); err == nil {
			roots.AppendCertsFromPEM(ca)
		}
		token, err := os.ReadFile(f.AdminTokenFile)
		c.token = strings.TrimSpace(string(token))
		return err == nil && c.allReady(ctx, f)
	})
	if err != nil {
		c.stop()
		return nil, fmt.Errorf("start cluster: %w\n%s", err, c.output)
	}
	return c, nil
}

func (c *localCluster) stop() {
	_ = c.cmd.Process.Signal(syscall.SIGTERM)
	_ = c.cmd.Wait()
}

func (c *localCluster) file() (clusterFile, error) {
	var f clusterFile
	b, err := os.ReadFile(filepath.Join(c.dir, "cluster.json"))
	if err != nil {
		return f, fmt.Errorf("cluster file: %w", err)
	}
	if err := json.Unmarshal(b, &f); err != nil {
		return f, fmt.Errorf("cluster file: %w", err)
	}
	return f, nil
}

// servers returns the API URLs of all nodes.
func (f clusterFile) servers() []string {
	urls := make([]string, len(f.Nodes))
	for i, n := range f.Nodes {
		urls[i] = n.API
	}
	return urls
}

// signers returns the URLs of the remote signers of all nodes.
func (f clusterFile) signers() []string {
	urls := make([]string, len(f.Nodes))
	for i, n := range f.Nodes {
		urls[i] = n.Signer
	}
	return urls
}

// command prepares a client command that runs as an admin.
func (c *localCluster) command(ctx context.Context, args ...string) (*exec.Cmd, error) {
	f, err := c.file()
	if err != nil {
		return nil, err
	}
	args = append(args, "--server", strings.Join(f.servers(), ","), "--token-file", f.AdminTokenFile)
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

func (c *localCluster) allReady(ctx context.Context, f clusterFile) bool {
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
func (c *localCluster) leader(ctx context.Context) (target, error) {
	f, err := c.file()
	if err != nil {
		return target{}, err
	}
	for _, n := range f.Nodes {
		var status wire.Cluster
		if code, err := c.call(ctx, http.MethodGet, n.API+"/v1/cluster", nil, &status); err != nil || code != http.StatusOK {
			continue
		}
		for _, l := range f.Nodes {
			if l.ID == status.Leader {
				return target{API: l.API, PID: l.PID}, nil
			}
		}
	}
	return target{}, errors.New("no leader")
}

// termOfAll returns the highest term of the nodes. It fails if one of them has stopped.
func (c *localCluster) termOfAll(ctx context.Context) (term int64, err error) {
	f, err := c.file()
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

type target struct {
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
