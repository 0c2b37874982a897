//go:build integration

package scenarios

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/backup/schedule"
	"github.com/keysteward/keysteward/node/failpoint"
)

const backupInterval = time.Hour

// backupTest is a cluster with scheduled backups whose leaders are killed.
type backupTest struct {
	*launcher

	t      *testing.T
	points failpoint.Folder
	folder string // destination, where two backups are kept
}

// TestScheduledBackupsSurviveTheirLeaders kills leaders after they wrote a backup, before and
// after they verify it. No earlier backup is lost, and the next backup removes excess ones.
func TestScheduledBackupsSurviveTheirLeaders(t *testing.T) {
	t.Parallel()
	d := &backupTest{t: t, points: failpoint.Folder(t.TempDir()), folder: t.TempDir()}
	d.launcher = newLauncherWithFailpoints(t, 3, d.points,
		"--backup-every", backupInterval.String(), "--backup-to", d.folder, "--backup-keep", "2")
	require.NoError(t, d.StartNodes(t.Context()))
	require.NoError(t, d.InitSeed(t.Context())) // An empty cluster makes no backup.
	first := d.awaitBackups(1)[0]
	for hours := range 3 { // more than are kept, to detect early removal
		d.renameAsOlder(first, time.Duration(hours+2)*time.Hour, os.Link)
	}
	require.NoError(t, os.Remove(filepath.Join(d.folder, first)))
	for _, point := range []failpoint.Name{schedule.PointWritten, schedule.PointProven} {
		before := d.verifiedBackups()
		require.NoError(t, d.points.Arm(point))
		d.transferLeadership()
		d.killAtFailpoint(t, d.points, point, d.awaitFailpoint(t, d.points, point))
		require.NoError(t, d.AwaitReady(t.Context()))
		after := d.awaitBackups(len(before) + 1)
		require.Subset(t, after, before, "%s: nothing is lost", point)
		d.ageBackups()
		last := slices.Max(d.verifiedBackups())
		d.transferLeadership()
		require.Contains(t, d.awaitBackups(2), last, "%s: the killed leader's backup is kept", point)
		d.ageBackups()
	}
}

// transferLeadership makes another node check the backups, which happens when it becomes leader.
func (d *backupTest) transferLeadership() {
	d.t.Helper()
	require.NoError(d.t, d.AwaitReady(d.t.Context()))
	out, err := d.keysteward(d.t, "cluster", "transfer")
	require.NoError(d.t, err, out)
}

// verifiedBackups verifies all backups and returns their names, the oldest first.
func (d *backupTest) verifiedBackups() (names []string) {
	d.t.Helper()
	entries, err := os.ReadDir(d.folder)
	require.NoError(d.t, err)
	for _, e := range entries {
		_, _, ok := backup.ParseName(e.Name())
		require.True(d.t, ok, e.Name())
		file, err := os.Open(filepath.Join(d.folder, e.Name()))
		require.NoError(d.t, err)
		_, _, err = backup.Verify(file, nil)
		require.NoError(d.t, err, e.Name())
		require.NoError(d.t, file.Close())
		names = append(names, e.Name())
	}
	slices.Sort(names) // names contain the time
	return names
}

// awaitBackups waits until the leader has nothing left to do in this interval, requires count
// backups, and returns them. Counting files would not do: a backup appears before its leader has
// passed the failpoints, and a new leader that has not listed the folder yet would act on the
// test's next change.
func (d *backupTest) awaitBackups(count int) (names []string) {
	d.t.Helper()
	require.Eventually(d.t, func() bool {
		var status wire.Backups
		answer, _ := d.read(0, "/v1/backups")
		return json.Unmarshal(answer, &status) == nil && time.Until(status.Next) > backupInterval/2
	}, patience, pollTime, "the leader does not schedule the next backup")
	names = d.verifiedBackups()
	require.Len(d.t, names, count)
	return names
}

// ageBackups makes all backups two hours older, so that the next one is due.
func (d *backupTest) ageBackups() {
	d.t.Helper()
	for _, name := range d.verifiedBackups() {
		d.renameAsOlder(name, 2*time.Hour, os.Rename)
	}
}

// renameAsOlder passes rename the name that a backup would have if it were older.
func (d *backupTest) renameAsOlder(name string, by time.Duration, rename func(from, to string) error) {
	d.t.Helper()
	const layout = "20060102T150405Z"
	_, created, ok := backup.ParseName(name)
	require.True(d.t, ok, name)
	older := strings.Replace(name, created.Format(layout), created.Add(-by).Format(layout), 1)
	require.NoError(d.t, rename(filepath.Join(d.folder, name), filepath.Join(d.folder, older)))
}
