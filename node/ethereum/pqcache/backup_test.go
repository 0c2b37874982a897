package pqcache

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/backup/schedule"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
)

// destination counts what is written, and can garble it.
type destination struct {
	schedule.Store

	folder  string
	puts    atomic.Int64
	garbles atomic.Bool
}

func newDestination(c *cluster) *destination {
	folder := filepath.Join(c.TempDir(), "mounted")
	require.NoError(c, os.Mkdir(folder, 0o700))
	return &destination{Store: schedule.NewFolder(folder).Below(pqfile.CacheFolder), folder: folder}
}

func (d *destination) use(_ *member, cfg *Config) { cfg.Backups, cfg.BackupEvery = d, time.Hour }

func (d *destination) Put(ctx context.Context, name string, content io.WriterTo) error {
	d.puts.Add(1)
	if d.garbles.Load() {
		content = strings.NewReader("garbled")
	}
	return d.Store.Put(ctx, name, content)
}

func TestEachCacheIsCopiedToTheBackupsOnce(t *testing.T) {
	t.Parallel()
	withCluster(t, func(c *cluster) {
		d := newDestination(c)
		a, b, third := c.three(d.use)
		first := a.build(1)
		c.pass(2 * savePoll)
		second := a.build(2)
		c.pass(2 * savePoll)
		require.EqualValues(c, 4, d.puts.Load())
		c.pass(2 * time.Hour)
		require.EqualValues(c, 4, d.puts.Load())
		require.NoError(c, d.Remove(c.Context(), filepath.Base(a.file(first, vrf))))
		c.pass(time.Hour + savePoll)
		require.EqualValues(c, 5, d.puts.Load())

		for _, m := range []*member{a, b, third} {
			m.stop()
		}
		a, b, third = c.join("a", d.use), c.join("b"), c.join("c")
		for _, m := range []*member{a, b, third} {
			m.start()
		}
		c.pass(2 * saveRetry)
		for _, m := range []*member{a, b, third} {
			m.requireHas(first, second)
			require.Zero(c, m.Report())
		}
		require.EqualValues(c, 5, d.puts.Load())
	})
}

func TestBrokenDestinationIsReportedAndRetried(t *testing.T) {
	t.Parallel()
	withCluster(t, func(c *cluster) {
		d := newDestination(c)
		require.NoError(c, os.Remove(d.folder))
		a := c.join("a", d.use).start()
		a.build(1)
		c.pass(2 * savePoll)
		require.Contains(c, a.Report().BackupProblem, "does not exist")
		require.NoDirExists(c, d.folder, "the disk may not be mounted")

		d.garbles.Store(true)
		require.NoError(c, os.Mkdir(d.folder, 0o700))
		c.pass(saveRetry + savePoll)
		require.Contains(c, a.Report().BackupProblem, "differs from what was written")
		require.Equal(c, 2, a.Report().Unsaved)
		saved, err := d.List(c.Context())
		require.NoError(c, err)
		require.Empty(c, saved)

		d.garbles.Store(false)
		c.pass(saveRetry + savePoll)
		require.Zero(c, a.Report())
	})
}
