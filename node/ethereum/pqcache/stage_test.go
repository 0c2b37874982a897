package pqcache

import (
	"errors"
	"math"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqcache/pqcachetest"
)

func TestWrongUploadChangesNothing(t *testing.T) {
	t.Parallel()
	withCluster(t, func(c *cluster) {
		a := c.join("a")
		stored, open := a.build(1), pqcachetest.Small(2)
		c.apply(open.Import("")...)
		a.start()
		c.pass(time.Second)
		for _, k := range []pqcachetest.Key{stored, open} {
			good := k.Cache(xmss)
			wrong := [][]byte{nil, good[:5], good[:len(good)-1], append(k.Cache(xmss), 0), k.Cache(vrf)}
			for _, content := range wrong {
				require.ErrorIs(c, a.upload(k, xmss, content), leanxmss.ErrCache)
			}
		}
		require.ErrorContains(c, a.upload(stored, xmss, flipped(stored.Cache(xmss))), "SHA-256")
		otherRoot := stored
		otherRoot.VRFRoot[5]++
		require.ErrorContains(c, a.upload(otherRoot, vrf, stored.Cache(vrf)), "has the root")
		a.requireHas(stored)
		require.Zero(c, a.staged())
		_, err := a.Load(c.Context(), open.Root(xmss), xmss, open.Size)
		require.ErrorIs(c, err, ErrMissing)
	})
}

func TestBadUploadDoesNotDisplaceTheOneThatWasChecked(t *testing.T) {
	t.Parallel()
	withCluster(t, func(c *cluster) {
		a, k := c.join("a").start(), pqcachetest.Small(1)
		c.apply(k.Import("")...)
		require.NoError(c, a.upload(k, vrf, k.Cache(vrf)))
		for _, content := range [][]byte{flipped(k.Cache(xmss)), k.Cache(xmss), flipped(k.Cache(xmss))} {
			c.pass(time.Millisecond)
			require.NoError(c, a.upload(k, xmss, content))
			loaded, err := a.Load(c.Context(), k.Root(xmss), xmss, k.Size)
			require.NoError(c, err)
			require.Equal(c, content, loaded.Bytes(), "the last upload is the one to check")
		}
		c.apply(k.StoreTrees())
		c.pass(time.Second)
		a.requireHas(k)
	})
}

func TestUnclaimedUploadsAreLimitedAndRemoved(t *testing.T) {
	t.Parallel()
	withCluster(t, func(c *cluster) {
		var isCurrent atomic.Bool
		a := c.join("a", func(_ *member, cfg *Config) { cfg.IsCurrent = isCurrent.Load }).start()
		k := pqcachetest.Small(1)
		c.apply(k.Import("")...)
		for i := range byte(2 * maxStaged) {
			k.VRFRoot[5] = i
			require.NoError(c, a.upload(k, vrf, k.Cache(vrf)))
		}
		require.Equal(c, maxStaged, a.staged())
		crashed := a.stagedPath("incomplete-1")
		require.NoError(c, errors.Join(os.WriteFile(crashed, nil, 0o600), os.Chtimes(crashed, time.Now(), time.Now())))
		isCurrent.Store(true)
		c.pass(stagedFor - time.Hour)
		isCurrent.Store(false)
		c.pass(2 * time.Hour)
		require.Equal(c, maxStaged+1, a.staged(), "the log may have a claim that this member has not applied")
		isCurrent.Store(true)
		c.pass(2 * rescanEvery)
		require.Zero(c, a.staged())
	})
}

func TestNothingIsWrittenIntoAReplacedFolder(t *testing.T) {
	t.Parallel()
	withCluster(t, func(c *cluster) {
		lost, k := errors.New("folder lost"), pqcachetest.Small(1)
		a := c.join("a", func(_ *member, cfg *Config) { cfg.FolderLost = func() error { return lost } })
		c.apply(k.Import("")...)
		require.ErrorIs(c, a.upload(k, xmss, k.Cache(xmss)), lost)
		require.NoDirExists(c, a.cfg.Folder)
	})
}

func TestRoomIsThatOfTheFullestMember(t *testing.T) {
	t.Parallel()
	const gib = 1 << 30
	s := New(Config{Disks: func() []Disk {
		return []Disk{
			{Member: "large", Free: 500 * gib, Total: 1000 * gib},
			{Member: "silent"},
			{Member: "small", Free: 7 * gib, Total: 10 * gib, Required: gib, Owed: 2 * gib},
		}
	}})
	require.NoError(t, s.CheckRoom(t.Context(), 3*gib))
	err := s.CheckRoom(t.Context(), 3*gib+1)
	require.ErrorIs(t, err, ErrNoRoom)
	require.ErrorContains(t, err, "need 3073 MiB on every member, but member small has room for 3072 MiB")
	require.ErrorIs(t, s.CheckRoom(t.Context(), math.MaxInt64), ErrNoRoom)
}
