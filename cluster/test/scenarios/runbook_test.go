//go:build integration

package scenarios

import (
	"bytes"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/keystore"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/test/programs"
)

// runbookTest is a cluster of three nodes, and a fourth that joins by invitation, on which the
// commands of the runbook run.
type runbookTest struct {
	*launcher

	book   *runbook
	points failpoint.Folder
}

func newRunbookTest(t *testing.T) *runbookTest {
	t.Helper()
	binary := programs.Path(t, "keysteward-failpoints")
	d := &runbookTest{book: readRunbook(t), points: failpoint.Folder(t.TempDir())}
	d.launcher = newLauncher(t, initialMembers+1)
	d.Use(binary)
	d.Env = []string{failpoint.Variable + "=" + string(d.points)}
	for i := range initialMembers {
		d.Founders = append(d.Founders, nodeName(i)+"="+d.RaftAddress(i))
	}
	d.Flags = func(i int) []string {
		more := []string{"--witness", "operator"}
		if i < initialMembers {
			return more
		}
		return append(more, "--invited")
	}
	d.startInitialMembers(t)
	d.awaitVoters(t, initialMembers)
	out, err := d.keysteward(t, "init", "--yes", "--mnemonic-out", d.MnemonicFile())
	require.NoError(t, err, out)
	return d
}

func (d *runbookTest) startInitialMembers(t *testing.T) {
	t.Helper()
	for i := range initialMembers {
		d.startNode(t, i)
	}
}

func (d *runbookTest) allocate(t *testing.T, pod string, keys int) {
	t.Helper()
	require.Eventually(t, func() bool {
		status, _ := d.requestKeys(t, pod, keys)
		return status == http.StatusOK
	}, 2*patience, pollTime)
}

// TestRunbookCommandsWork runs the runbook's commands for keys, members and backups.
// TestQuorumIsLostAndRecovered covers the lost quorum.
func TestRunbookCommandsWork(t *testing.T) {
	t.Parallel()
	d := newRunbookTest(t)
	d.allocate(t, "before", 2)
	for _, step := range []func(*testing.T){
		d.releaseQuarantinedKeys, d.backupAndRestore, d.replaceLostNode, d.replaceDivergingNode,
		d.growAndShrink, d.restoreIntoNewCluster, d.restoreIntoAnotherCluster,
	} {
		step(t)
	}
}

// releaseQuarantinedKeys confirms the end of a pod that released keys without proof of termination,
// and of an imported key's validator.
func (d *runbookTest) releaseQuarantinedKeys(t *testing.T) {
	t.Helper()
	const (
		section = "Keys stay in quarantine"
		pod     = "gone"
	)
	d.allocate(t, pod, 1)
	out, err := d.keysteward(t, "release", "--namespace", "default", "--pod", pod)
	require.NoError(t, err, out)
	imported := d.importKey(t)
	quarantined := d.book.mustRun(t, d.launcher, section, "keysteward keys list --state resting")
	require.Contains(t, quarantined, imported)
	require.Contains(t, d.book.mustRun(t, d.launcher, section, "keysteward assignments"), pod)
	d.book.mustRun(t, d.launcher, section,
		"keysteward release --namespace NS", "NS", "default", "POD", pod, "UID", podUID)
	d.book.mustRun(t, d.launcher, section,
		"keysteward keys confirm-stopped PUBLICKEY", "PUBLICKEY", imported+" --without-deposit")
	require.Eventually(t, func() bool {
		out, err = d.keysteward(t, "keys", "list", "--state", "resting")
		return err == nil && !strings.Contains(out, "0x")
	}, patience, pollTime, "%s", latest(&out))
	d.book.requireAllRun(t, section)
}

// importKey imports the key of another validator and returns its public key.
func (d *runbookTest) importKey(t *testing.T) string {
	t.Helper()
	seed, err := validator.SeedFromBytes(bytes.Repeat([]byte{7}, 64))
	require.NoError(t, err)
	key, err := seed.SigningKey(0)
	require.NoError(t, err)
	password, err := keystore.NewPassword([]byte("of a brought key"))
	require.NoError(t, err)
	dir := d.Path("brought")
	_, err = keystore.Write(t.Context(), dir, keystore.Teku,
		[]keystore.Key{{Secret: key, Path: validator.SigningPath(0)}},
		keystore.Options{Password: password})
	require.NoError(t, err)
	out, err := d.keysteward(t, "keys", "import", dir)
	require.NoError(t, err, out)
	return key.PublicKey().String()
}

// Sections of the page on restores.
const (
	backups          = "Backups"
	backupAndRestore = "Restore a backup"
)

func (d *runbookTest) backupAndRestore(t *testing.T) {
	t.Helper()
	out, err := d.keysteward(t, "tokens", "create", "bob", "--role", "viewer")
	require.NoError(t, err, out)
	d.book.mustRun(t, d.launcher, backups, "keysteward backup --out")
	require.Contains(t, d.book.mustRun(t, d.launcher, backups, "keysteward backup verify"), "complete and undamaged")
	d.allocate(t, "after", 1)
	_, discarded, _ := strings.Cut(d.verifyAuditFiles(t), "head: ")

	out, err = d.restoreFile(t, "--force-older")
	require.Error(t, err, "no terminal for the confirmation")
	require.Contains(t, out, "--yes")
	out, err = d.restoreFile(t, "--force-older --yes")
	require.NoError(t, err, out)
	d.confirmRestore(t)
	require.Regexp(t, `may still sign: pod \S+/after `,
		d.book.mustRun(t, d.launcher, backupAndRestore, "keysteward restore status"))
	d.allocate(t, "before", 2)
	require.Contains(t, d.verifyAuditFiles(t, "--head", strings.TrimSpace(discarded)), "note: restore 1, by admin")
}

// restoreFile runs the manual's restore with a file in place of a scheduled backup. The test on
// Kubernetes lists and restores a scheduled one.
func (d *runbookTest) restoreFile(t *testing.T, flags string) (string, error) {
	t.Helper()
	d.book.take(t, backupAndRestore, "keysteward backup list")
	return d.book.run(t, d.launcher, backupAndRestore, "keysteward restore --stored",
		"--stored NAME", "keysteward.backup "+flags)
}

// verifyAuditFiles waits until the file of each node is complete and verifies. Files outlive data
// folders.
func (d *runbookTest) verifyAuditFiles(t *testing.T, flags ...string) (out string) {
	t.Helper()
	for i := range initialMembers {
		require.Eventually(t, func() bool {
			var err error
			out, err = d.keysteward(t, "audit",
				append([]string{"verify", "--file", d.Path(nodeName(i), "audit.jsonl")}, flags...)...)
			return err == nil && !strings.Contains(out, "not in the files yet")
		}, patience, pollTime, "%s", latest(&out))
	}
	return out
}

// confirmRestore runs the commands that follow every restore.
func (d *runbookTest) confirmRestore(t *testing.T) {
	t.Helper()
	var out string
	// The search for deposits derives thousands of keys, so its duration depends on the processor.
	// It must only keep advancing.
	for !strings.Contains(out, "ready to confirm: ") {
		before := out
		require.Eventually(t, func() bool {
			var err error
			out, err = d.book.run(t, d.launcher, backupAndRestore, "keysteward restore status")
			return err == nil && out != before
		}, 2*patience, time.Second, "%s", latest(&out))
	}
	require.Contains(t, d.book.mustRun(t, d.launcher, backupAndRestore, "keysteward tokens list"), "bob")
	d.book.mustRun(t, d.launcher, backupAndRestore, "keysteward tokens confirm --all")
	d.book.mustRun(t, d.launcher, backupAndRestore, "keysteward assignments")
	d.book.mustRun(t, d.launcher, backupAndRestore, "keysteward restore confirm --validators-stopped")
	d.book.mustRun(t, d.launcher, backupAndRestore, "keysteward keys confirm-stopped --all-adopted")
	require.Contains(t, d.book.mustRun(t, d.launcher, backupAndRestore, "keysteward restore status"),
		"would pay: nothing")
	require.Contains(t, d.book.mustRun(t, d.launcher, backupAndRestore, "keysteward deposits resume"),
		"payments are held after a restore")
}

// replaceLostNode removes a lost node, which then joins again with an empty disk.
func (d *runbookTest) replaceLostNode(t *testing.T) {
	t.Helper()
	d.stopNode(t, 1, syscall.SIGKILL)
	var out string
	require.Eventually(t, func() bool {
		var err error
		out, err = d.keysteward(t, "cluster", "status")
		return err == nil && strings.Contains(out, "unreachable")
	}, patience, pollTime, "%s", latest(&out))
	d.book.mustRun(t, d.launcher, nodeDown, "keysteward cluster remove n2")
	d.awaitVoters(t, initialMembers-1)
	require.NoError(t, os.RemoveAll(d.DataDir(1)))
	d.startNode(t, 1)
	d.awaitVoters(t, initialMembers)
}

// replaceDivergingNode makes a node apply entries differently. It stops, and joins again with an
// empty folder.
func (d *runbookTest) replaceDivergingNode(t *testing.T) {
	t.Helper()
	out, err := d.keysteward(t, "cluster", "transfer", nodeName(0))
	require.NoError(t, err, out)
	const diverging = initialMembers - 1
	require.NoError(t, d.points.SetDiverging(nodeName(diverging), true))
	require.Eventually(t, func() bool { return !d.running(diverging) }, 4*patience, pollTime, "the node does not stop")
	log, err := os.ReadFile(d.LogFile(diverging))
	require.NoError(t, err)
	require.Contains(t, string(log), "this node differs from the others")
	require.NoError(t, d.points.SetDiverging(nodeName(diverging), false))
	require.NoError(t, os.Rename(d.DataDir(diverging), d.DataDir(diverging)+".differs"))
	d.startNode(t, diverging)
	d.awaitVoters(t, initialMembers)
}

func (d *runbookTest) growAndShrink(t *testing.T) {
	t.Helper()
	const section = "Add or remove members"
	d.startNode(t, initialMembers)
	require.Eventually(t, func() bool {
		_, answer := ask(t, http.MethodGet, d.API(initialMembers)+"/readyz", "", asJSON, nil)
		return strings.Contains(string(answer), "operator")
	}, patience, pollTime, "it does not report what it waits for")
	d.book.mustRun(t, d.launcher, section, "keysteward cluster join",
		"spare.example:8300", d.RaftAddress(initialMembers))
	d.awaitVoters(t, initialMembers+1)
	d.book.requireAllRun(t, section)
	out, err := d.keysteward(t, "cluster", "remove", nodeName(initialMembers))
	require.NoError(t, err, out)
	d.awaitVoters(t, initialMembers)
	d.stopNode(t, initialMembers, syscall.SIGTERM)
}

// restoreIntoNewCluster restores the backup after all disks are lost.
func (d *runbookTest) restoreIntoNewCluster(t *testing.T) {
	t.Helper()
	for i := range initialMembers {
		d.stopNode(t, i, syscall.SIGKILL)
		require.NoError(t, os.RemoveAll(d.DataDir(i)))
	}
	d.startInitialMembers(t)
	fresh := d.awaitVoters(t, initialMembers)
	d.book.mustRun(t, d.launcher, backupAndRestore, "keysteward cluster status")
	out, err := d.restoreFile(t, "--yes")
	require.NoError(t, err, out)
	require.NotEqual(t, fresh.ClusterID, d.awaitVoters(t, initialMembers).ClusterID)
}

// restoreIntoAnotherCluster replaces a cluster that was initialized by mistake with the backup.
func (d *runbookTest) restoreIntoAnotherCluster(t *testing.T) {
	t.Helper()
	was := d.awaitVoters(t, initialMembers).ClusterID
	for i := range initialMembers {
		d.stopNode(t, i, syscall.SIGKILL)
		require.NoError(t, os.RemoveAll(d.DataDir(i)))
	}
	d.startInitialMembers(t)
	other := d.awaitVoters(t, initialMembers).ClusterID
	require.NoError(t, os.Remove(d.MnemonicFile()))
	out, err := d.keysteward(t, "init", "--yes", "--mnemonic-out", d.MnemonicFile())
	require.NoError(t, err, out)
	d.allocate(t, "others", 1)
	out, err = d.restoreFile(t, "--yes")
	require.Error(t, err, out)
	require.Contains(t, out, "--replace-cluster")
	require.Contains(t, out, other)
	out, err = d.restoreFile(t, "--yes --replace-cluster "+other)
	require.NoError(t, err, out)
	require.Equal(t, was, d.awaitVoters(t, initialMembers).ClusterID)
	d.confirmRestore(t)
	d.allocate(t, "before", 2)
	d.verifyAuditFiles(t)
	d.book.requireAllRun(t, backups, backupAndRestore)
}
