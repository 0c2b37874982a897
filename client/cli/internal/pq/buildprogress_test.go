package pq

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

func TestTimeLeftCountsNeitherCheckpointsNorWaits(t *testing.T) {
	t.Parallel()
	now := time.Unix(1_800_000_000, 0)
	var out strings.Builder
	p := newBuildProgress(&kit.App{
		Now: func() time.Time { return now }, Terminal: func(io.Writer) bool { return false },
	}, &out, false)
	step := func(report func(done, total uint64), took time.Duration, done uint64) {
		now = now.Add(took)
		report(done, 100)
	}
	first := p.follow(1)
	step(first, 0, 50)
	step(first, time.Hour, 60)
	step(first, time.Second, 60)
	second := p.follow(0)
	step(second, 100*time.Hour, 0)
	require.Equal(t, "continuing from a checkpoint at 50.0 %\n"+
		"60.0 % of this key, and 1 more to go: about 14 h left\n"+
		"0.0 % of this key, and 0 more to go: about 10 h left\n", out.String())
	require.Equal(t, "1000 years", roughSpan(1000*365*float64(24*time.Hour)))
}
