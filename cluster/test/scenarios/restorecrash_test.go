//go:build integration

package scenarios

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/backup/restore"
	"github.com/keysteward/keysteward/node/failpoint"
)

// restoreTest is a cluster whose leaders stop during restores.
type restoreTest struct {
	*launcher

	t      *testing.T
	points failpoint.Folder
	client *client.Client
	file   string // a backup that has the project shop but not the project later
	number int64  // of the last restore
}

const laterProject = "later"

// TestRestoreSurvivesItsLeaders stops leaders while they stage the parts of a backup, and before
// and after the final command. Either all members have the restored state or none. Staged parts of
// an interrupted restore are dropped, and the restore can be repeated.
func TestRestoreSurvivesItsLeaders(t *testing.T) {
	t.Parallel()
	d := &restoreTest{t: t, points: failpoint.Folder(t.TempDir()), file: filepath.Join(t.TempDir(), "state.ksbackup")}
	d.launcher = newLauncherWithFailpoints(t, 3, d.points)
	require.NoError(t, d.StartNodes(t.Context()))
	d.createBackup()

	for _, point := range []failpoint.Name{restore.PointPartStaged, restore.PointAllStaged} {
		result, node := d.restoreUntilFailpoint(point)
		d.killAtFailpoint(t, d.points, point, node)
		require.ErrorContains(t, <-result, client.ErrOutcomeUnknown.Error(), point)
		d.requireRestored(false)
	}

	result, node := d.restoreUntilFailpoint(restore.PointFinished)
	d.killAtFailpoint(t, d.points, restore.PointFinished, node)
	require.ErrorContains(t, <-result, client.ErrOutcomeUnknown.Error())
	d.number++
	d.requireRestored(true)

	// A leader that is paused until another one leads restores nothing; its client retries there.
	d.create(laterProject)
	result, node = d.restoreUntilFailpoint(restore.PointAllStaged)
	d.pauseAtFailpoint(t, d.points, restore.PointAllStaged, node)
	require.NoError(t, <-result)
	d.number++
	d.requireRestored(true)

	d.create(laterProject)
	require.NoError(t, <-d.restore())
	d.number++
	d.requireRestored(true)
	require.NoError(t, d.Stop())
	d.requireConsistentLogs(3) // of two killed leaders and a paused one
}

// createBackup creates a state that needs several parts, and a backup of it.
func (d *restoreTest) createBackup() {
	t := d.t
	t.Helper()
	var err error
	d.client, err = client.New(client.Config{Servers: d.APIs(), TokenFile: d.AdminToken(), RetryFor: patience})
	require.NoError(t, err)
	t.Cleanup(d.client.Close)
	d.create(cloudProject)
	_, err = d.client.LogicalClouds(cloudProject).Create(t.Context(), wire.LogicalCloud{
		Metadata: named("large"), Spec: wire.LogicalCloudSpec{Namespace: "large", User: wire.CloudUser{UserName: "u"}},
	})
	require.NoError(t, err)
	pair, err := json.Marshal(map[string]string{"pad": strings.Repeat("x", fsm.MaxStagePart)})
	require.NoError(t, err)
	for _, name := range []string{"a", "b", "c"} {
		_, err = d.client.KeyValues(cloudProject, "large").Create(t.Context(), wire.KeyValues{
			Metadata: named(name), Spec: wire.KeyValuesSpec{Kv: []json.RawMessage{pair}},
		})
		require.NoError(t, err)
	}
	out, err := d.keysteward(t, "backup", "--output", d.file)
	require.NoError(t, err, out)
	d.create(laterProject)
	out, err = d.keysteward(t, "restore", d.file, "--yes")
	require.Error(t, err)
	require.Contains(t, out, "--force-older")
}

func (d *restoreTest) create(project string) {
	d.t.Helper()
	_, err := d.client.Projects().Create(d.t.Context(), wire.Project{Metadata: named(project)})
	require.NoError(d.t, err)
}

// restore starts to restore the backup; result receives the command's error.
func (d *restoreTest) restore() (result <-chan error) {
	done := make(chan error, 1)
	go func() { // ends with the nodes
		out, err := d.keysteward(d.t, "restore", d.file, "--force-older", "--yes")
		if err != nil {
			err = errors.New(out)
		}
		done <- err
	}()
	return done
}

// restoreUntilFailpoint starts to restore the backup and waits until a node stops at the failpoint.
func (d *restoreTest) restoreUntilFailpoint(point failpoint.Name) (result <-chan error, node int) {
	d.t.Helper()
	require.NoError(d.t, d.AwaitReady(d.t.Context()))
	require.NoError(d.t, d.points.Arm(point))
	result = d.restore()
	return result, d.awaitFailpoint(d.t, d.points, point)
}

// requireRestored waits until every node reports d.number restores, and requires the state of the
// backup, or, if ofBackup is false, the later one.
func (d *restoreTest) requireRestored(ofBackup bool) {
	d.t.Helper()
	require.NoError(d.t, d.AwaitReady(d.t.Context()))
	for i := range d.Count() {
		var answer []byte
		require.Eventually(d.t, func() bool {
			var r wire.Restore
			answer, _ = d.read(i, "/v1/restore?consistency=stale")
			return json.Unmarshal(answer, &r) == nil && r.Number == d.number
		}, patience, pollTime, "%s: not %d restores: %s", nodeName(i), d.number, latest(&answer))
		projects, _ := d.read(i, "/v2/projects?consistency=stale")
		require.Contains(d.t, string(projects), `"`+cloudProject+`"`, nodeName(i))
		require.Equal(d.t, !ofBackup, strings.Contains(string(projects), `"`+laterProject+`"`), "%s: %s",
			nodeName(i), projects)
	}
}

// requireConsistentLogs replays the logs of all nodes, and requires equal states at the last index
// that all have, complete restores, and at least minDropped dropped incomplete ones.
func (d *restoreTest) requireConsistentLogs(minDropped int) {
	t := d.t
	t.Helper()
	var hashes []map[uint64][sha256.Size]byte
	common := uint64(math.MaxUint64)
	for i := range d.Count() {
		hashes = append(hashes, make(map[uint64][sha256.Size]byte))
		view := fsm.New().View()
		number := uint64(0)
		dropped := 0
		replay(t, d.DataDir(i), func(now *fsm.View) {
			n := now.Meta().GetRestore().GetNumber()
			if n == number && view.Meta().GetStaging() != nil && now.Meta().GetStaging() == nil {
				dropped++
			}
			if n != number {
				require.Equal(t, number+1, n)
				require.NoError(t, now.Check())
				require.Nil(t, now.Project(laterProject), "restore %d", n)
				require.Nil(t, now.Meta().GetStaging())
				number = n
			}
			view = now
			hashes[i][now.Meta().GetAppliedIndex()] = now.Hash()
		})
		common = min(common, view.Meta().GetAppliedIndex())
		require.Equal(t, d.number, int64(number))
		require.GreaterOrEqual(t, dropped, minDropped, "another change of leader can drop more, which clients repeat")
		require.Nil(t, view.Meta().GetStaging())
		require.NoError(t, view.Check())
	}
	for i := range hashes {
		require.Contains(t, hashes[i], common)
		require.Equal(t, hashes[0][common], hashes[i][common], "%s at log index %d", nodeName(i), common)
	}
}
