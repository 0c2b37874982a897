package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/link"
)

const nodeProcessArg = "steward-member" // first argument: run one node without its API

// nodeRequest is a command for a node process, one line of JSON on its standard input. The
// process writes one [nodeResponse] for each to its standard output.
type nodeRequest struct {
	Op         string       `json:"op"`
	Servers    []nodeServer `json:"servers,omitempty"`
	Keys       int          `json:"keys,omitempty"`
	KeysPerPod int          `json:"keysPerPod,omitempty"`
	Kind       string       `json:"kind,omitempty"`
	Clients    int          `json:"clients,omitempty"`
	Seconds    float64      `json:"seconds,omitempty"`
	Snapshot   bool         `json:"snapshot,omitempty"`
}

type nodeServer struct {
	ID      string `json:"id"`
	Address string `json:"address"`
}

type nodeResponse struct {
	Error    string  `json:"error,omitempty"`
	ID       string  `json:"id,omitempty"`
	Leader   bool    `json:"leads,omitempty"`
	Ready    bool    `json:"ready,omitempty"`
	NotReady string  `json:"why,omitempty"` // the failing readiness check
	Keys     int     `json:"keys,omitempty"`
	Heap     float64 `json:"heapMiB,omitempty"`
	RSS      float64 `json:"rssMiB,omitempty"`
	Figure   figure  `json:"figure"`
	// SnapshotMs is the duration of the snapshot. The other two fields are the longest times
	// without an acknowledged write, before and during the snapshot.
	BeforeSnapshotMs float64 `json:"longestMs,omitempty"`
	SnapshotMs       float64 `json:"snapshotMs,omitempty"`
	DuringSnapshotMs float64 `json:"inItMs,omitempty"`
}

// openSealer never prevents leadership: no secrets are encrypted here.
type openSealer struct{}

// Usable implements node.Sealer.
func (openSealer) Usable(*fsm.View) (string, bool) { return "", true }

// runNodeProcess runs one node without its API until its standard input is closed.
func runNodeProcess(ctx context.Context, args []string) (err error) {
	if len(args) != 4 {
		return errors.New("expected 4 arguments: data folder, name, address, heartbeat timeout")
	}
	heartbeat, err := time.ParseDuration(args[3])
	if err != nil {
		return fmt.Errorf("heartbeat timeout: %w", err)
	}
	link, err := link.Listen(ctx, args[2], "")
	if err != nil {
		return fmt.Errorf("node: %w", err)
	}
	n, err := node.Open(node.Config{
		Name:             args[1],
		DataDir:          args[0],
		APIAdvertise:     "http://" + args[1] + ".test",
		HeartbeatTimeout: heartbeat,
		ElectionTimeout:  heartbeat,
		LeaseTimeout:     heartbeat / 2,
		Sealer:           openSealer{},
		Logger:           slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})),
	}, link)
	if err != nil {
		return fmt.Errorf("node: %w", err)
	}
	defer func() { err = errors.Join(err, n.Close()) }()
	node.PaceGarbageCollection()
	n.Start()
	in := bufio.NewScanner(os.Stdin)
	out := json.NewEncoder(os.Stdout)
	for in.Scan() {
		var request nodeRequest
		if err := json.Unmarshal(in.Bytes(), &request); err != nil {
			return fmt.Errorf("decode request: %w", err)
		}
		response, err := handle(ctx, n, request)
		if err != nil {
			response.Error = err.Error()
		}
		if err := out.Encode(response); err != nil {
			return fmt.Errorf("encode response: %w", err)
		}
	}
	return in.Err()
}

func handle(ctx context.Context, n *node.Node, request nodeRequest) (nodeResponse, error) {
	switch request.Op {
	case "status":
		return status(ctx, n), nil
	case "bootstrap":
		return nodeResponse{}, n.Bootstrap(voters(request.Servers))
	case "create-keys":
		return nodeResponse{}, errors.Join(setMembers(ctx, n, request.Servers),
			createKeys(ctx, n, request.Keys, request.KeysPerPod))
	case "set-members":
		return nodeResponse{}, setMembers(ctx, n, request.Servers)
	case "load":
		return runNodeLoad(ctx, n, request)
	case "import":
		return nodeResponse{}, importAndAllocate(ctx, newKeyCommands(n, request.Keys))
	case "attest":
		return nodeResponse{}, attestForever(ctx, newKeyCommands(n, request.Keys))
	case "snapshot":
		return nodeResponse{}, n.Snapshot()
	case "memory":
		return memory()
	}
	return nodeResponse{}, fmt.Errorf("%w: %s", errSection, request.Op)
}

func voters(servers []nodeServer) []raft.Server {
	var list []raft.Server
	for _, s := range servers {
		list = append(list, raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address)})
	}
	return list
}

func status(ctx context.Context, n *node.Node) nodeResponse {
	response := nodeResponse{ID: n.ID(), Leader: n.Barrier(ctx) == nil, Ready: true}
	for _, c := range n.Checks() {
		if !c.OK {
			response.Ready = false
			response.NotReady = c.Name + ": " + c.Detail
		}
	}
	for _, count := range n.View().Meta().GetKeyCounts() {
		response.Keys += int(count) //nolint:gosec // a count
	}
	return response
}

// memory returns the live heap and the resident memory of this process.
func memory() (nodeResponse, error) {
	runtime.GC()
	runtime.GC() // frees what finalizers released
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	resident, err := residentMemory(os.Getpid())
	return nodeResponse{Heap: float64(m.HeapAlloc) / (1 << 20), RSS: resident}, err
}

// residentMemory returns the resident memory of a process in MiB.
func residentMemory(pid int) (float64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, fmt.Errorf("memory: %w", err)
	}
	_, rest, _ := strings.Cut(string(status), "VmRSS:")
	var kib float64
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		return 0, fmt.Errorf("memory of process %d: %w", pid, err)
	}
	return kib / (1 << 10), nil
}
