package link

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keysteward/keysteward/node/test/logtest"
)

const patience = 20 * time.Second // enough for a busy machine

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	require.Eventually(t, ok, patience, 5*time.Millisecond, what)
}

func logTo(j *logtest.Log) *slog.Logger { return slog.New(slog.NewTextHandler(j, nil)) }
