package cli

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/contexts"
)

// connection contains the flags of all commands that send requests.
type connection struct {
	servers   []string
	tokenFile string
	caFile    string
	cert, key string // of the caller
	timeout   time.Duration
	quiet     bool
	verbose   bool
	muted     atomic.Bool // failed attempts are not printed

	token     client.Token     // instead of tokenFile
	saved     contexts.Context // that the servers come from, if any
	noRetries bool
	onRetry   func(line string) // replaces printing
}

// addTo sets the default of --timeout; 0 is forever.
func (n *connection) addTo(cmd *cobra.Command, timeout time.Duration) {
	flags := cmd.Flags()
	flags.StringSliceVar(&n.servers, "server", nil, "URLs of members, separated by commas; other members are found through them")
	flags.StringVar(&n.tokenFile, "token-file", "", "file with the bearer token (default: KEYSTEWARD_TOKEN, or the context's)")
	flags.StringVar(&n.caFile, "ca-file", "", "PEM file with the CAs of the servers' certificates (default: the system's)")
	flags.StringVar(&n.cert, "client-cert", "", "PEM file with a client certificate, instead of a token (needs --client-key)")
	flags.StringVar(&n.key, "client-key", "", "PEM file with the private key of --client-cert")
	flags.DurationVar(&n.timeout, "timeout", timeout, "time after which the command gives up; 0: never")
	flags.BoolVarP(&n.quiet, "quiet", "q", false, "print errors only")
	flags.BoolVarP(&n.verbose, "verbose", "v", false, "log every attempt")
	_ = cmd.MarkFlagFilename("token-file")
	_ = cmd.MarkFlagFilename("ca-file")
	_ = cmd.MarkFlagFilename("client-cert")
	_ = cmd.MarkFlagFilename("client-key")
}

// open checks the flags and returns a client, without sending a request. The caller closes it.
func (n *connection) open(cmd *cobra.Command, a *app) (*client.Client, error) {
	if err := n.resolve(cmd, a); err != nil {
		return nil, err
	}
	if len(n.servers) == 0 {
		return nil, usagef("--server is required (or the environment variable %s), such as https://node-1:8443; keysteward login saves it", EnvName("server"))
	}
	if n.timeout < 0 {
		return nil, usagef("--timeout %s is negative", n.timeout)
	}
	if (n.cert == "") != (n.key == "") {
		return nil, usagef("--client-cert and --client-key must be given together")
	}
	if n.tokenFile != "" { // before anything is prepared for requests
		if _, err := client.ReadToken(n.tokenFile); err != nil {
			return nil, err
		}
	}
	retryFor := time.Duration(-1) // --timeout decides
	if n.noRetries {
		retryFor = time.Nanosecond
	}
	return client.New(client.Config{
		Servers: n.servers, TokenFile: n.tokenFile, CAFile: n.caFile, CertFile: n.cert, KeyFile: n.key,
		Token: n.token, RetryFor: retryFor,
		Logger: n.logger(cmd), UserAgent: "keysteward/" + a.version, Trouble: n.trouble(cmd),
	})
}

func (n *connection) trouble(cmd *cobra.Command) func(error) {
	if n.onRetry != nil {
		return n.retryReport(n.onRetry)
	}
	if n.quiet {
		return nil
	}
	return n.retryReport(func(line string) {
		if !n.muted.Load() {
			fmt.Fprintln(cmd.ErrOrStderr(), line)
		}
	})
}

func (n *connection) logger(cmd *cobra.Command) *slog.Logger {
	if !n.verbose {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelDebug}))
}

func (n *connection) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if n.timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, n.timeout)
}

// defaultTimeout is longer than an election.
const defaultTimeout = 30 * time.Second

type clientFunc = func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error

// with returns the RunE function of a command that needs a client and a context limited by --timeout.
func (n *connection) with(a *app, work clientFunc) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c, err := n.open(cmd, a)
		if err != nil {
			return err
		}
		defer c.Close()
		ctx, cancel := n.limit(cmd.Context())
		defer cancel()
		return work(ctx, cmd, c, args)
	}
}
