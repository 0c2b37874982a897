//go:build integration

package scenarios

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local"
)

const moveByBackup = "Move by backup"

// TestRestoreOnNewMachinesStopsTheOldCluster follows the manual, and then starts the old
// machines again. The requests that they refuse are served before the move, and by the new cluster
// after it.
func TestRestoreOnNewMachinesStopsTheOldCluster(t *testing.T) {
	t.Parallel()
	m := startOldMachines(t)
	m.mustRun(nil, m.book.take(t, replaceAll, "keysteward tls init"))
	for _, name := range newMachines {
		m.start(name, peersOf(newMachines))
	}
	oldProxy := m.startProxy(proxyOf(oldMachines))
	m.mustRun(oldMachines, "keysteward pause --all --reason 'a pause stops no payment'")
	m.orderKeys(oldMachines, 1)
	m.awaitPayments(2)
	m.mustRun(oldMachines, "keysteward resume --all")
	m.mustRun(oldMachines, allocateKeystore+"before")
	m.await(oldMachines, "keysteward keys list --state shared -o name", "0x", 1)
	m.awaitBlock(oldProxy)
	m.requireEachSigns(oldMachines)

	m.moveByBackup()
	newProxy := m.startProxy(proxyOf(newMachines))

	// Alone, a node cannot learn from a leader what was committed.
	m.start("n1", peersOf(oldMachines))
	m.requireEachRefuses(oldMachines[:1], "")
	m.bootstrap(oldMachines)
	m.mustRun(oldMachines, "keysteward tokens confirm --all")
	m.orderKeys(oldMachines, 2)
	m.confirmMove()
	m.await(oldMachines, "keysteward restore status", "ready to confirm: ", 1)
	m.awaitBlock(newProxy)
	m.requireEachSigns(newMachines)

	m.requireEachRefuses(oldMachines, "a backup was restored")
	_, err := oldProxy.Sign(t.Context(), m.key, m.chain.Block(m.chain.Slot(time.Now())+1, 1))
	require.Error(t, err)
	m.requireKeystoreRefused()
	require.EqualValues(t, 3, m.payments(), "the old cluster has paid")

	m.mustRun(newMachines, allocateKeystore+"after")
	m.orderKeys(newMachines, 2)
	m.mustRun(newMachines, m.book.take(t, backupAndRestore, "keysteward deposits resume"))
	m.await(newMachines, "keysteward keys list --state shared -o name", "0x", 2)
	require.EqualValues(t, 4, m.payments())
	requireDepositedOnce(t, m.nodes.Chain(), strings.Fields(m.mustRun(newMachines, "keysteward keys list -o name")))
	require.Len(t, strings.Fields(m.mustRun(oldMachines, "keysteward keys list -o name")), 3)
}

// allocateKeystore lacks only the name of the folder.
const allocateKeystore = "keysteward allocate --pod keeper --pod-uid keeper --keys 1 --layout teku --out "

// requireKeystoreRefused asks the old cluster until it gives the restore as its reason.
func (m *machines) requireKeystoreRefused() {
	m.t.Helper()
	require.EventuallyWithT(m.t, func(c *assert.CollectT) {
		out, err := m.run(oldMachines, allocateKeystore+"refused --timeout 2s")
		assert.Error(m.t, err, "the old cluster has handed out a keystore: %s", out)
		require.Contains(c, out, "restore")
	}, patience, pollTime)
}

// moveByBackup runs the steps up to the restore into the new cluster. It kills the old nodes, so
// that they store nothing more.
func (m *machines) moveByBackup() {
	t := m.t
	t.Helper()
	m.awaitReady(newMachines)
	m.await(newMachines, m.book.take(t, moveByBackup, "keysteward cluster status"), "deposit index up to date", 3)
	m.mustRun(oldMachines, m.book.take(t, moveByBackup, "keysteward backup"))
	m.mustRun(oldMachines, m.book.take(t, moveByBackup, "keysteward restore last.backup --force-older")+" --yes")
	m.requireEachRefuses(oldMachines, "a backup was restored")
	for _, name := range oldMachines {
		m.stop(name, syscall.SIGKILL)
	}
	m.mustRun(newMachines, m.book.take(t, moveByBackup, "keysteward restore last.backup")+" --yes")
	m.book.requireAllRun(t, moveByBackup)
}

// confirmMove runs the steps after a total loss at the new cluster, up to the confirmation.
func (m *machines) confirmMove() {
	m.t.Helper()
	for _, command := range []string{
		"keysteward restore status", "keysteward tokens confirm --all", "keysteward assignments",
		"keysteward restore confirm",
	} {
		m.mustRun(newMachines, m.book.take(m.t, backupAndRestore, command))
	}
}

// orderKeys makes a cluster pay until a shared pool has this many keys.
func (m *machines) orderKeys(at []string, keys int) {
	m.t.Helper()
	pool := fmt.Sprintf(`apiVersion: keysteward.io/v1
kind: KeyPool
metadata: {name: main}
spec:
  namespaces: [validators]
  payer: cluster
  withdrawalAddress: %[1]q
  feeRecipient: %[1]q
  shared: {copies: 1, keys: %[2]d}
`, local.WithdrawalAddress, keys)
	require.NoError(m.t, os.WriteFile(m.nodes.Path("pool.yaml"), []byte(pool), 0o600))
	m.mustRun(at, "keysteward apply -f pool.yaml")
}

// payments returns how many transactions of the funding account the chain has, including pending
// ones.
func (m *machines) payments() uint64 {
	m.t.Helper()
	chain, err := ethclient.DialContext(m.t.Context(), m.nodes.Chain().RPC)
	require.NoError(m.t, err)
	defer chain.Close()
	nonce, err := chain.PendingNonceAt(m.t.Context(), m.nodes.FundedAddress())
	require.NoError(m.t, err)
	return nonce
}

func (m *machines) awaitPayments(count uint64) {
	m.t.Helper()
	require.Eventually(m.t, func() bool { return m.payments() == count }, 2*patience, pollTime)
}

// signAt asks one node for a sync committee message, which it can sign without a leader. The
// admin's token stays valid after a restore.
func (m *machines) signAt(name string) error {
	m.t.Helper()
	config, err := local.ClusterFile{CAFile: m.nodes.Path("certificates/ca/api.crt")}.TLSConfig()
	require.NoError(m.t, err)
	token, err := os.ReadFile(m.nodes.AdminToken())
	require.NoError(m.t, err)
	url := "https://" + m.address(name, signerPort)
	client := duties.New([]string{url}, "default/validator/"+podUID, strings.TrimSpace(string(token)), config)
	defer client.Close()
	_, err = client.Sign(m.t.Context(), m.key, m.chain.SyncMessage(m.chain.Slot(time.Now())))
	return err
}

func (m *machines) requireEachSigns(names []string) {
	m.t.Helper()
	for _, name := range names {
		require.EventuallyWithT(m.t, func(c *assert.CollectT) {
			require.NoError(c, m.signAt(name), name)
		}, patience, pollTime)
	}
}

// requireEachRefuses asks each node until it answers with a refusal that has this text.
func (m *machines) requireEachRefuses(names []string, text string) {
	m.t.Helper()
	for _, name := range names {
		require.EventuallyWithT(m.t, func(c *assert.CollectT) {
			err := m.signAt(name)
			assert.Error(m.t, err, "%s has signed", name)
			refused := new(duties.Refused)
			require.ErrorAs(c, err, &refused, name)
			require.Contains(c, refused.Message, text, name)
		}, patience, pollTime)
	}
}
