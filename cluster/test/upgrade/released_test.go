//go:build integration

package upgrade

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/test/programs"
)

var (
	// growingLists match lists that get new elements while a cluster runs, or when it raises its
	// feature level.
	growingLists = regexp.MustCompile(
		`^\./v1/(audit\.records|seal\.keys\[\d+\]\.nodes|restore\.disputes\[\d+\]\.details)$`)
	// runtimeValues match values that change with every start, with time or with new blocks, or
	// that only the leader knows.
	runtimeValues = regexp.MustCompile(`\.(appliedIndex|ageMs|leaseEndsInMs|recipient|leader|lag|api|depositEvents)$` +
		`|^\./v1/pools\.pools\[\d+\]\.(keysLackingCopies|unservedKeys|pods\[\d+\]\.results)$` +
		`|^\./v1/tokens\.tokens\[\d+\]\.lastUsed$` +
		`|^\./v1/(audit\.head|cluster\.(term|` +
		`featureLevel)|cluster\.nodes\[\d\]\.(sealed|silent)|deposits\.funds|seal\.node)$`)
	// waitReason matches the reason for which the cloud waits: its Kubernetes no longer exists.
	waitReason = regexp.MustCompile(`/status\.clusters\[0\]\.reason$`)
	// importedKeys matches a number that included the secrets of logical clouds before 0.10.0. The
	// number of all secrets is still compared.
	importedKeys = regexp.MustCompile(`^\./v1/seal\.terms\[\d+\]\.importedKeys$`)
	// displayText matches text for people. It can change, unlike codes.
	displayText = regexp.MustCompile(`\.(restsUntil|endedBy)$`)
)

// This version opens the data folders of three members of the released version, without losses. The
// last one has a snapshot and the end of the log, the others have the whole log. Two members
// work before the third returns.
func TestReleasedFoldersOpen(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, from release) {
		t.Helper()
		c := openReleased(t, from)
		if from.recordsJustified() {
			c.requireJustifiedEpochs()
		}
		if from.countsLosses() {
			c.requireStoredDefaults()
		}
		c.startChain()
		c.startTwoOfThree()
		c.start()
		for _, api := range c.nodes.APIs() {
			c.requireSameAnswers(api, readAnswers(t, from.file(answersFile)), runtimeValues,
				waitReason, displayText, importedKeys)
		}
		c.must("audit", "verify")
		if from.hasPools() {
			c.requirePauses()
		}
		if from.carriesBlocks() {
			c.requireCarriedBlocks()
		}
		if from.holdsPayments() {
			c.requireHeldPayments()
		}
		if from.keepsRevocations() {
			c.requireRevocations("shop/waiting")
			c.requireNetwork()
		}
		if from.keepsKeyHistories() {
			c.requireKeyHistory()
		}
		if from.knowsGenesis() {
			c.requireAssumedSource()
		}
		if from.erasesKeys() {
			c.requireErasures()
		}
		if from.countsLosses() {
			c.requireLosses()
		}
		c.requireSecrets()
		if from.hasSigner() {
			c.requireSigningHistory()
		}
		if from.hasPools() {
			c.requireTokenLimits()
			c.requireNewOffers()
			signWithSharedKey(t, c.nodes)
		}
	})
}

// requireSigningHistory requires that the key refuses a slot of the recorded time, and signs a
// present one.
func (c *cluster) requireSigningHistory() {
	c.t.Helper()
	key, signer := allocateRemote(c.t, c.nodes, c.client, "remote")
	chain := c.nodes.Beacon()
	_, err := signer.Sign(c.t.Context(), key, chain.Block(signedSlot, 1))
	require.ErrorContains(c.t, err, "412")
	_, err = signer.Sign(c.t.Context(), key, chain.Block(chain.Slot(time.Now()), 0))
	require.NoError(c.t, err, "its history is known")
}

// A backup of the released version is restored into a new cluster of this version, with the
// same outcome as in the released version.
func TestReleasedBackupIsRestored(t *testing.T) {
	t.Parallel()
	forEachRelease(t, restoreReleasedBackup)
}

func restoreReleasedBackup(t *testing.T, from release) {
	t.Helper()
	c := openReleased(t, from, "n1", "n2", "n3")
	c.startChain()
	c.start()
	empty, err := c.client.Cluster(t.Context())
	require.NoError(t, err)
	c.must("restore", from.file(backupFile), "--replace-cluster", empty.ClusterID, "--yes")
	c.confirmRestore()
	// Members, clouds' keys, and values that depend on the time of the restore differ. The recorded
	// leader can still have shown why deposits waited before they were resumed.
	others := regexp.MustCompile(`^\./v1/(cluster|seal|restore|` +
		`audit)\.|\.(fence|since|time|revision|generation|requestName|commonName)$` +
		`|\.(instance|statusctxid|resources\[\d\]\.name)$|^\./v1/deposits\.waiting$`)
	restored := readAnswers(t, from.file(restoredFile))
	dropPausesFromAfterTheBackup(restored)
	dropRejectedFeeRecipients(restored)
	c.requireSameAnswers(c.nodes.APIs()[0], restored, runtimeValues, waitReason, displayText, others)
	require.Equal(t, history(t, restored), history(t, readAll(t, c.nodes.APIs()[0], c.nodes.AdminToken())))
	c.must("audit", "verify")
	if from.carriesBlocks() {
		c.requireCarriedBlocks()
	}
	if from.keepsRevocations() {
		c.requireRevocations()
		c.requireNetwork()
	}
	if from.keepsKeyHistories() {
		c.requireKeyHistory()
	}
	if from.erasesKeys() {
		c.requireErasures()
	}
	if from.countsLosses() {
		c.requireLosses()
	}
	c.requireSecrets()
}

// dropPausesFromAfterTheBackup removes the pauses of keys whose keystores left the cluster after
// the backup. The release restored the backup over that cluster, but an empty one cannot know of
// them.
func dropPausesFromAfterTheBackup(a answers) {
	isLater := func(pause any) bool { return strings.Contains(fmt.Sprint(pause), "/after-the-backup ") }
	if answer, has := a["/v1/signing/pauses"].(map[string]any); has {
		pauses, _ := answer["pauses"].([]any)
		answer["pauses"] = slices.DeleteFunc(pauses, isLater)
	}
	page, _ := a["/v1/keys"].(map[string]any)
	keys, _ := page["keys"].([]any)
	for _, k := range keys {
		if key, _ := k.(map[string]any); isLater(key["pause"]) {
			delete(key, "pause")
		}
	}
}

// dropRejectedFeeRecipients gives the backup's version of each pool the address that the pool pays.
// The releases offered an address there that an operator had rejected before the backup.
func dropRejectedFeeRecipients(a answers) {
	page, _ := a["/v1/pools"].(map[string]any)
	pools, _ := page["pools"].([]any)
	for _, p := range pools {
		pool, _ := p.(map[string]any)
		spec, _ := pool["spec"].(map[string]any)
		if saved, _ := pool["backupSpec"].(map[string]any); saved["feeRecipient"] != nil {
			saved["feeRecipient"] = spec["feeRecipient"]
		}
	}
}

// openReleased prepares a copy of the released folder without some of its files.
func openReleased(t *testing.T, from release, without ...string) *cluster {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "cluster")
	unpack(t, from.file(foldersFile), dir)
	for _, name := range without {
		require.NoError(t, os.RemoveAll(filepath.Join(dir, name)))
	}
	if len(without) == members {
		// new members can use other ports, so that both tests can run concurrently
		file := filepath.Join(dir, "launcher.json")
		launcher, err := os.ReadFile(file)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(file,
			bytes.ReplaceAll(launcher, []byte(" "+from.ports+"1"), []byte(" "+from.ports+"5")), 0o600))
	}
	return openCluster(t, from, dir, programs.Path(t, "keysteward"))
}

// readAnswers reads the answers of the released version.
func readAnswers(t *testing.T, file string) (a answers) {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	require.NoError(t, decoder.Decode(&a))
	return a
}

// history returns the audit records before the end of the last restore.
func history(t *testing.T, a answers) []any {
	t.Helper()
	records := a["/v1/audit"].(map[string]any)["records"].([]any) //nolint:forcetypeassert // a panic fails the test
	for i, r := range slices.Backward(records) {
		if r.(map[string]any)["action"] == "restore.finish" { //nolint:forcetypeassert // as above
			return records[:i]
		}
	}
	t.Fatal("there was no restore")
	return nil
}

// requireSameAnswers waits until a node's answers contain those of the released version, except for
// paths that match except.
func (c *cluster) requireSameAnswers(api string, before answers, except ...*regexp.Regexp) {
	t := c.t
	t.Helper()
	var differences []string
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		// members announce their keys and addresses after the start
		now := readAll(t, api, c.nodes.AdminToken())
		differences = missing(map[string]any(before), map[string]any(now), "", growingLists, except...)
		if len(differences) == 0 {
			return
		}
	}
	t.Fatalf("answers of %s differ from the released version:\n%s", api, strings.Join(differences, "\n"))
}

// requireSecrets allocates all keys that pods can get as keystores. It requires that each secret
// matches its public key, and that this needs no new deposits.
func (c *cluster) requireSecrets() {
	t := c.t
	t.Helper()
	c.resumeAll() // A pause withholds keystores.
	deposits := c.deposits()
	assignments, err := c.client.Assignments(t.Context(), wire.ConsistencyLinearizable)
	require.NoError(t, err)
	var have []string
	for _, a := range assignments.Assignments {
		switch {
		case a.Pool == "shared":
		case a.Pod == "resting":
			require.NoError(t, c.client.Release(t.Context(),
				client.ReleaseOptions{
					Namespace:      a.Namespace,
					Pod:            a.Pod,
					PodUID:         a.PodUID,
					Fence:          a.Fence,
					ConfirmStopped: true,
				}))
		case strings.HasPrefix(a.Pod, "remote"):
			have = append(have, a.Keys...)
		default:
			have = append(have, c.secrets(a.Pool, a.Pod, a.PodUID, len(a.Keys))...)
		}
	}
	have = append(have, c.secrets("", "resting", "its-next-uid", 1)...)
	if c.from.hasPools() {
		c.placeAdoptedKeys()
	}
	c.must("keys", "confirm-stopped", "--all-adopted")
	c.must("keys", "confirm-stopped", "--all-imported", "--without-deposit")
	var all []string
	others := map[string]int{} // The number of keys without a pod, by pool.
	for key, err := range c.client.Keys(t.Context(), "") {
		require.NoError(t, err)
		if key.State == wire.KeyStateRetired || key.State == wire.KeyStateOffered || key.Pool == "shared" {
			continue
		}
		all = append(all, key.Pubkey)
		if !slices.Contains(have, key.Pubkey) {
			others[key.Pool]++
		}
	}
	for pool, n := range others {
		pod := "all-others-of-" + cmp.Or(pool, client.DefaultPool)
		have = append(have, c.secrets(pool, pod, pod+"-uid", n)...)
	}
	slices.Sort(have)
	slices.Sort(all)
	require.Equal(t, all, have)
	require.Equal(t, deposits, c.deposits(), "no new deposits")
}

func (c *cluster) resumeAll() {
	c.t.Helper()
	pauses, err := c.client.Pauses(c.t.Context())
	require.NoError(c.t, err)
	for _, p := range pauses.Pauses {
		target := map[string][]string{
			"all":  {"--all"},
			"pool": {"--pool", p.Name},
			"pod":  {"--pod", p.Name},
			"key":  {p.Name, "--confirm-stopped"},
		}
		c.must("resume", target[p.Scope]...)
	}
}

// placeAdoptedKeys moves the keys that the restore found on the chain into the pool default, which
// paid for them.
func (c *cluster) placeAdoptedKeys() {
	c.t.Helper()
	for key, err := range c.client.Keys(c.t.Context(), "") {
		require.NoError(c.t, err)
		if key.Pool != "(none)" {
			continue
		}
		require.NoError(c.t, c.client.Pool(client.DefaultPool).MoveKeys(c.t.Context(), []string{key.Pubkey}))
	}
}

// secrets returns the public keys of the secrets that a pod gets.
func (c *cluster) secrets(pool, pod, uid string, n int) (public []string) {
	c.t.Helper()
	options := client.AllocateOptions{Namespace: "upgrade", Pod: pod, PodUID: uid, Keys: int64(n), Pool: pool}
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	set, err := c.client.AllocateKeys(ctx, options, nil)
	require.NoError(c.t, err)
	defer set.Zero()
	for _, key := range set.Keys {
		require.Equal(c.t, key.PublicKey, key.Secret.PublicKey())
		public = append(public, key.PublicKey.String())
	}
	return public
}

func (c *cluster) deposits() int {
	c.t.Helper()
	page, err := c.client.DepositPage(c.t.Context(), "", "")
	require.NoError(c.t, err)
	return len(page.Deposits)
}
