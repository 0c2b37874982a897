package signerproxy

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestForkScheduleIsReadFromEachClient(t *testing.T) {
	t.Parallel()
	unread := forkEpochs{-1, -1}
	for body, want := range map[string]forkEpochs{
		`{"data":{"GLOAS_FORK_EPOCH":"505600","BLOB_SCHEDULE":[]}}`:         {505600, unscheduled},
		`{"data":{"GLOAS_FORK_EPOCH":"505600","HEZE_FORK_EPOCH":"505825"}}`: {505600, 505825},
		`{"data":{"GLOAS_FORK_EPOCH":"0","HEZE_FORK_EPOCH":null}}`:          {0, unscheduled},
		`{"data":{"GLOAS_FORK_EPOCH":"18446744073709551615"}}`:              {unscheduled, unscheduled},
		`{"data":{"ALTAIR_FORK_EPOCH":"74240"}}`:                            {unscheduled, unscheduled},
		`{"data":{"GLOAS_FORK_EPOCH":"0","HEZE_FORK_EPOCH":"soon"}}`:        unread,
		`{"data":{}}`: unread,
		`<html>`:      unread,
		``:            unread,
	} {
		routes := http.NewServeMux()
		routes.Handle("GET /lighthouse/spec", status(http.StatusOK, body))
		epoch, err := openKeymanager(t, start(t, routes.ServeHTTP).URL, "").schedule(t.Context())
		if want == unread {
			require.True(t, lacksRoute(err), body)
			continue
		}
		require.NoError(t, err, body)
		require.Equal(t, want, epoch, body)
	}
}

type scheduledClient struct {
	*memoryClient

	epoch int64
	hangs bool
}

func (c *scheduledClient) schedule(ctx context.Context) (forkEpochs, error) {
	if c.hangs {
		<-ctx.Done()
	}
	return forkEpochs{c.epoch, unscheduled}, ctx.Err()
}

func TestForkScheduleIsReportedAndOutlastsAFailure(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		l := newSteppedLoader(t, "0xa")
		c := &scheduledClient{memoryClient: l.client, epoch: unscheduled, hangs: true}
		l.keymanager = c
		began := time.Now()
		l.steps(10)
		require.Equal(t, scheduleTimeout, time.Since(began))
		require.Equal(t, wire.PoolPodReportStateClientUp, l.nextReport().State)
		require.Nil(t, l.nextReport().Client.GloasEpoch)

		c.hangs = false
		l.steps(scheduleRetryRounds)
		c.hangs = true
		l.steps(probeEvery)
		require.Equal(t, new(int64(unscheduled)), l.nextReport().Client.GloasEpoch)

		c.failCalls(errClientSilent, "") // The client is updated.
		l.steps(1)
		c.fail = nil
		c.hangs = false
		c.epoch = 505600
		l.steps(1)
		require.Equal(t, new(int64(505600)), l.nextReport().Client.GloasEpoch)
		require.Equal(t, new(int64(unscheduled)), l.nextReport().Client.HezeEpoch)
		require.Equal(t, "Lighthouse", l.nextReport().Client.Name)
	})
}
