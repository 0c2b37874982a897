package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/keysteward/keysteward/node/format"
)

// nodeProcess is a node without its API in a separate process, controlled through its standard
// input and output.
type nodeProcess struct {
	args []string
	cmd  *exec.Cmd
	in   io.WriteCloser
	out  *bufio.Reader
}

// nodeCluster is three nodes without API. Clients run within the leader's process.
type nodeCluster struct {
	members []*nodeProcess
	servers []nodeServer
}

var errNode = errors.New("node")

// startNodeCluster starts three nodes and bootstraps a cluster.
func startNodeCluster(ctx context.Context, dir string, heartbeat time.Duration) (*nodeCluster, error) {
	c, err := startNodes(ctx, dir, heartbeat)
	if err != nil {
		return nil, err
	}
	if _, err := c.members[0].call(nodeRequest{Op: "bootstrap", Servers: c.servers}); err != nil {
		c.stop()
		return nil, err
	}
	return c, nil
}

// startNodes starts three nodes without a cluster.
func startNodes(ctx context.Context, dir string, heartbeat time.Duration) (*nodeCluster, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find this program: %w", err)
	}
	addresses, err := freeAddresses(ctx, raftMembers)
	if err != nil {
		return nil, err
	}
	c := &nodeCluster{}
	for i, address := range addresses {
		m := &nodeProcess{
			args: []string{
				self, nodeProcessArg, filepath.Join(dir, strconv.Itoa(i)), "n" + strconv.Itoa(i),
				address, heartbeat.String(),
			},
		}
		c.members = append(c.members, m)
		if err := m.start(); err != nil {
			c.stop()
			return nil, err
		}
		response, err := m.call(nodeRequest{Op: "status"})
		if err != nil {
			c.stop()
			return nil, err
		}
		c.servers = append(c.servers, nodeServer{ID: response.ID, Address: address})
	}
	return c, nil
}

func (m *nodeProcess) start() error {
	m.cmd = exec.Command(m.args[0], m.args[1:]...) //nolint:gosec,noctx // this program, stops when its input is closed
	m.cmd.Stderr = os.Stderr
	m.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl-C must reach only the parent
	var err error
	m.in, err = m.cmd.StdinPipe()
	if err != nil {
		return fmt.Errorf("start node: %w", err)
	}
	out, err := m.cmd.StdoutPipe()
	if err != nil {
		return fmt.Errorf("start node: %w", err)
	}
	m.out = bufio.NewReader(out)
	if err := m.cmd.Start(); err != nil {
		return fmt.Errorf("start node: %w", err)
	}
	return nil
}

// call sends a request to the process and waits for the response.
func (m *nodeProcess) call(request nodeRequest) (nodeResponse, error) {
	line, err := json.Marshal(request)
	if err != nil {
		return nodeResponse{}, fmt.Errorf("encode request: %w", err)
	}
	if _, err := m.in.Write(append(line, '\n')); err != nil {
		return nodeResponse{}, fmt.Errorf("%w: %s: %w", errNode, request.Op, err)
	}
	responseLine, err := m.out.ReadBytes('\n')
	if err != nil {
		return nodeResponse{}, fmt.Errorf("%w: %s: %w", errNode, request.Op, err)
	}
	var response nodeResponse
	if err := json.Unmarshal(responseLine, &response); err != nil {
		return nodeResponse{}, fmt.Errorf("%w: %s: %w", errNode, request.Op, err)
	}
	if response.Error != "" {
		return response, fmt.Errorf("%w: %s: %s", errNode, request.Op, response.Error)
	}
	return response, nil
}

// stop closes the process's input, so that the node stops, or kills it.
func (m *nodeProcess) stop(kill bool) {
	if kill {
		_ = m.cmd.Process.Kill()
	}
	_ = m.in.Close()
	_ = m.cmd.Wait()
}

func (c *nodeCluster) stop() {
	for _, m := range c.members {
		if m.cmd != nil && m.cmd.Process != nil {
			m.stop(true)
		}
	}
}

// leader waits until a node leads and returns it.
func (c *nodeCluster) leader(ctx context.Context) (*nodeProcess, error) {
	var leader *nodeProcess
	err := poll(ctx, startTimeout, func() bool {
		for _, m := range c.members {
			if t, err := m.call(nodeRequest{Op: "status"}); err == nil && t.Leader {
				leader = m
				return true
			}
		}
		return false
	})
	if err != nil {
		return nil, fmt.Errorf("%w: no leader: %w", errNode, err)
	}
	return leader, nil
}

// load runs clients within the leader's process.
func (c *nodeCluster) load(
	ctx context.Context, name, kind string, clients int, duration time.Duration,
) (figure, error) {
	leader, err := c.leader(ctx)
	if err != nil {
		return figure{}, err
	}
	response, err := leader.call(nodeRequest{Op: "load", Kind: kind, Clients: clients, Seconds: duration.Seconds()})
	if err != nil {
		return figure{}, err
	}
	response.Figure.Name = name + ", " + format.Plural(clients, "client")
	return response.Figure, nil
}
