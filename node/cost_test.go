package node

import (
	"log/slog"
	"testing"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/test/logtest"
	"github.com/keysteward/keysteward/node/tracing"
)

// BenchmarkProposed measures the cost of a command's metrics without a tracer.
func BenchmarkProposed(b *testing.B) {
	n := &Node{
		cfg: Config{Origins: tracing.NewOrigins(), RequestLevel: slog.LevelDebug}, log: slog.New(slog.NewTextHandler(&logtest.Log{}, nil)),
		metrics: newMetrics(),
	}
	s := newSession(n, 7)
	cmd := &fsmpb.Command{
		RequestId: "r1", Body: fsmpb.BodyOf(&fsmpb.Allocate{Pod: &fsmpb.Pod{Namespace: "a", Name: "b"}}),
	}
	b.ReportAllocs()
	for b.Loop() {
		ctx, span := tracing.Continue(b.Context(), n.cfg.Tracer, "propose")
		s.recordOutcome(ctx, span, cmd, time.Now(), outcome{timing: entryTiming{index: 1}})
	}
}
