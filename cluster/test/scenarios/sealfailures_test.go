//go:build integration

package scenarios

import (
	"encoding/json"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/test/logtest"
)

const (
	rightPassphrase = "correct horse battery staple, twice over"
	wrongPassphrase = "incorrect horse battery staple, twice over"
)

// sealTest is a cluster with different key-encryption keys: n1 has a passphrase, n2 a TPM, n3 a
// KMS plugin. All of them wrap the root key.
type sealTest struct {
	*launcher

	t          *testing.T
	passphrase string // file
	tpm, kms   *externalProgram
	secrets    []secret
	answers    strings.Builder // of all requests
	pods       int
}

func newSealTest(t *testing.T) *sealTest {
	t.Helper()
	d := &sealTest{launcher: newLauncher(t, 3), t: t, tpm: newSoftTPM(t)}
	var key []byte
	d.kms, key = newKMS(t)
	d.secrets = []secret{
		secretText("passphrase", rightPassphrase), secretText("wrong passphrase", wrongPassphrase),
		secretBytes("key of the KMS", key),
	}
	d.passphrase = d.Path("passphrase")
	d.writePassphrase(rightPassphrase)
	tpm := "tpm:unix:" + d.tpm.socket()
	kms := "kms:unix://" + d.kms.socket()
	phrase := "passphrase:" + d.passphrase
	d.Seals = func(i int) []string { return [][]string{{phrase, kms}, {phrase, kms, tpm}, {phrase, kms}}[i] }
	require.NoError(t, d.StartNodes(t.Context()))
	require.NoError(t, d.InitSeed(t.Context()))

	id := d.tpmID(tpm)
	var out string
	var err error
	require.Eventually(t, func() bool {
		out, err = d.keysteward(t, "seal", "add", id)
		return err == nil
	}, patience, 100*time.Millisecond, "%s", latest(&out))
	status := d.sealStatus(t)
	require.Len(t, status.Keys, 3)
	for _, k := range status.Keys {
		require.True(t, k.Wraps, k.ID)
	}
	d.Seals = func(i int) []string { return [][]string{{phrase}, {tpm}, {kms}}[i] }
	return d
}

// tpmID returns the ID of the TPM's key, as the command on the node prints it.
func (d *sealTest) tpmID(tpm string) string {
	d.t.Helper()
	var out logtest.Log
	require.NoError(d.t, d.Execute(d.t.Context(), []string{"server", "seal-id", "--seal", tpm}, &out, &out), "%s", &out)
	id := strings.TrimSpace(out.String())
	return id
}

func (d *sealTest) writePassphrase(text string) {
	d.t.Helper()
	require.NoError(d.t, os.WriteFile(d.passphrase+".new", []byte(text+"\n"), 0o600))
	require.NoError(d.t, os.Rename(d.passphrase+".new", d.passphrase))
}

// ask sends a request to a node, from 0, as an admin.
func (d *sealTest) ask(i int, method, path string, want int) []byte {
	d.t.Helper()
	status, answer := ask(d.t, method, d.API(i)+path, d.AdminToken(), asJSON, nil)
	require.Equal(d.t, want, status, "%s %s on %s: %s", method, path, nodeName(i), answer)
	d.answers.Write(answer)
	return answer
}

// restart kills a node and starts it with its current flags.
func (d *sealTest) restart(i int) {
	d.t.Helper()
	d.stopNode(d.t, i, syscall.SIGKILL)
	require.NoError(d.t, d.Restart(d.t.Context()))
}

// awaitReady waits until a node is ready.
func (d *sealTest) awaitReady(i int) {
	d.t.Helper()
	var answer []byte
	require.Eventually(d.t, func() bool {
		var status int
		status, answer = ask(d.t, http.MethodGet, d.API(i)+"/readyz", "", asJSON, nil)
		return status == http.StatusOK
	}, patience, 20*time.Millisecond, "%s is not ready: %s", nodeName(i), &answer)
}

// requireSealedFor waits until a node has caught up and is sealed for this reason, and requires
// the reason in its readiness, its seal status and its log.
func (d *sealTest) requireSealedFor(i int, reason string) {
	d.t.Helper()
	var r wire.Readiness
	require.Eventually(d.t, func() bool {
		status, answer := ask(d.t, http.MethodGet, d.API(i)+"/readyz", "", asJSON, nil)
		if status != http.StatusServiceUnavailable || json.Unmarshal(answer, &r) != nil {
			return false
		}
		return sealedOnly(r, reason)
	}, patience, 20*time.Millisecond, "%s: %+v", nodeName(i), &r)
	var s wire.Seal
	require.NoError(d.t, json.Unmarshal(d.ask(i, http.MethodGet, "/v1/seal", http.StatusOK), &s))
	require.True(d.t, s.Sealed)
	require.Contains(d.t, s.Reason, reason)
	d.awaitLog(i, "sealed: no usable key-encryption key")
	d.awaitLog(i, reason)
}

// awaitLog waits until a node has logged a text since its last start. Its answers can change first.
func (d *sealTest) awaitLog(i int, text string) {
	d.t.Helper()
	require.EventuallyWithT(d.t, func(c *assert.CollectT) {
		_, run, _ := cutLast(readText(d.t, d.LogFile(i)), "server started")
		require.Contains(c, run, text)
	}, patience, 20*time.Millisecond)
}

// requireServes requires that a new pod gets keys.
func (d *sealTest) requireServes() {
	d.t.Helper()
	d.pods++
	pod := "pod-" + strconv.Itoa(d.pods)
	out, err := d.keysteward(d.t, "allocate", "--pod", pod, "--keys", "1",
		"--out", d.Path("pods", pod), "--layout", "teku")
	require.NoError(d.t, err, out)
}

// TestUnavailableKeyEncryptionKeys has a wrong passphrase, no TPM, and a KMS plugin that is
// stopped, hangs or starts late. Running leaders continue. Sealed nodes vote, report the
// reason, and recover without a restart.
func TestUnavailableKeyEncryptionKeys(t *testing.T) {
	t.Parallel()
	d := newSealTest(t)
	d.restart(2)
	d.awaitReady(2)

	d.writePassphrase(wrongPassphrase)
	d.restart(0)
	d.tpm.kill()
	d.restart(1)
	d.requireSealedFor(0, "cannot decrypt the keyring")
	d.requireSealedFor(1, d.tpm.socket())
	require.Eventually(
		t,
		func() bool { leader, _ := d.currentLeader(); return leader == 2 },
		patience,
		20*time.Millisecond,
		"a sealed node still leads",
	)
	d.requireServes()

	d.requireServesWithoutKMS(2)
	pids := []int{d.PID(0), d.PID(1)}
	d.writePassphrase(rightPassphrase)
	d.tpm.start()
	d.awaitReady(0)
	d.awaitReady(1)
	require.Equal(t, pids[0], d.PID(0))
	require.Equal(t, pids[1], d.PID(1))
	d.awaitLog(0, "msg=unsealed")

	d.requireServesWithoutTPM(1)
	d.requireUnsealsOnceKMSRuns(2)
	d.requireNothingSecret()
}

// requireServesWithoutKMS requires that the leader allocates without its KMS plugin. Only rotation,
// which needs the plugin, fails with a reason.
func (d *sealTest) requireServesWithoutKMS(leader int) {
	d.t.Helper()
	requireRotationFails := func(reason string) {
		began := time.Now()
		var p wire.Problem
		require.NoError(d.t,
			json.Unmarshal(d.ask(leader, http.MethodPost, "/v1/seal/rotate", http.StatusServiceUnavailable), &p))
		require.Equal(d.t, "sealed", p.Type)
		require.Contains(d.t, p.Detail, reason)
		require.Contains(d.t, p.Detail, d.kms.socket())
		require.Less(d.t, time.Since(began), 20*time.Second)
	}
	d.kms.kill()
	requireRotationFails("connect")
	d.awaitReady(leader)
	d.requireServes()
	d.kms.start()
	require.NoError(d.t, d.kms.cmd.Process.Signal(syscall.SIGSTOP))
	requireRotationFails("no answer within")
	d.awaitReady(leader)
	d.requireServes()
	require.NoError(d.t, d.kms.cmd.Process.Signal(syscall.SIGCONT))
	d.ask(leader, http.MethodPost, "/v1/seal/rotate", http.StatusNoContent)
}

// requireServesWithoutTPM requires that a running node stays ready without its TPM, and that seal
// verify reports the missing TPM.
func (d *sealTest) requireServesWithoutTPM(i int) {
	d.t.Helper()
	verify := func() wire.SealVerified {
		var v wire.SealVerification
		require.NoError(d.t, json.Unmarshal(d.ask(i, http.MethodPost, "/v1/seal/verify", http.StatusOK), &v))
		require.Len(d.t, v.Keys, 1)
		return v.Keys[0]
	}
	// Dropping the old data key changes the keyring, which this node must open with its TPM.
	require.Eventually(d.t, func() bool {
		var s wire.Seal
		return json.Unmarshal(d.ask(i, http.MethodGet, "/v1/seal", http.StatusOK), &s) == nil && len(s.Terms) == 1
	}, patience, 20*time.Millisecond, "the old data key is still in use")
	require.True(d.t, verify().Ok)
	d.tpm.kill()
	v := verify()
	require.False(d.t, v.Ok)
	require.Contains(d.t, v.Detail, d.tpm.socket())
	d.awaitReady(i)
	d.requireServes()
	d.tpm.start()
	require.True(d.t, verify().Ok)
}

// requireUnsealsOnceKMSRuns requires that a node which starts before its KMS plugin is sealed, and
// unseals automatically when the plugin runs.
func (d *sealTest) requireUnsealsOnceKMSRuns(i int) {
	d.t.Helper()
	d.kms.kill()
	d.restart(i)
	d.requireSealedFor(i, d.kms.socket())
	d.awaitLeader(d.t)
	leader, term := d.currentLeader()
	require.NotEqual(d.t, i, leader)
	d.requireServes()
	d.kms.start()
	d.awaitReady(i)
	leaderAfter, termAfter := d.currentLeader()
	require.Equal(d.t, leader, leaderAfter)
	require.Equal(d.t, term, termAfter)
}

// requireNothingSecret searches answers, logs and data folders for the keys.
func (d *sealTest) requireNothingSecret() {
	d.t.Helper()
	searched := map[string][]byte{"answers": []byte(d.answers.String())}
	for i := range 3 {
		require.NoError(d.t,
			filepath.WalkDir(d.Path(nodeName(i)), func(path string, entry fs.DirEntry, err error) error {
				if err != nil || entry.IsDir() {
					return err
				}
				searched[path], err = os.ReadFile(path) //nolint:gosec // only the test writes to its folder
				return err
			}))
	}
	require.NotEmpty(d.t, searched[d.LogFile(0)])
	for place, content := range searched {
		for _, s := range d.secrets {
			require.False(d.t, s.foundIn(content), "the %s is in %s", s.name, place)
		}
	}
}

// sealedOnly reports whether a node is not ready only because it is sealed, for this reason.
func sealedOnly(r wire.Readiness, reason string) bool {
	isSealed := false
	for _, c := range r.Checks {
		switch {
		case c.Name == "unsealed":
			isSealed = !c.Ok && strings.Contains(c.Detail, reason)
		case c.Name == "key-encryption-keys": // reports the same for a restart
		case !c.Ok:
			return false
		}
	}
	return isSealed
}
