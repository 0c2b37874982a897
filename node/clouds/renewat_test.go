package clouds

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestCertificateRenewalsAreSpread(t *testing.T) {
	t.Parallel()
	at := make(map[time.Time]bool)
	for _, cloud := range []string{"a", "b", "c", "d"} {
		row := &fsmpb.Certificate{Cloud: cloud, NotBeforeWallMs: 0, NotAfterWallMs: 3_600_000, RenewWallMs: 2_400_000}
		when := renewAt(row)
		require.False(t, when.Before(time.UnixMilli(2_400_000)))
		require.True(t, when.Before(time.UnixMilli(2_400_000+180_000)))
		at[when] = true
	}
	require.Len(t, at, 4)
	require.Equal(t, time.UnixMilli(7), renewAt(&fsmpb.Certificate{RenewWallMs: 7}))
}
