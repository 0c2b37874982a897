//go:build integration

package scenarios

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/local"
)

// The development chain has the real system contracts, but no beacon chain.
func TestLifeOfAStake(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l := launch(t, dir).up()
	must := func(args ...string) string {
		out, err := l.keysteward(args[0], args[1:]...)
		require.NoError(t, err, out)
		return out
	}
	allocate := func(pod string) []string {
		must("allocate", "--pod", pod, "--keys", "2", "--out", filepath.Join(l.dir, "pods", pod), "--layout", "teku")
		keys, _ := readPod(t, filepath.Join(l.dir, "pods", pod), 2)
		return keys
	}
	others := allocate("others")[0]
	must("deposits", "top-up", others, "--amount-eth", "1.5", "--yes")
	require.NoError(t, syscall.Kill(l.leader().PID, syscall.SIGKILL))
	require.Contains(t, must("deposits", "top-up", others, "--amount-eth", "1.5", "--yes", "--wait"), "final")
	_, err := l.keysteward("deposits", "withdraw", others, "--exit", "--yes")
	require.Error(t, err, "the funding account is not its withdrawal address")
	tx := must("deposits", "withdraw", others, "--exit", "--print")
	require.Contains(t, tx, `"from":"`+local.WithdrawalAddress+`"`)
	require.Contains(t, tx, `"data":"`+others+`0000000000000000"`)

	account := l.file().Chain.FundedAddress
	l.signal(syscall.SIGTERM)
	require.Zero(t, l.waitExit())
	l = launch(t, dir, "--node-flag=--withdrawal-address="+account).up()
	own := allocate("own")
	must("deposits", "compound", own[0], "--yes", "--wait")
	_, err = l.keysteward("deposits", "consolidate", others, "--into", own[0], "--print")
	require.Error(t, err, "the stake would go to another owner")
	must("deposits", "consolidate", own[1], "--into", own[0], "--yes")
	must("deposits", "withdraw", own[0], "--amount-eth", "8", "--yes", "--wait")
	must("deposits", "withdraw", own[0], "--exit", "--yes", "--wait")
	require.Regexp(t, `^ID.*\n(\S+ +final .*\n){5}$`, must("deposits", "changes"))
	chain := l.file().Chain
	must("deposits", "verify", "--execution-rpc", chain.RPC,
		"--deposit-contract", chain.DepositContract, "--settle", "0s")
}
