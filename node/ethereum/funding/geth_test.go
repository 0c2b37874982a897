//go:build integration

package funding

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/programs"
)

// A real geth signs for the account of its development mode.
func TestGethAsSigner(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	socket := filepath.Join(dir, "geth.ipc")
	geth := exec.CommandContext(t.Context(), programs.Path(t, "geth"), "--dev", "--datadir", dir,
		"--ipcpath", socket, "--nat", "none")
	require.NoError(t, geth.Start())
	t.Cleanup(func() { _ = geth.Wait() })
	var accounts []common.Address
	require.Eventually(t, func() bool {
		client, err := rpc.DialContext(t.Context(), socket)
		if err != nil {
			return false
		}
		defer client.Close()
		return client.Call(&accounts, "eth_accounts") == nil && len(accounts) > 0
	}, 2*time.Minute, 50*time.Millisecond)

	f, err := FromExternal(socket, accounts[0])
	require.NoError(t, err)
	signed, err := sign(t.Context(), f, 9)
	require.NoError(t, err)
	require.Equal(t, []any{uint64(9), []byte{1, 2, 3}}, []any{signed.Nonce(), signed.Data()})

	_, err = sign(t.Context(), newFunding(t, socket), 0)
	require.ErrorIs(t, err, ErrRefused)
	require.ErrorContains(t, err, "unknown account")
}
