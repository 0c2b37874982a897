//go:build integration && record

package upgrade

import (
	"archive/tar"
	"encoding/json"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/failpoint"
)

// settings of the recorded cluster; P stands for the first digits of the release's ports.
const settings = `{"version": 1, "nodes": 3, "ports": {"api": [P21, P22, P23], "raft": [P11, P12, P13], "chain": P31}}`

// TestRecord writes the data of the newest release. README.md in testdata has the command.
func TestRecord(t *testing.T) {
	t.Parallel()
	from := releases[len(releases)-1]
	dir := filepath.Join(t.TempDir(), "cluster")
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "launcher.json"),
		[]byte(strings.ReplaceAll(settings, "P", from.ports)), 0o600))
	program := from.program(t)
	r := &recording{cluster: openCluster(t, from, dir, program), program: program}
	r.offerSignIn()
	r.startChain()
	r.start()
	r.awaitLevel()
	r.createTokens()
	r.sign(signedSlot - 100)
	r.exportAndTopUp()
	r.createPools()
	r.createPauses()
	r.createSafeguards()
	r.createBuilders()
	r.createSuspensions()
	r.setNetwork()
	r.useBeaconNode()
	r.restoreOverBlocks()
	r.must("deposits", "resume")
	r.createPoolTokens("-suspended")
	r.retireInPod()
	r.eraseKeys()
	erase := r.exportForErasure()
	r.loseKeys()
	r.createKeys()
	r.createClouds()
	r.adoptNamespace()
	r.must("seal", "rotate")
	r.createBackup()
	r.allocate("after-the-backup", 4)
	r.restoreBackup("--hold-deposits")
	r.must("deposits", "resume")
	r.writeAnswers(restoredFile)
	r.narrowCloud()
	erase()
	r.restoreOverOffers()
	r.allocateDespitePause("treasury", "treasury", 2)
	r.allocateFrom("customer", "customer", 1)
	r.createPoolTokens("")
	signWithSharedKey(t, r.nodes)
	r.allocate("held", 2)
	r.lease(r.allocate("leased", 1))
	r.endUnknownHistory()
	r.assumeSource()
	r.awaitReturnedKey()
	r.createTenantData()
	r.must("tokens", "create", "colleague", "--cloud", "shop/described", "--expires-in", "36500d")
	r.must("tokens", "create", "new", "--role", "viewer", "--expires-in", "36500d")
	r.writeSnapshot()
	r.writeAnswers(answersFile)
	for i := range members {
		require.NoError(t, r.nodes.Signal(i, syscall.SIGTERM))
		require.NoError(t, r.nodes.AwaitEnd(t.Context(), i))
	}
	require.NoError(t, r.chain.Close())
	pack(t, dir, from.file(foldersFile))
}

// recording is a cluster of the released version that gets data of every kind.
type recording struct {
	*cluster

	program string
}

// offerSignIn names a provider, without which a cloud can have no identities. The provider does not
// run.
func (r *recording) offerSignIn() {
	r.t.Helper()
	roles := filepath.Join(r.t.TempDir(), "roles")
	require.NoError(r.t, os.WriteFile(roles, []byte(`{"users": [{"group": "staff", "role": "user"}]}`), 0o600))
	r.flags = []string{
		"--oidc-issuer", "https://127.0.0.1:" + r.from.ports + "43",
		"--oidc-client-id", "keysteward", "--oidc-roles", roles,
		"--oidc-redirect-url", "https://127.0.0.1:" + r.from.ports + "21/v1/session/oidc/callback",
	}
}

// awaitIdle waits until the state no longer changes: every deposit is final, the clouds wait for
// Kubernetes, the pod of the shared pool is silent, and all members have announced their
// key-encryption keys.
func (r *recording) awaitIdle() {
	r.t.Helper()
	r.await("no pending work", func() bool {
		page, err := r.client.DepositPage(r.t.Context(), "", "")
		if err != nil || page.Counts["final"] != int64(len(page.Deposits)) {
			return false
		}
		if page.Waiting.Code != "" && page.Waiting.Code != "stopped" {
			return false
		}
		for _, name := range []string{"waiting", tenantCloud} {
			cloud, err := r.client.CloudStatus(r.t.Context(), "shop", name)
			if err != nil || cloud.Clusters[0].Reason.Code == "" || cloud.Clusters[0].Step != "request" {
				return false
			}
		}
		shared, err := r.client.Pool("shared").Get(r.t.Context())
		if err != nil || slices.ContainsFunc(shared.Pods, func(p wire.PoolPod) bool { return p.State != "silent" }) {
			return false
		}
		of, err := r.client.Seal(r.t.Context())
		for _, node := range of {
			for _, key := range node.Seal.Keys {
				if len(key.Nodes) != members {
					return false
				}
			}
		}
		return err == nil && len(of) == members
	})
}

func (r *recording) leader() (api string) {
	r.t.Helper()
	r.await("a leader", func() bool {
		c, err := r.client.Cluster(r.t.Context())
		for _, n := range c.Nodes {
			if err == nil && n.ID == c.Leader {
				api = n.API
			}
		}
		return api != ""
	})
	return api
}

// allocate allocates n keys to a pod.
func (r *recording) allocate(pod string, n int64) *wire.Allocation {
	r.t.Helper()
	a, err := allocate(r.t.Context(), r.client, pod, n)
	require.NoError(r.t, err)
	return a
}

func (r *recording) release(a *wire.Allocation, confirm bool) {
	r.t.Helper()
	require.NoError(r.t, r.client.Release(r.t.Context(), client.ReleaseOptions{
		Namespace: a.Namespace, Pod: a.Pod, PodUID: a.PodUID, Fence: a.Fence, ConfirmStopped: confirm,
	}))
}

func (r *recording) createBackup() {
	r.t.Helper()
	file := r.from.file(backupFile)
	require.NoError(r.t, os.RemoveAll(file))
	r.must("backup", "--output", file)
}

// restoreBackup suspends tokens, and adopts keys whose deposits are newer than the backup.
func (r *recording) restoreBackup(confirmationFlags ...string) {
	r.t.Helper()
	r.must("restore", r.from.file(backupFile), "--force-older", "--yes")
	r.confirmRestore(confirmationFlags...)
}

func (r *recording) writeAnswers(file string) {
	r.t.Helper()
	r.awaitIdle()
	text, err := json.MarshalIndent(readAll(r.t, r.leader(), r.nodes.AdminToken()), "", " ")
	require.NoError(r.t, err)
	require.NoError(r.t, os.WriteFile(r.from.file(file), append(text, '\n'), 0o600))
}

func (r *recording) lease(a *wire.Allocation) {
	r.t.Helper()
	_, err := r.client.RenewLease(r.t.Context(), a.Namespace, a.Pod, a.PodUID, true)
	require.NoError(r.t, err)
}

// createKeys creates derived and imported keys in every permanent state.
func (r *recording) createKeys() {
	t := r.t
	t.Helper()
	r.allocate("held", 2)
	r.lease(r.allocate("leased", 1))
	r.release(r.allocate("resting", 2), false)
	free := r.allocate("free", 2)
	r.release(free, true)
	retired := validator.PublicKey{}
	require.NoError(t, retired.UnmarshalText([]byte(free.Keys[0])))
	_, err := r.client.RetireKey(t.Context(), retired, "for the test data", false)
	require.NoError(t, err)
	_, _, err = r.client.Allocate(t.Context(),
		wire.AllocationRequest{Namespace: "upgrade", Pod: "resting", PodUID: "its-next-uid", Keys: 1},
		0)
	require.NoError(t, err)

	secrets := make([]*validator.SecretKey, 3)
	for i := range secrets {
		secrets[i] = numberedSecret(t, byte(i+1))
	}
	_, err = r.client.ImportKeys(t.Context(), secrets, nil)
	require.NoError(t, err)
	for _, s := range secrets[:2] {
		key, err := r.client.Key(t.Context(), s.PublicKey())
		require.NoError(t, err)
		require.NoError(t, r.client.ConfirmStoppedWithoutDeposit(t.Context(), s.PublicKey(), key.Fence))
	}
	_, err = r.client.RetireKey(t.Context(), secrets[1].PublicKey(), "for the test data", true)
	require.NoError(t, err)
}

func (r *recording) awaitLevel() {
	r.t.Helper()
	r.await("the feature level", func() bool {
		c, err := r.client.Cluster(r.t.Context())
		return err == nil && c.FeatureLevel == r.from.level
	})
}

// sign gives a key with the remote signer a signing history.
func (r *recording) sign(slot int64) {
	r.t.Helper()
	key, signer := allocateRemote(r.t, r.nodes, r.client, "remote")
	for _, message := range [][]byte{r.nodes.Beacon().Attestation(slot, 0), r.nodes.Beacon().Block(slot, 0)} {
		_, err := signer.Sign(r.t.Context(), key, message)
		require.NoError(r.t, err)
	}
}

// endUnknownHistory asks for attestations until the key signs again after the restore.
func (r *recording) endUnknownHistory() {
	r.t.Helper()
	key, signer := allocateRemote(r.t, r.nodes, r.client, "remote")
	chain := r.nodes.Beacon()
	r.await("a signature", func() bool {
		_, err := signer.Sign(r.t.Context(), key, chain.Attestation(chain.Slot(time.Now()), 0))
		return err == nil
	})
}

func (r *recording) exportAndTopUp() {
	r.t.Helper()
	a := r.allocate("exported", 1)
	r.must("deposits", "top-up", a.Keys[0], "--amount-eth", "1.5", "--yes", "--wait")
	r.release(a, true)
	r.export(a.Keys[0])
}

func (r *recording) export(pubkey string) {
	r.t.Helper()
	r.must("keys", "export", pubkey, "--out", filepath.Join(r.t.TempDir(), "exported"), "--layout", "teku", "--yes")
}

func (r *recording) createTokens() {
	r.t.Helper()
	r.must("tokens", "create", "limited", "--role", "operator", "--namespace", "upgrade",
		"--project", "shop", "--expires-in", "36500d")
	created := wire.Token{}
	require.NoError(r.t,
		json.Unmarshal([]byte(r.must("tokens", "create", "revoked", "--role", "admin", "--output", "json")), &created))
	r.must("tokens", "revoke", created.ID)
}

func named(name string) wire.ObjectMetadata {
	return wire.ObjectMetadata{Name: name, Description: "for the test data"}
}

// createClouds creates a logical cloud that is not instantiated, one that waits for an unreachable
// Kubernetes, and one that has an identity and a team, and keeps its namespace.
func (r *recording) createClouds() {
	t := r.t
	ctx := r.t.Context()
	c := r.client
	t.Helper()
	_, err := c.ClusterProviders().Create(ctx, wire.ClusterProvider{Metadata: named("acme")})
	require.NoError(t, err)
	_, err = c.KubernetesClusters("acme").
		Register(ctx, named("us"), []byte(`{"apiVersion": "v1", "kind": "Config", "current-context": "c",
		"clusters": [{"name": "c", "cluster": {"server": "https://127.0.0.1:19342"}}],
		"users": [{"name": "u", "user": {"token": `+
			`"made-for-the-test"}}],
		"contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}]}`))
	require.NoError(t, err)
	_, err = c.Projects().Create(ctx, wire.Project{Metadata: named("shop")})
	require.NoError(t, err)
	r.createCloud("described", "us")
	r.createCloud("waiting", "us")
	_, err = c.LogicalClouds("shop").Create(ctx, wire.LogicalCloud{Metadata: named("kept"), Spec: wire.LogicalCloudSpec{
		Namespace:     "kept",
		User:          wire.CloudUser{UserName: "alice"},
		KeepNamespace: new(true),
		Annotations:   map[string]string{"owner": "shop"},
		Users:         []string{"web"},
		Identities:    map[string]wire.CloudIdentity{"alice": {Email: "alice@example.org"}, "web": {Group: "team-web"}},
	}})
	require.NoError(t, err)
	_, err = c.Act(ctx, "shop", "waiting", client.Instantiate)
	require.NoError(t, err)
	r.await("the cloud has a key", func() bool {
		s, err := c.CloudStatus(ctx, "shop", "waiting")
		return err == nil && s.CommonName != "" && s.Clusters[0].Reason.Code == "cluster-unreachable"
	})
}

// createCloud creates a cloud with one object of each kind.
func (r *recording) createCloud(cloud, cluster string) {
	t := r.t
	ctx := r.t.Context()
	c := r.client
	t.Helper()
	_, err := c.LogicalClouds("shop").Create(ctx, wire.LogicalCloud{Metadata: named(cloud), Spec: wire.LogicalCloudSpec{
		Namespace:         cloud,
		Labels:            map[string]string{"team": cloud},
		User:              wire.CloudUser{UserName: "alice"},
		ExpirationSeconds: 315360000,
		DefaultRequests:   map[string]string{"cpu": "100m"},
		DefaultLimits:     map[string]string{"cpu": "500m", "memory": "512Mi"},
	}})
	require.NoError(t, err)
	_, err = c.References("shop", cloud).Create(ctx, wire.ClusterReference{
		Metadata: named(cluster), Spec: wire.ClusterReferenceSpec{ClusterProvider: "acme", Cluster: cluster},
	})
	require.NoError(t, err)
	_, err = c.Permissions("shop", cloud).Create(ctx, wire.UserPermission{
		Metadata: named("pods"), Spec: wire.UserPermissionSpec{
			Namespace: cloud, APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"get", "list"},
		},
	})
	require.NoError(t, err)
	_, err = c.Quotas("shop", cloud).Create(ctx, wire.ClusterQuota{
		Metadata: named("small"),
		Spec:     map[string]string{"limits.cpu": "4"},
	})
	require.NoError(t, err)
	var pairs wire.KeyValues
	require.NoError(t,
		json.Unmarshal([]byte(`{"metadata": {"name": "colors"}, "spec": {"kv": [{"sky": "blue"}]}}`), &pairs))
	_, err = c.KeyValues("shop", cloud).Create(ctx, pairs)
	require.NoError(t, err)
}

// writeSnapshot makes one node write a snapshot and truncate its log. This needs failpoints,
// because there are too few entries. The other nodes keep the whole log.
func (r *recording) writeSnapshot() {
	t := r.t
	t.Helper()
	points := failpoint.Folder(t.TempDir())
	require.NoError(t, points.SnapshotOften())
	r.nodes.Use(r.from.program(t, "failpoints"))
	r.start(failpoint.Variable + "=" + string(points)) // affects only nodes that start later
	r.restart(2)
	r.await("there is a snapshot", func() bool {
		found, _ := filepath.Glob(filepath.Join(r.nodes.DataDir(2), "snapshots", "*", "meta.sha256"))
		return len(found) > 0
	})
	r.nodes.Use(r.program)
	r.restart(2)
}

func (r *recording) restart(i int) {
	r.t.Helper()
	require.NoError(r.t, r.nodes.Signal(i, syscall.SIGTERM))
	require.NoError(r.t, r.nodes.AwaitEnd(r.t.Context(), i))
	require.NoError(r.t, r.nodes.StartNode(r.t.Context(), i))
	require.NoError(r.t, r.nodes.AwaitReady(r.t.Context()))
}

// pack writes an archive of a folder without logs and files that only a running cluster needs.
func pack(t *testing.T, dir, archive string) {
	t.Helper()
	file, err := os.Create(archive)
	require.NoError(t, err)
	compressed, err := zstd.NewWriter(file, zstd.WithEncoderLevel(zstd.SpeedBestCompression),
		zstd.WithWindowSize(window))
	require.NoError(t, err)
	out := tar.NewWriter(compressed)
	omitted := []string{"log", "lock", "cluster.json"}
	require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || slices.Contains(omitted, d.Name()) {
			return err
		}
		name, err := filepath.Rel(dir, path)
		require.NoError(t, err)
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NoError(t, out.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(content))}))
		_, err = out.Write(content)
		return err
	}))
	require.NoError(t, out.Close())
	require.NoError(t, compressed.Close())
	require.NoError(t, file.Close())
}
