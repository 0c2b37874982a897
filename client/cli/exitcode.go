package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"go.opentelemetry.io/otel/propagation"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/logqueue"
)

// These are the exit codes of the keysteward command.
const (
	// ExitOK means success.
	ExitOK = 0
	// ExitFailure means that the command failed, and that simply repeating it will not help.
	ExitFailure = 1
	// ExitUsage means an invalid flag, argument or environment variable. Nothing was sent.
	ExitUsage = 2
	// ExitPending means that the command timed out while it waited for keys, certificates or a
	// logical cloud. Repeating the command continues where it stopped.
	ExitPending = 3
	// ExitUnknown means that no server could answer in time, or that the outcome of a change is
	// unknown. Repeating the command is safe, except for a restore. A repeated key rotation or
	// leadership transfer can take effect twice.
	ExitUnknown = 4
	// ExitPoolShort means that there are not enough free keys and deposits are disabled. Nothing
	// was allocated. Repeat the command after keys were released.
	ExitPoolShort = 5
)

// UsageError wraps err so that the command exits with [ExitUsage].
func UsageError(err error) error { return kit.UsageError(err) }

func exitCode(err error) int {
	if err == nil {
		return ExitOK
	}
	_, badUsage := errors.AsType[kit.BadUsage](err)
	if badUsage || errors.Is(err, client.ErrRequest) || errors.Is(err, client.ErrServer) {
		return ExitUsage
	}
	if _, ok := errors.AsType[*client.PendingError](err); ok {
		return ExitPending
	}
	if _, ok := errors.AsType[*client.KubeconfigPendingError](err); ok {
		return ExitPending
	}
	if _, ok := errors.AsType[*client.CloudPendingError](err); ok {
		return ExitPending
	}
	if client.IsType(err, client.TypePoolShort) {
		return ExitPoolShort
	}
	if errors.Is(err, client.ErrOutcomeUnknown) || errors.Is(err, client.ErrUnavailable) {
		return ExitUnknown
	}
	return ExitFailure
}

// Main runs a root command with the arguments, streams and signals of the process and returns its
// exit code. The first SIGINT or SIGTERM cancels the command's context; a second one ends the
// process. SIGHUP reloads certificates, CAs and tokens.
func Main(root *cobra.Command) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	enableEscapeSequences()
	cmd, _, _ := root.Find(os.Args[1:])
	handleHangups(ctx, isService(cmd), stop)
	if cmd != nil && cmd.Name() == "signer-proxy" {
		tuneForProxy()
	}
	if cmd != nil && cmd.Name() == "build" && cmd.Parent().Name() == "pq" {
		if err := lowerPriority(); err != nil {
			kit.Warn(cmd, "the build keeps its priority, and can slow other programs: "+err.Error())
		}
	}
	// The command continues the caller's trace, which OpenTelemetry passes in the variable
	// TRACEPARENT.
	carrier := propagation.MapCarrier{"traceparent": os.Getenv("TRACEPARENT")}
	return Run(propagation.TraceContext{}.Extract(ctx, carrier), root)
}

// tuneForProxy configures the Go runtime for the signer proxy, which has little data and does
// little work between system calls. The defaults (several threads, and a garbage collection after
// every 4 MiB) cost more processor time per request. GOMAXPROCS and GOGC in the environment take
// precedence.
func tuneForProxy() {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(400)
	}
}

// Run runs a root command, prints its error to its stderr, and returns its exit code.
func Run(ctx context.Context, root *cobra.Command) int {
	kit.ConfigureBuiltins(root)
	cmd, err := root.ExecuteContextC(ctx)
	if errors.Is(err, errRewritten) {
		cmd, err = root.ExecuteContextC(ctx)
	}
	if err == nil || errors.Is(err, kit.ErrAttention) {
		err = cmp.Or(kit.OutputError(cmd), err)
	}
	if err != nil && !errors.Is(err, kit.ErrAttention) {
		text := strings.NewReplacer(
			context.DeadlineExceeded.Error()+": "+context.DeadlineExceeded.Error(), "timeout",
			context.DeadlineExceeded.Error(), "timeout",
			context.Canceled.Error(), "interrupted",
		).Replace(errorText(cmd, err))
		if strings.Contains(text, " in time: ") {
			text = strings.TrimSuffix(text, ": timeout")
		}
		stderr := root.ErrOrStderr()
		if isService(cmd) {
			// Write the error through a queue, so that a service exits even if nobody reads its
			// output. A blocked service would never be restarted.
			queue := logqueue.New(stderr, logqueue.Text(slog.LevelError))
			defer queue.Flush()
			stderr = queue
		}
		fmt.Fprintf(stderr, "keysteward: %s\n", kit.OneLine(text))
		if step := nextStep(cmd, err); step != "" {
			fmt.Fprintf(stderr, "keysteward: %s\n", kit.OneLine(step))
		}
	}
	return exitCode(err)
}

// Execute runs the client commands with these arguments and streams, and returns
// the exit code.
func Execute(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	root := New("unknown") //nolint:contextcheck // commands get ctx from Run
	// The slice must not be nil, or cobra would use the arguments of the process.
	root.SetArgs(append([]string{}, args...))
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	return Run(ctx, root)
}
