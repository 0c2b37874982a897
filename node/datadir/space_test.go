package datadir

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

const mib = 1 << 20

func TestFreeSpaceIsWatched(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		min         int64
		free, all   uint64
		low         bool
		recoveredAt uint64
	}{
		"large disk":            {0, 256 * mib, 100 << 30, false, 0},
		"large and nearly full": {0, 256*mib - 1, 100 << 30, true, 288 * mib},
		"small disk":            {0, 50 * mib, 1000 * mib, false, 0},
		"small, nearly full":    {0, 50*mib - 1, 1000 * mib, true, 50*mib + 50*mib/8},
		"own mark":              {100, 100, 1000 * mib, false, 0},
		"below it":              {100, 99, 1000 * mib, true, 112},
		"off":                   {-1, 0, 1000 * mib, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			have := Space{Free: tc.free, Total: tc.all}
			var failure error
			d := NewDisk("/d", tc.min, func(folder string) (Space, error) {
				require.Equal(t, "/d", folder)
				return have, failure
			})
			require.Equal(t, tc.low, d.IsLow())
			ok, detail := d.Condition()
			require.Equal(t, !tc.low, ok)
			if !tc.low {
				return
			}
			require.Contains(t, detail, "disk of /d is nearly full")
			have.Free = tc.recoveredAt - 1
			d.Refresh()
			require.True(t, d.IsLow(), "not to and fro")
			failure = errors.New("no answer")
			d.Refresh()
			require.True(t, d.IsLow(), "not known to be better")
			_, detail = d.Condition()
			require.Equal(t, "no answer", detail)
			failure = nil
			have.Free = tc.recoveredAt
			d.Refresh()
			ok, _ = d.Condition()
			require.True(t, ok)
		})
	}
	s, err := MeasureSpace(t.TempDir())
	require.NoError(t, err)
	require.Positive(t, s.Total)
	require.GreaterOrEqual(t, s.Total, s.Free)
	_, err = MeasureSpace("/does/not/exist")
	require.ErrorContains(t, err, "free space of /does/not/exist")
}
