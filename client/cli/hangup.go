package cli

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/reload"
)

// isService reports whether validators depend on a command, so that it must outlive its terminal.
func isService(cmd *cobra.Command) bool {
	return cmd != nil && slices.Contains([]string{"server", "signer-proxy", "hold"}, cmd.Name()) && cmd.Parent() == cmd.Root()
}

// handleHangups makes SIGHUP reload files until the process ends. The signal also means that a terminal was closed:
// other commands than services then stop as with Ctrl-C, because the user can no longer see or stop them.
func handleHangups(ctx context.Context, service bool, interrupt func()) {
	var terminals []*os.File
	if service {
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the signal may end the reader of its log, such as tee
	} else if !signal.Ignored(syscall.SIGHUP) { // as by nohup
		terminals = slices.DeleteFunc([]*os.File{os.Stdin, os.Stdout, os.Stderr}, func(f *os.File) bool { return !kit.IsTerminal(f) })
	}
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		var again <-chan time.Time // a shell that exits sends the signal before the terminal is closed
		for !slices.ContainsFunc(terminals, func(f *os.File) bool { return !kit.IsTerminal(f) }) {
			select {
			case <-hangups:
				reload.All()
				again = time.Tick(time.Second)
			case <-again:
			case <-ctx.Done():
				return
			}
		}
		interrupt()
	}()
}
