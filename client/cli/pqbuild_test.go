package cli

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
)

// buildSite is a cluster with validators of its seed, their plan, and a builder's folder.
type buildSite struct {
	*clienttest.Cluster
	t            *testing.T
	plan         pqfile.Plan
	file, folder string
}

type buildResult struct {
	Built, Skipped           []string
	UploadedCaches, NotBuilt int
}

func newBuildSite(t *testing.T, nodes int, validators uint64) *buildSite {
	t.Helper()
	s := &buildSite{Cluster: clienttest.Start(t, nodes), t: t, folder: filepath.Join(t.TempDir(), "out")}
	s.AdoptOnNetwork(validators)
	s.plan.ChainID = clienttest.ChainID
	for i := range validators {
		s.plan.Entries = append(s.plan.Entries, pqfile.Entry{Pubkey: s.Key(i).PublicKey(), Account: i})
	}
	s.file = writeFile(t, string(s.plan.Encode()))
	return s
}

func (s *buildSite) line(flags string) string {
	return fmt.Sprintf("pq build %s --leaves 16 --out %s %s", s.file, s.folder, flags)
}

func (s *buildSite) build(flags string) (result buildResult) {
	s.t.Helper()
	require.NoError(s.t, json.Unmarshal([]byte(at(s.Cluster).prints(s.t, s.line(flags+" --output json"))), &result))
	return result
}

func (s *buildSite) files(folder, pattern string) []string {
	s.t.Helper()
	names, err := filepath.Glob(filepath.Join(folder, pattern))
	require.NoError(s.t, err)
	return names
}

func (s *buildSite) emptyFolder(folder string) {
	for _, name := range s.files(folder, "*") {
		assert.NoError(s.t, os.RemoveAll(name))
	}
}

func (s *buildSite) disclosures() (n int) {
	for _, r := range s.Requests() {
		if r.Path == "/v1/pq/seeds" && r.Query == "" {
			n++
		}
	}
	return n
}

func isTreesRequest(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, "/v1/pq/keys/") }

func TestBuildStoresEachKeyOnceAndWritesNoSecret(t *testing.T) {
	t.Parallel()
	s := newBuildSite(t, 1, 3)
	s.plan.Entries[2] = pqfile.Entry{Pubkey: s.plan.Entries[2].Pubkey, Target: &s.plan.Entries[0].Pubkey}
	s.file = writeFile(t, string(s.plan.Encode()))
	got := at(s.Cluster).run(t, strings.Fields(s.line(""))...)
	require.Zero(t, got.code, got.err)
	require.Contains(t, got.out, "2 keys built, 0 built or imported before")
	require.Contains(t, got.out, "keysteward pq register "+s.file)
	require.Len(t, s.files(s.folder, "*"), 4, "two caches of each key, and no checkpoint")

	seed, err := leanxmss.DeriveAccountSeed(bytes.Repeat([]byte{7}, 64), leanxmss.Path{ChainID: clienttest.ChainID})
	require.NoError(t, err)
	want, err := leanxmss.Build(t.Context(), seed, leanxmss.Size{XMSS: 4, VRF: 4}, leanxmss.Options{})
	require.NoError(t, err)
	require.Contains(t, got.err, want.Key.PublicKey.String())
	secret, err := seed.Bytes()
	require.NoError(t, err)
	require.NotContains(t, got.out+got.err, hex.EncodeToString(secret))

	again := s.build("")
	require.Empty(t, again.Built)
	require.Len(t, again.Skipped, 2)
	require.Equal(t, 2, s.disclosures())
	require.Contains(t, at(s.Cluster).run(t, strings.Fields(s.line("--leaves 32"))...).err, "kept 2 built keys")
}

func TestShardsDivideAPlanEvenlyInAnyOrder(t *testing.T) {
	t.Parallel()
	s := newBuildSite(t, 1, 7)
	first := s.build("--shard 1/3")
	require.Len(t, first.Built, 2)
	require.Equal(t, 5, first.NotBuilt)
	slices.Reverse(s.plan.Entries[1:])
	s.file = writeFile(t, string(s.plan.Encode()))
	require.Equal(t, first.Built, s.build("--shard 1/3").Skipped)
	require.Contains(t, at(s.Cluster).prints(t, s.line("--shard 2/3")), "still lacks 3 keys of other shards")
	last := s.build("--shard 3/3")
	require.Zero(t, last.NotBuilt)
	require.Equal(t, last.Built, s.build("--shard 0/3").Skipped)
	require.Equal(t, 7, s.disclosures())
}

func TestWrongBuildChangesNothing(t *testing.T) {
	t.Parallel()
	s := newBuildSite(t, 1, 2)
	sh := at(s.Cluster)
	for _, flag := range []string{
		"--shard=4/3", "--shard=0/0", "--shard=-1/2", "--shard=1", "--shard=",
		"--leaves=0", "--leaves=1", "--leaves=1000", "--leaves=8589934592", "--out=",
	} {
		name, _, _ := strings.Cut(flag, "=")
		sh.rejects(t, s.line(flag), ExitUsage, name)
	}
	sh.rejects(t, s.line("--out "+s.file), ExitFailure, "nothing was built")
	for want, change := range map[string]func(*pqfile.Plan){
		"the plan is for chain 1,": func(p *pqfile.Plan) { p.ChainID = 1 },
		"but its account is 1":     func(p *pqfile.Plan) { p.Entries[1].Account = 9 },
		"does not exist":           func(p *pqfile.Plan) { p.Entries[1].Pubkey = s.Key(9).PublicKey() },
	} {
		plan := pqfile.Plan{ChainID: s.plan.ChainID, Entries: slices.Clone(s.plan.Entries)}
		change(&plan)
		s.file = writeFile(t, string(plan.Encode()))
		sh.rejects(t, s.line("--shard 0/2"), ExitFailure, want)
	}
	require.Zero(t, s.disclosures())
	require.NoDirExists(t, s.folder)
}

func TestBuildDoesNotBeginWithoutRoom(t *testing.T) {
	t.Parallel()
	s := newBuildSite(t, 1, 2)
	s.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/pq/room" {
			return false
		}
		clienttest.Problem(w, http.StatusInsufficientStorage, "no-space", "no room for "+r.URL.RawQuery)
		return true
	}
	size := leanxmss.Size{XMSS: 4, VRF: 4}
	allShards := 2 * (leanxmss.XMSS.CacheLength(size) + leanxmss.VRF.CacheLength(size))
	at(s.Cluster).rejects(t, s.line("--shard 1/2"), ExitFailure, fmt.Sprint("no room for bytes=", allShards))
	require.Zero(t, s.disclosures())
}

func TestStoppedBuildContinuesFromItsCheckpoint(t *testing.T) {
	t.Parallel()
	s := newBuildSite(t, 1, 2)
	ctx, stop := context.WithCancel(t.Context())
	s.Intercept = func(_ int, _ http.ResponseWriter, r *http.Request) bool {
		isLast := isTreesRequest(r) && ctx.Err() == nil
		if isLast {
			stop()
			panic(http.ErrAbortHandler)
		}
		return false
	}
	sh := at(s.Cluster)
	sh.ctx = ctx
	require.Contains(t, sh.run(t, strings.Fields(s.line(""))...).err, "repeat the command to continue")
	require.Len(t, s.files(s.folder, "*.checkpoint"), 1)
	require.Equal(t, 1, s.disclosures(), "the second seed waits for its turn")

	got := at(s.Cluster).run(t, strings.Fields(s.line(""))...)
	require.Zero(t, got.code, got.err)
	require.Equal(t, 1, strings.Count(got.err, "continuing from a checkpoint at 100.0 %"), got.err)
	require.Empty(t, s.files(s.folder, "*.checkpoint"))
}

func TestBuildOutlastsTheLeaderThatHadItsCaches(t *testing.T) {
	t.Parallel()
	s := newBuildSite(t, 2, 1)
	var killed atomic.Bool
	s.Intercept = func(node int, _ http.ResponseWriter, r *http.Request) bool {
		if node == 0 && isTreesRequest(r) && !killed.Swap(true) {
			s.emptyFolder(s.CacheFolder)
			s.Lead(1)
		}
		if node == 0 && killed.Load() {
			panic(http.ErrAbortHandler)
		}
		return false
	}
	require.Len(t, s.build("").Built, 1)
	require.True(t, killed.Load())
	require.Equal(t, 1, s.disclosures())
}

func TestCheckpointStaysUntilAMajorityHasTheCaches(t *testing.T) {
	t.Parallel()
	s := newBuildSite(t, 1, 2)
	s.build("--shard 0/2")
	ctx, stop := context.WithCancel(t.Context())
	var questions atomic.Int64
	s.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/pq/missing-caches" || ctx.Err() != nil {
			return false
		}
		var list wire.PQCacheList
		for _, name := range s.files(s.folder, "*.xmsscache") {
			key := "0x" + strings.TrimPrefix(strings.TrimSuffix(filepath.Base(name), ".xmsscache"), "0x")
			list.Caches = append(list.Caches, wire.PQCache{PublicKey: key, Tree: wire.PQTreeXmss, Copies: 1})
		}
		if questions.Add(1) == 3 {
			stop()
		}
		clienttest.Answer(w, list)
		return true
	}
	sh := at(s.Cluster)
	sh.ctx = ctx
	require.NotZero(t, sh.run(t, strings.Fields(s.line("--shard 1/2"))...).code)
	require.Len(t, s.files(s.folder, "*.checkpoint"), 1)
	require.Len(t, s.build("").Skipped, 2)
	require.Empty(t, s.files(s.folder, "*.checkpoint"))
}

func TestBuildReplacesLostCaches(t *testing.T) {
	t.Parallel()
	s := newBuildSite(t, 1, 3)
	s.build("")
	s.emptyFolder(s.CacheFolder)
	require.Equal(t, 6, s.build("").UploadedCaches)
	require.Equal(t, 3, s.disclosures(), "an upload needs no secret")

	s.emptyFolder(s.CacheFolder)
	caches := s.files(s.folder, "*.xmsscache")
	require.NoError(t, os.Remove(caches[0]))
	content, err := os.ReadFile(caches[1])
	require.NoError(t, err)
	content[len(content)-1] ^= 1
	require.NoError(t, os.WriteFile(caches[1], content, 0o600))
	got := s.build("")
	require.Len(t, got.Built, 2)
	require.Len(t, got.Skipped, 1)
	require.Len(t, s.files(s.CacheFolder, "*cache"), 6)
}
