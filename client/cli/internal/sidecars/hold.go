package sidecars

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/lease"
	"github.com/keysteward/keysteward/node/logqueue"
)

type holdFlags struct {
	kit.Connection

	namespace, pod, podUID string
	memory, health         string
	every, grace           time.Duration
}

func HoldCommand(a *kit.App) *cobra.Command {
	f := &holdFlags{}
	cmd := &cobra.Command{
		Use:   "hold --token-file FILE --memory FILE",
		Short: "Renew a pod's key lease and stop its validator before it expires",
		Long: `Renew a pod's key lease and stop its validator before it expires. Run this command as a
native sidecar of the validator (an init container with restartPolicy: Always) that
shares the pod's processes (shareProcessNamespace: true) and runs as the same user.

The command kills all other processes of the pod, repeatedly, after half of a lease without
renewal, or as soon as the cluster reports that the keys no longer belong to this pod. This
is necessary because the cluster takes an expired lease as proof that the pod can no longer
sign. --memory keeps the deadline when the sidecar restarts; it must be on a memory-backed
volume that only this pod uses.

If the servers run without leases (--lease-duration), nothing is renewed or killed.

Probes are answered on --health. /livez returns 200 while the pod may sign: use it for
the sidecar's startupProbe, so that the validator starts after the first renewal, and for
the validator's livenessProbe, so that Kubernetes stops the validator if the sidecar is
lost. /alive always returns 200, for the sidecar's own livenessProbe.

A pod that lost its keys never signs again: delete it.

` + kit.ExitHelp,
		Example: "  keysteward hold --server https://keysteward:8200 --token-file " +
			"/var/run/secrets/keysteward/token --memory /keys/.lease",
		Args: kit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd, a) },
	}
	f.AddTo(cmd, 0)
	// Failed attempts are not printed, because the log already reports them.
	f.Muted.Store(true)
	flags := cmd.Flags()
	flags.StringVar(&f.pod, "pod", "", "pod: NAME or NAMESPACE/NAME (default: from a projected token)")
	flags.StringVarP(&f.namespace, "namespace", "n", "default", "pod namespace")
	flags.StringVar(&f.podUID, "pod-uid", "", "pod UID (default: from a projected token)")
	flags.StringVar(&f.memory, "memory", "", "file that keeps the lease's deadline across restarts (required)")
	flags.StringVar(&f.health, "health", ":8210", "listen address for probes")
	flags.DurationVar(&f.every, "every", 0, "time between renewals (default: a tenth of the lease)")
	flags.DurationVar(&f.grace, "grace", 10*time.Second,
		"time between SIGTERM and SIGKILL for the pod's processes, before the deadline")
	_ = cmd.MarkFlagFilename("memory")
	return cmd
}

// identify takes the pod's identity from a projected service-account token, unless flags specify
// the pod.
func (f *holdFlags) identify(cmd *cobra.Command) error {
	if f.TokenFile != "" && (f.pod == "" || f.podUID == "") {
		token, err := client.ReadToken(f.TokenFile)
		if err != nil {
			return err
		}
		if pod, ok := client.PodOfToken(token); ok && (f.pod == "" || f.pod == pod.Pod) {
			f.pod = pod.Pod
			f.podUID = pod.UID
			if !cmd.Flags().Changed("namespace") {
				f.namespace = pod.Namespace
			}
		}
	}
	if f.pod == "" || f.podUID == "" {
		return kit.Usagef("unknown pod: give --pod and --pod-uid, or a projected service-account token as --token-file")
	}
	if f.memory == "" {
		return kit.Usagef("--memory is required: it keeps the lease's deadline when the sidecar restarts")
	}
	if f.every < 0 || f.grace < 0 {
		return kit.Usagef("--every %v, --grace %v: must not be negative", f.every, f.grace)
	}
	return client.CheckPod(f.namespace, f.pod)
}

func (f *holdFlags) run(cmd *cobra.Command, a *kit.App) error {
	if err := f.identify(cmd); err != nil {
		return err
	}
	c, err := f.Open(cmd, a)
	if err != nil {
		return err
	}
	defer c.Close()
	queue := logqueue.New(cmd.ErrOrStderr(), logqueue.Text(slog.LevelInfo))
	defer queue.Flush()
	keeper, err := f.keeper(a, c, queue.Logger())
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(cmd.Context(), "tcp", f.health)
	if err != nil {
		return fmt.Errorf("--health: %w", err)
	}
	g, ctx := errgroup.WithContext(cmd.Context())
	g.Go(func() error { return keeper.Run(ctx) })
	g.Go(func() error { return serveHealth(ctx, listener, keeper) })
	if err := g.Wait(); err != nil && cmd.Context().Err() == nil {
		return err
	}
	return nil
}

// renewTimeout is the timeout of one attempt to renew the lease.
const renewTimeout = 10 * time.Second

func (f *holdFlags) keeper(a *kit.App, c *client.Client, log *slog.Logger) (*lease.Keeper, error) {
	boot, err := lease.BootID()
	if err != nil {
		return nil, err
	}
	processes := lease.Shared{Proc: a.Proc, Self: os.Getpid()}
	if err := processes.Check(); err != nil {
		return nil, err
	}
	return lease.New(lease.Config{
		Renew: func(ctx context.Context, begin bool) (time.Duration, error) {
			ctx, cancel := context.WithTimeout(ctx, renewTimeout)
			defer cancel()
			got, err := c.RenewLease(ctx, f.namespace, f.pod, f.podUID, begin)
			return time.Duration(got.DurationMs) * time.Millisecond, leaseError(err)
		},
		Clock: lease.BootTime, Wall: time.Now, Others: processes.Others,
		Memory: lease.File{Name: f.memory, PodUID: f.podUID, BootID: boot},
		Every:  f.every, Grace: f.grace, Logger: log,
	})
}

// leaseError adds lease.ErrLost to err if the pod has lost its keys, and lease.ErrOff if leases are
// disabled. Other errors are returned unchanged, and do not end the lease.
func leaseError(err error) error {
	switch {
	case client.IsType(err, client.TypeNotTheHolder):
		return errors.Join(lease.ErrLost, err)
	case client.IsType(err, client.TypeLeasesOff):
		return errors.Join(lease.ErrOff, err)
	}
	return err
}

func serveHealth(ctx context.Context, l net.Listener, k *lease.Keeper) error {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) {
		state, left, detail := k.Status()
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		if !state.MaySign() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprintf(w, "lease %s", state)
		if left > 0 {
			fmt.Fprintf(w, ", %s left to sign", left.Round(time.Second))
		}
		if detail != "" {
			fmt.Fprintf(w, ": %s", kit.OneLine(detail))
		}
		fmt.Fprintln(w)
	})
	mux.HandleFunc("GET /alive", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "the sidecar is running")
	})
	server := &http.Server{
		Handler:           mux,
		ReadHeaderTimeout: 5 * time.Second,
		ReadTimeout:       5 * time.Second,
		WriteTimeout:      5 * time.Second,
	}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve probes: %w", err)
	}
	return ctx.Err()
}
