//go:build integration

package clouds

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/test/logtest"
)

// A task logs its result, even if others see the state in which the task has nothing left to do
// before the task gets its response.
func testResultIsLogged(t *testing.T, s *scene) {
	t.Helper()
	lines := &logtest.Log{}
	in := s.Begin()
	leads := make(chan *Controller, 1)
	in.After = func(cmd *fsmpb.Command) bool {
		if len(cmd.GetObserveCertificates().GetObservations()) > 0 {
			d := <-leads
			leads <- d
			assignTwice(d)
		}
		return true
	}
	d, _ := s.leadIn(in, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(lines, nil)) })
	leads <- d
	s.cloud("c", []int{0})
	s.instantiate("c")
	s.awaitUp("c")
	s.terminate("c")
	s.awaitTerminated("c")
	for _, message := range []string{
		"logical cloud certificate stored", "logical cloud objects applied", "logical cloud removed from cluster",
	} {
		require.Eventually(t, func() bool { return len(linesWith(lines, message)) == 1 }, patience,
			pollInterval, message)
	}
}

// assignTwice makes the worker of the first cluster read the state twice.
func assignTwice(d *Controller) {
	d.mu.Lock()
	w := d.workers[clusterKey{provider, clusterName(0)}]
	d.mu.Unlock()
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for range 2 {
		w.wakeUp()
		for until := time.Now().Add(patience); len(w.wake) > 0 && time.Now().Before(until); {
			<-tick.C
		}
	}
}
