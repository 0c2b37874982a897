//go:build integration

package scenarios

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
)

func TestExampleValidatorsRecoverFromARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	l := launch(t, dir, "--nodes", "1", "--validators", "1").up()
	file := l.file()
	overview := func() wire.Overview {
		return get[wire.Overview](t, l.file().Nodes[0].API+"/v1/overview", file.AdminTokenFile)
	}
	missedDuties := func() (titles []string) {
		for _, item := range overview().Attention.Items {
			if item.Code == attention.DutiesMissed.Code() {
				titles = append(titles, item.Title)
			}
		}
		return titles
	}
	require.Eventually(t, func() bool { return overview().Duties.Signed > 0 }, patience, pollTime)
	l.signal(syscall.SIGTERM)
	require.Zero(t, l.waitExit())

	// While the validator stays stopped, the item about missed duties is correct.
	l = launch(t, dir).up()
	require.Eventually(t, func() bool { return len(missedDuties()) > 0 }, patience, 200*time.Millisecond)
	l.signal(syscall.SIGTERM)
	require.Zero(t, l.waitExit())

	l = launch(t, dir, "--validators", "1").up()
	assert.Empty(t, missedDuties())
}
