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

// isService reports whether cmd is a long-running command on which validators depend. Such a
// command must outlive its terminal.
func isService(cmd *cobra.Command) bool {
	services := []string{"server", "signer-proxy", "hold"}
	return cmd != nil && slices.Contains(services, cmd.Name()) && cmd.Parent() == cmd.Root()
}

// handleHangups makes SIGHUP reload files until ctx ends. SIGHUP is also sent when a terminal is
// closed. In that case a command that is not a service is interrupted as by Ctrl-C, because the
// user can no longer see or stop it.
func handleHangups(ctx context.Context, service bool, interrupt func()) {
	isNoTerminal := func(f *os.File) bool { return !kit.IsTerminal(f) }
	var terminals []*os.File
	if service {
		// Catch SIGPIPE, so that the service survives if SIGHUP ends the program that reads its
		// log, such as tee.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	} else if !signal.Ignored(syscall.SIGHUP) {
		// Watch the terminals only if SIGHUP is not ignored. A command started by nohup must
		// outlive its terminal.
		terminals = slices.DeleteFunc([]*os.File{os.Stdin, os.Stdout, os.Stderr}, isNoTerminal)
	}
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		// An exiting shell sends SIGHUP before the terminal is closed. After a signal, the loop
		// therefore checks every second whether the terminal is still open.
		var again <-chan time.Time
		for !slices.ContainsFunc(terminals, isNoTerminal) {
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
