//go:build integration

package scenarios

import (
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/test/logtest"
)

// The launcher creates this pool for --shared.
const (
	examplePool     = "demo"
	examplePoolKeys = 6
)

func TestExampleValidatorsShareAPool(t *testing.T) {
	t.Parallel()
	l := launch(t, t.TempDir(), "--shared", "3").up()
	config := client.Config{TokenFile: l.file().AdminTokenFile}
	for _, n := range l.file().Nodes {
		config.Servers = append(config.Servers, n.API)
	}
	admin, err := client.New(config)
	require.NoError(t, err)
	defer admin.Close()
	awaitLoaded := func(pods int) {
		t.Helper()
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			pool, err := admin.Pool(examplePool).Get(t.Context())
			require.NoError(c, err)
			ready := slices.DeleteFunc(pool.Pods, func(p wire.PoolPod) bool { return p.State != "ready" })
			require.Len(c, ready, pods)
			var loaded int64
			for _, p := range ready {
				loaded += p.Loaded
			}
			require.EqualValues(c, 2*examplePoolKeys, loaded)
		}, time.Minute, 100*time.Millisecond)
	}
	awaitLoaded(3)
	printed := regexp.MustCompile(`shared-0 .* PID (\d+)`).FindStringSubmatch(l.out.String())
	require.Len(t, printed, 2)
	pid, err := strconv.Atoi(printed[1])
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
	awaitLoaded(2)

	_, launcher := binaries(t)
	added := exec.CommandContext(t.Context(), launcher, "validator", "--dir", l.dir, "--pool", examplePool,
		"shared-new")
	log := new(logtest.Log)
	require.Contains(t, strings.ReplaceAll(l.out.String(), "\\\n    ", ""), strings.Join(added.Args[1:], " "))
	added.Stdout = log
	added.Stderr = log
	require.NoError(t, added.Start())
	awaitLoaded(3)
	require.NoError(t, added.Process.Signal(syscall.SIGINT))
	require.NoError(t, added.Wait(), log)
	require.Contains(t, log.String(), "left pool")
	require.NotRegexp(t, `refused: 4\d\d|did not take over`, log.String())
	awaitLoaded(2)
}
