package beacon

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestInvalidConfigIsRejected(t *testing.T) {
	t.Parallel()
	good := beaconapi.Config{URL: "https://user:hunter2@beacon.example:5052/key/", Network: testNetwork}
	require.NoError(t, good.Check())
	controller, err := New(good)
	require.NoError(t, err)
	require.Equal(t, 384*time.Second, controller.cfg.Every)
	for name, change := range map[string]func(*beaconapi.Config){
		"no URL":        func(c *beaconapi.Config) { c.URL = "" },
		"no scheme":     func(c *beaconapi.Config) { c.URL = "beacon.example:5052" },
		"other scheme":  func(c *beaconapi.Config) { c.URL = "ws://beacon.example" },
		"no host":       func(c *beaconapi.Config) { c.URL = "http:///x" },
		"fragment":      func(c *beaconapi.Config) { c.URL += "?a=b#c" },
		"malformed":     func(c *beaconapi.Config) { c.URL = "http://[::1" },
		"no network":    func(c *beaconapi.Config) { c.Network.ChainID = 0 },
		"negative time": func(c *beaconapi.Config) { c.Every = -1 },
	} {
		c := good
		change(&c)
		_, err := New(c)
		require.ErrorIs(t, err, beaconapi.ErrConfig, name)
		require.NotContains(t, err.Error(), "hunter2", name)
	}
	registry := prometheus.NewRegistry()
	good.Metrics = registry
	_, err = New(good)
	require.NoError(t, err)
	_, err = New(good)
	require.Error(t, err, "metrics are registered once")
}

func TestRunScansOncePerEpochAndLogsErrorsOnce(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		c, keys := newCluster(t, 1)
		s := beacontest.New(t, testNetwork)
		describeChain(s)
		s.Syncing = true
		j := &logtest.Log{}
		registry := prometheus.NewRegistry()
		d, err := New(beaconapi.Config{
			URL: "http://beacon.example", Network: testNetwork, HTTP: &http.Client{Transport: s},
			Logger: slog.New(slog.NewTextHandler(j, nil)), Metrics: registry,
		})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- d.Run(ctx, c) }()

		synctest.Wait()
		require.Len(t, s.Take("/syncing"), 1, "at once")
		time.Sleep(3 * beaconapi.Epoch) //nolint:forbidigo // the clock of the bubble
		synctest.Wait()
		require.Len(t, s.Take("/syncing"), 3)
		require.Equal(t, 1, strings.Count(j.String(), "validator check incomplete"), j)
		require.InDelta(t, 0, testutil.ToFloat64(d.metrics.up.WithLabelValues()), 0)
		require.InDelta(t, 1, testutil.ToFloat64(d.metrics.problem.WithLabelValues("syncing")), 0)

		s.Stake(keys[0], "exited_unslashed")
		s.Set(func(s *server) { s.Syncing = false })
		time.Sleep(beaconapi.Epoch) //nolint:forbidigo // as above
		synctest.Wait()
		require.Equal(t, fsm.RetiredExited, c.reason(keys[0]))
		require.Equal(t, 1, strings.Count(j.String(), "validator check recovered"))
		require.InDelta(t, 1, testutil.ToFloat64(d.metrics.up.WithLabelValues()), 0)
		require.Zero(t, testutil.CollectAndCount(d.metrics.problem))
		cancel()
		require.NoError(t, <-done)
		require.Zero(t, testutil.CollectAndCount(d.metrics.up), "only a leader exports values")
	})
}

// FuzzAnswer checks that no response causes a panic, and that no validator without an exit epoch
// counts as ended.
func FuzzAnswer(f *testing.F) {
	for _, status := range []string{"exited_unslashed", "active_ongoing", "withdrawal_done"} {
		f.Add([]byte(beacontest.NewValidator(0, status).JSON(validator.PublicKey{0xab})))
	}
	f.Add([]byte(`{}`))
	f.Add([]byte(`null`))
	f.Add([]byte(`{"index":"1","status":"exited_slashed","validator":null}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		_, v, err := beaconapi.ParseValidator(raw)
		if err != nil {
			return
		}
		require.LessOrEqual(t, len(v.Status), beaconapi.MaxStatus)
		if retireReason(v) != "" {
			require.NotEqual(t, beaconapi.FarFuture, *v.Validator.ExitEpoch)
			require.NotEqual(t, beaconapi.FarFuture, *v.Validator.WithdrawableEpoch)
		}
		_ = keystate.Record(nil, v, nil)
	})
}

var _ io.Writer = (*logtest.Log)(nil)
