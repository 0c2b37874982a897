package pqcache

import (
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/backup/schedule"
	"github.com/keysteward/keysteward/node/ethereum/pqcache/pqcachetest"
)

func TestClusterWithoutKeysDoesNothing(t *testing.T) {
	t.Parallel()
	withCluster(t, func(c *cluster) {
		var calls atomic.Int64
		a, _, _ := c.three(func(_ *member, cfg *Config) {
			cfg.IsCurrent = func() bool { return calls.Add(1) > 0 }
			cfg.Backups = schedule.NewFolder("/nonexistent")
		})
		c.pass(48 * time.Hour)
		require.Zero(c, calls.Load()+c.requests.Load())
		require.NoDirExists(c, a.cfg.Folder)
		require.Zero(c, a.Report())
	})
}

func TestEveryMemberGetsEveryCache(t *testing.T) {
	t.Parallel()
	withCluster(t, func(c *cluster) {
		a, b, third := c.three()
		keys := []pqcachetest.Key{a.build(1), a.build(2)}
		c.pass(time.Second)
		for _, m := range []*member{a, b, third} {
			m.requireHas(keys...)
			require.Zero(c, m.Report())
		}
		asked := c.requests.Load()
		c.pass(time.Hour)
		require.Equal(c, asked, c.requests.Load(), "complete members ask nothing")

		a.stop()
		lostDisk, newMember := c.join("a").start(), c.join("d").start()
		require.NoError(c, os.Remove(b.file(keys[0], vrf)))
		require.NoError(c, os.Truncate(third.file(keys[1], xmss), 3))
		c.pass(rescanEvery + time.Second)
		for _, m := range []*member{lostDisk, b, third, newMember} {
			m.requireHas(keys...)
		}
	})
}

func TestOnlyAnsweringVotersMakeAMajority(t *testing.T) {
	t.Parallel()
	withCluster(t, func(c *cluster) {
		a, b, _ := c.join("a").start(), c.join("b"), c.join("c")
		learner := c.join("d", func(m *member, _ *Config) { m.peer.Voter = false }).start()
		k := a.build(1)
		c.pass(time.Second)
		learner.requireHas(k)
		require.False(c, a.hasMajority(k))
		b.start()
		c.pass(time.Second)
		require.True(c, a.hasMajority(k))
		for name, answer := range map[string]http.HandlerFunc{
			"hangs": hang, "is of 0.12.0": http.NotFound,
			"is another node": learner.Handlers()[inventoryPath].ServeHTTP,
		} {
			b.answerWith(answer)
			require.False(c, a.hasMajority(k), name)
		}
	})
}

func TestBrokenMembersDoNotStopAFetch(t *testing.T) {
	t.Parallel()
	for name, content := range map[string]http.HandlerFunc{
		"hangs": hang,
		"sends trash": func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(pqcachetest.Small(9).Cache(xmss))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withCluster(t, func(c *cluster) {
				a, b, old := c.three()
				keys := []pqcachetest.Key{a.build(1), a.build(2), a.build(3)}
				c.pass(time.Second)
				old.answerWith(http.NotFound)
				a.answerWith(http.NotFound)
				b.answerWith(func(w http.ResponseWriter, r *http.Request) {
					if r.URL.Path == contentPath {
						content(w, r)
					} else {
						b.Handlers()[r.URL.Path].ServeHTTP(w, r)
					}
				})
				d := c.join("d").start()
				c.pass(stallTimeout + time.Second)
				require.Contains(c, d.Report().Problem, "from member b")
				require.Equal(c, 6, d.Report().Missing)
				require.Zero(c, d.staged())
				a.answer.Store(nil)
				c.pass(5 * stallTimeout)
				d.requireHas(keys...)
				require.Zero(c, d.Report())
			})
		})
	}
}

func TestDamagedFileIsFoundAndFetchedAgain(t *testing.T) {
	t.Parallel()
	withCluster(t, func(c *cluster) {
		a, b, _ := c.three()
		k := a.build(1)
		c.pass(time.Hour)
		a.damage(k, xmss)
		loaded, err := a.Load(c.Context(), k.Root(xmss), xmss, k.Size)
		require.NoError(c, err)
		require.Equal(c, k.Cache(xmss), loaded.Bytes())

		b.damage(k, vrf)
		c.pass(scrubPass)
		b.requireHas(k)
		require.NoFileExists(c, b.file(k, vrf)+damagedSuffix)
		require.Equal(c, Report{Damaged: 1}, b.Report())
	})
}

func TestLostCacheIsReportedUntilItIsUploaded(t *testing.T) {
	t.Parallel()
	withCluster(t, func(c *cluster) {
		a, b, third := c.three()
		other, k := a.build(1), a.build(2)
		c.pass(time.Second)
		for _, m := range []*member{a, b, third} {
			m.damage(k, xmss)
			m.damage(other, xmss)
		}
		c.apply(fsmpb.NewCommand(&fsmpb.ObservePQRequests{Validators: []*fsmpb.PQValidator{
			{Pubkey: k.Pubkey, Registered: &fsmpb.PQRequest{PublicKey: k.PublicKey[:], VrfRoot: k.VRFRoot[:]}},
		}}))
		c.pass(time.Hour)
		require.Equal(c, Report{
			Missing: 2, MissingBytes: 2 * int64(len(k.Cache(xmss))), WithoutMajority: 2,
			Lost: 2, LostRequested: 1, LostExample: k.Pubkey, Damaged: 2,
		}, b.Report())
		require.NoError(c, testutil.CollectAndCompare(b, strings.NewReader(
			"# HELP keysteward_pq_caches_missing Caches of post-quantum keys that this member lacks.\n"+
				"# TYPE keysteward_pq_caches_missing gauge\nkeysteward_pq_caches_missing 2\n"),
			"keysteward_pq_caches_missing"))
		require.FileExists(c, b.file(k, xmss)+damagedSuffix)
		_, err := a.Load(c.Context(), k.Root(xmss), xmss, k.Size)
		require.ErrorIs(c, err, ErrMissing)

		require.NoError(c, a.upload(k, xmss, k.Cache(xmss)))
		require.False(c, a.hasMajority(k))
		c.pass(time.Second)
		require.True(c, a.hasMajority(k), "the question makes the members fetch at once")
		c.apply(fsmpb.NewCommand(&fsmpb.RetireKeys{Pubkeys: [][]byte{other.Pubkey}, Reason: "exited", Force: true}))
		c.pass(rescanEvery)
		require.Equal(c, Report{Damaged: 2}, b.Report())
	})
}

func TestFetchDoesNotFillADisk(t *testing.T) {
	t.Parallel()
	withCluster(t, func(c *cluster) {
		var free atomic.Uint64
		free.Store(100)
		a := c.join("a").start()
		b := c.join("b", func(_ *member, cfg *Config) {
			cfg.OwnDisk = func() Disk { return Disk{Member: "b", Free: free.Load(), Total: 10_000} }
		}).start()
		k := a.build(1)
		c.pass(time.Minute)
		require.Contains(c, b.Report().Problem, "enlarge its disk")
		require.NoDirExists(c, b.cfg.Folder)
		free.Store(10_000)
		c.pass(retryMax + time.Second)
		b.requireHas(k)
	})
}

func TestCacheThatTheStateDoesNotListIsKept(t *testing.T) {
	t.Parallel()
	withCluster(t, func(c *cluster) {
		a := c.join("a").start()
		forgotten := a.build(1)
		c.pass(time.Second)
		c.state.Store(newState())
		listed := a.build(2)
		c.pass(3 * stagedFor)
		a.requireHas(forgotten, listed)
	})
}
