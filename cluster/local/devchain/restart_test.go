package devchain_test

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/local/devchain"
)

// hostEnv is an environment variable with "folder account" for the process of
// TestChainSurvivesAKill.
const hostEnv = "DEVCHAIN_TEST_HOST"

func TestMain(m *testing.M) {
	if job := os.Getenv(hostEnv); job != "" {
		if err := host(job); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		os.Exit(0)
	}
	os.Exit(m.Run())
}

// host runs a chain until its parent exits.
func host(job string) error {
	dir, account, _ := strings.Cut(job, " ")
	chain, err := devchain.Start(context.Background(), devchain.Config{
		Dir: dir, RPCAddr: "127.0.0.1:0", Period: 20 * time.Millisecond, Funded: common.HexToAddress(account),
	})
	if err != nil {
		return err
	}
	fmt.Println(chain.RPC())
	_, _ = io.Copy(io.Discard, os.Stdin) // ends with the parent
	return chain.Close()
}

// chainState is the state of a chain that is visible over RPC.
type chainState struct {
	head    *types.Header
	count   uint64
	root    common.Hash
	nonce   uint64
	events  []byte
	genesis common.Hash
}

func readChainState(t *testing.T, d *depositor) chainState {
	t.Helper()
	genesisBlock, err := d.client.BlockByNumber(t.Context(), common.Big0)
	require.NoError(t, err)
	nonce, err := d.client.NonceAt(t.Context(), address(d.key), nil)
	require.NoError(t, err)
	return chainState{
		count:   d.count(),
		root:    d.root(),
		nonce:   nonce,
		events:  d.events(),
		genesis: genesisBlock.Hash(),
		head:    d.head(),
	}
}

// requireContinues checks that the chain has not lost anything.
func requireContinues(t *testing.T, before chainState, d *depositor) {
	t.Helper()
	after := readChainState(t, d)
	require.GreaterOrEqual(t, after.head.Number.Uint64(), before.head.Number.Uint64())
	same, err := d.client.HeaderByNumber(t.Context(), before.head.Number)
	require.NoError(t, err)
	require.Equal(t, before.head.Hash(), same.Hash(), "the newest block is lost")
	after.head = nil
	before.head = nil
	require.Equal(t, before, after)
}

func TestChainSurvivesARestart(t *testing.T) {
	t.Parallel()
	key := newKey(t)
	dir := filepath.Join(t.TempDir(), "made", "by", "start")
	var before chainState
	for round := range byte(3) {
		chain := start(t, devchain.Config{Dir: dir, Funded: address(key)})
		d := newDepositor(t, chain.RPC(), key)
		if round > 0 {
			requireContinues(t, before, d)
		}
		hash := d.send(round)
		d.mined(hash)
		before = readChainState(t, d)
		require.Equal(t, uint64(round)+1, before.count)
		require.NoError(t, chain.Close())
		require.NoError(t, chain.Close(), "a second time")
	}
	info, err := os.Stat(dir)
	require.NoError(t, err)
	require.Equal(t, os.FileMode(0o700), info.Mode().Perm())
}

func TestChainOfAnEarlierReleaseStaysOnOsaka(t *testing.T) {
	t.Parallel()
	key := newKey(t)
	config := devchain.Config{Dir: t.TempDir(), Funded: address(key)}
	genesis := readChainState(t, newDepositor(t, start(t, config).RPC(), key)).genesis
	config.Dir = t.TempDir()
	marker := fmt.Sprintf(`{"chainId":%d,"fundedAddress":"%s","genesisHash":"%s"}`,
		devchain.DefaultChainID, config.Funded, genesis)
	require.NoError(t, os.WriteFile(filepath.Join(config.Dir, "devchain.json"), []byte(marker), 0o600))
	for round := range byte(2) {
		chain := start(t, config)
		d := newDepositor(t, chain.RPC(), key)
		require.Len(t, d.mined(d.send(round)).Logs, 1, "Osaka does not log the transfer")
		require.Equal(t, uint64(round)+1, d.count())
		require.NoError(t, chain.Close())
	}
}

func TestChainSurvivesAKill(t *testing.T) {
	t.Parallel()
	key := newKey(t)
	dir := t.TempDir()
	var before chainState
	for round := range byte(4) {
		process, url := spawn(t, dir, key)
		d := newDepositor(t, url, key)
		if round > 0 {
			requireContinues(t, before, d)
		}
		for n := range byte(3) {
			d.mined(d.send(3*round + n))
		}
		before = readChainState(t, d)
		require.NoError(t, process.Kill()) // immediately after the last response
		_, err := process.Wait()
		require.NoError(t, err)
		require.Equal(t, 3*uint64(round)+3, before.count)
	}
	requireContinues(t, before, newDepositor(t, start(t, devchain.Config{Dir: dir, Funded: address(key)}).RPC(), key))
}

// spawn runs a chain in another process and returns its URL.
func spawn(t *testing.T, dir string, key *ecdsa.PrivateKey) (*os.Process, string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), os.Args[0])
	command.Env = append(os.Environ(), hostEnv+"="+dir+" "+address(key).Hex())
	command.Stderr = os.Stderr
	_, err := command.StdinPipe()
	require.NoError(t, err)
	out, err := command.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, command.Start())
	t.Cleanup(func() { _ = command.Process.Kill() })
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	return command.Process, strings.TrimSpace(line)
}

func TestForeignFolderIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	other := t.TempDir()
	ours := devchain.Config{Dir: dir, Funded: common.Address{1}}
	require.NoError(t, start(t, ours).Close())
	require.NoError(t, os.WriteFile(filepath.Join(other, "precious"), nil, 0o600))

	broken := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(broken, "devchain.json"), []byte(`{"chainId":`), 0o600))
	cases := map[string]struct {
		config devchain.Config
		want   string
	}{
		"account": {
			devchain.Config{Dir: dir, Funded: common.Address{2}},
			"that funds 0x0100000000000000000000000000000000000000",
		},
		"chain ID": {
			devchain.Config{Dir: dir, Funded: common.Address{1}, ChainID: 7777},
			"a chain with ID 1263753028, not 7777",
		},
		"no chain":  {devchain.Config{Dir: other, Funded: common.Address{1}}, `has "precious"`},
		"no marker": {devchain.Config{Dir: broken, Funded: common.Address{1}}, "cannot be read"},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.config.RPCAddr = "127.0.0.1:0"
			_, err := devchain.Start(t.Context(), c.config)
			require.ErrorIs(t, err, devchain.ErrForeignDir)
			require.ErrorContains(t, err, c.want)
		})
	}
	t.Cleanup(func() {
		entries, err := os.ReadDir(other)
		require.NoError(t, err)
		require.Len(t, entries, 1, "a rejected folder was changed")
	})
}

func TestFolderInUse(t *testing.T) {
	t.Parallel()
	config := devchain.Config{Dir: t.TempDir(), RPCAddr: "127.0.0.1:0", Funded: common.Address{1}}
	start(t, config)
	_, err := devchain.Start(t.Context(), config)
	require.ErrorIs(t, err, devchain.ErrDirInUse)
}

func TestFolderWithUnfinishedMarker(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "devchain.json.tmp"), []byte("{"), 0o600))
	require.NoError(t, start(t, devchain.Config{Dir: dir, Funded: common.Address{1}}).Close())
}

func requireEmpty(t *testing.T, dir string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, entries)
}
