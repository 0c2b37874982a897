package scenarios

import (
	"encoding/json"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// This file reads the state of clusters from the chain, files and the API.

// depositEvents counts the DepositEvents on the chain by public key.
func depositEvents(t *testing.T, chain local.ClusterChain) map[string]int {
	t.Helper()
	c, err := ethclient.DialContext(t.Context(), chain.RPC)
	require.NoError(t, err)
	defer c.Close()
	logs, err := c.FilterLogs(t.Context(), ethereum.FilterQuery{
		FromBlock: big.NewInt(0), Addresses: []common.Address{common.HexToAddress(chain.DepositContract)},
	})
	require.NoError(t, err)
	count := map[string]int{}
	for _, log := range logs {
		request, err := types.DepositLogToRequest(log.Data)
		require.NoError(t, err)
		count[validator.PublicKey(request[:48]).String()]++
	}
	return count
}

// requireDepositedOnce requires exactly one deposit on the chain for each key, and no others.
func requireDepositedOnce(t *testing.T, chain local.ClusterChain, keys []string) {
	t.Helper()
	want := map[string]int{}
	for _, key := range keys {
		want[key]++
	}
	for key, times := range want {
		require.Equal(t, 1, times, "%s was allocated %d times", key, times)
	}
	require.Equal(t, want, depositEvents(t, chain))
}

// readPod decrypts all keystores in a pod's folder, and requires that there are want.
func readPod(t *testing.T, out string, want int) (keys []string, secrets [][]byte) {
	t.Helper()
	entries, err := keystore.Read(t.Context(), out)
	require.NoError(t, err)
	require.Len(t, entries, want)
	for _, e := range entries {
		keys = append(keys, e.PublicKey.String())
		secrets = append(secrets, e.Secret.Bytes())
	}
	return keys, secrets
}

// assignments returns all allocations with a linearizable read.
func (l *launcherProcess) assignments() []wire.Allocation {
	l.t.Helper()
	out, err := l.keysteward("assignments", "--consistency", "linearizable", "--output", "json")
	require.NoError(l.t, err)
	var answer wire.Assignments
	require.NoError(l.t, json.Unmarshal([]byte(out), &answer))
	return answer.Assignments
}

func (l *launcherProcess) clusterStatus(node local.ClusterNode) wire.Cluster {
	l.t.Helper()
	return get[wire.Cluster](l.t, node.API+"/v1/cluster", l.file().AdminTokenFile)
}

// leader waits for a node that reports itself as leader, and returns it.
func (l *launcherProcess) leader() (leader local.ClusterNode) {
	l.t.Helper()
	require.Eventually(l.t, func() bool {
		file := l.file()
		i := file.FindLeader(l.t.Context())
		leader = file.Nodes[max(0, i)]
		return i >= 0
	}, patience, 20*time.Millisecond, "no node leads")
	return leader
}

// awaitCaughtUp waits until no node lags behind the leader.
func (l *launcherProcess) awaitCaughtUp() {
	l.t.Helper()
	var last wire.Cluster
	require.Eventually(l.t, func() bool {
		last = l.clusterStatus(l.leader())
		for _, n := range last.Nodes {
			if n.Lag != 0 {
				return false
			}
		}
		return len(last.Nodes) == len(l.file().Nodes)
	}, patience, 50*time.Millisecond, "a node lags behind: %+v", &last)
}

// fingerprint returns modification time, mode and content of every file in a folder, by path.
func fingerprint(t *testing.T, dir string) map[string]string {
	t.Helper()
	prints := map[string]string{}
	require.NoError(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		content, err := os.ReadFile(path) //nolint:gosec // only the test writes to its folder
		prints[path] = info.ModTime().String() + " " + info.Mode().String() + " " + string(content)
		return err
	}))
	return prints
}
