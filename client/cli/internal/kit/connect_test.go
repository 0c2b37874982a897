package kit

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestRetryReportRepeatsNoReason(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		var lines []string
		report := (&Connection{}).RetryReport(func(line string) { lines = append(lines, line) })
		for range 12 { // seconds
			report(errors.New("x"))
			<-time.After(time.Second) // fake time
		}
		report(&client.Problem{Type: client.TypeNoLeader, Detail: "y"})
		<-time.After(2 * time.Minute)
		report(errors.New("x"))
		require.Equal(t, []string{
			"no server could answer: x; trying again",
			"no leader for 12s: y (0 no-leader); trying again",
			"no server could answer: x; trying again",
		}, lines)
	})
}
