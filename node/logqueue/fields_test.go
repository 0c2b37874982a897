package logqueue

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoLineHasTwoFieldsWithOneName(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	q := New(&out, JSON(slog.LevelInfo))
	log := q.Logger().With("msg", 1, "part", 2)                    //nolint:sloglint // as a library may
	log.Info("first", "level", 3, "time", 4, "part", 5, "part", 6) //nolint:sloglint // as a library may
	log.WithGroup("group").Info("second", "part", 7)
	q.Flush()
	require.Contains(t, out.String(),
		`"level":"INFO","msg":"first","msg_2":1,"part":2,"level_2":3,"time_2":4,"part_2":5,"part_2_2":6}`)
	require.Contains(t, out.String(), `"msg":"second","msg_2":1,"part":2,"group":{"part":7}}`)
}
