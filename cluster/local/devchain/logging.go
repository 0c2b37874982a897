package devchain

import (
	"context"
	"log/slog"

	"github.com/ethereum/go-ethereum/log"
)

// warningFilter is a log handler that drops records below the level warn.
type warningFilter struct{ slog.Handler }

func (w warningFilter) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && w.Handler.Enabled(ctx, level)
}

// Handle drops two warnings that do not apply to this chain. The first is logged for every new
// folder, before the genesis block is written. The second is logged after the process was killed,
// although no block is lost then.
func (w warningFilter) Handle(ctx context.Context, record slog.Record) error {
	switch record.Message {
	case "Head block is not reachable", "Unclean shutdown detected":
		return nil
	default:
		return w.Handler.Handle(ctx, record)
	}
}

func (w warningFilter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return warningFilter{w.Handler.WithAttrs(attrs)}
}

func (w warningFilter) WithGroup(name string) slog.Handler {
	return warningFilter{w.Handler.WithGroup(name)}
}

// gethLogger hides the concrete type of go-ethereum's logger. Otherwise log.SetDefault would
// make it the default logger of package slog too.
type gethLogger struct{ log.Logger }

// captureGethLog redirects the log of go-ethereum, for the whole process, to logger.
func captureGethLog(logger *slog.Logger) log.Logger {
	geth := gethLogger{log.NewLogger(warningFilter{logger.With("from", "go-ethereum").Handler()})}
	log.SetDefault(geth)
	return geth
}
