package kit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/contexts"
	"github.com/keysteward/keysteward/client/internal/kubeaccess"
)

// ConnectionOf builds a Connection from the flags of cmd. Use it to send requests before the
// command itself runs, as shell completion does.
func ConnectionOf(cmd *cobra.Command) *Connection {
	n := &Connection{}
	flags := cmd.Flags()
	n.Servers, _ = flags.GetStringSlice("server")
	n.Timeout, _ = flags.GetDuration("timeout")
	n.Quiet, _ = flags.GetBool("quiet")
	n.Verbose, _ = flags.GetBool("verbose")
	for flag, value := range n.Files() {
		*value = FlagText(cmd, flag)
	}
	return n
}

// Connection contains the flags of all commands that send requests.
type Connection struct {
	Servers   []string
	TokenFile string
	CAFile    string
	// Cert and Key are the files with the caller's client certificate and its private key.
	Cert, Key string
	Timeout   time.Duration
	Quiet     bool
	Verbose   bool
	// Muted suppresses the messages about failed attempts.
	Muted atomic.Bool

	// Token is an access token that is used instead of TokenFile.
	Token client.Token
	// Saved is the saved context (see "keysteward login") from which the servers were taken, if
	// any.
	Saved     contexts.Context
	NoRetries bool
	// onRetry, if set, receives the messages about failed attempts, which are then not printed.
	onRetry func(line string, repeated bool)
}

// AddTo adds the connection flags to cmd. The timeout is the default of --timeout; 0 means no
// limit.
func (n *Connection) AddTo(cmd *cobra.Command, timeout time.Duration) {
	flags := cmd.Flags()
	flags.StringSliceVar(&n.Servers, "server", nil,
		"URLs of members, separated by commas; the other members are discovered through them")
	flags.StringVar(&n.TokenFile, "token-file", "",
		"file with the bearer token (default: KEYSTEWARD_TOKEN, or the context's token)")
	flags.StringVar(&n.CAFile, "ca-file", "",
		"PEM file with the CAs of the servers' certificates (default: the system's)")
	flags.StringVar(&n.Cert, "client-cert", "",
		"PEM file with a client certificate, instead of a token (needs --client-key)")
	flags.StringVar(&n.Key, "client-key", "", "PEM file with the private key of --client-cert")
	flags.DurationVar(&n.Timeout, "timeout", timeout, "how long to wait for an answer or a result; 0: no limit")
	flags.BoolVarP(&n.Quiet, "quiet", "q", false, "print errors only")
	flags.BoolVarP(&n.Verbose, "verbose", "v", false, "log every attempt")
	_ = cmd.MarkFlagFilename("token-file")
	_ = cmd.MarkFlagFilename("ca-file")
	_ = cmd.MarkFlagFilename("client-cert")
	_ = cmd.MarkFlagFilename("client-key")
}

// Open checks the flags and returns a client, without sending a request. The caller closes it.
func (n *Connection) Open(cmd *cobra.Command, a *App) (*client.Client, error) {
	if err := n.Resolve(cmd, a); err != nil {
		return nil, err
	}
	if len(n.Servers) == 0 {
		return nil, Usagef("--server is required (or the environment variable %s), "+
			"such as https://node-1:8200; keysteward login saves it",
			EnvName("server"))
	}
	if n.Timeout < 0 {
		return nil, Usagef("--timeout %s is negative", n.Timeout)
	}
	if (n.Cert == "") != (n.Key == "") {
		return nil, Usagef("--client-cert and --client-key must be given together")
	}
	// An unusable token file is reported now, before the command prepares anything for its
	// requests.
	if n.TokenFile != "" {
		if _, err := client.ReadToken(n.TokenFile); err != nil {
			return nil, err
		}
	}
	config := n.WithoutCredentials(cmd, a)
	config.Token = n.Token
	config.TokenFile = n.TokenFile
	config.CertFile = n.Cert
	config.KeyFile = n.Key
	if n.Saved.Kubernetes.IsSet() {
		if err := n.throughKubernetes(cmd.Context(), &config); err != nil {
			return nil, err
		}
	} else if !n.HasCredentials() {
		Annotate(cmd, Anonymous, "true")
	}
	return client.New(config)
}

// WithoutCredentials returns the configuration of an anonymous client.
func (n *Connection) WithoutCredentials(cmd *cobra.Command, a *App) client.Config {
	// A negative duration makes the client retry until --timeout ends the wait.
	retryFor := time.Duration(-1)
	if n.NoRetries {
		retryFor = time.Nanosecond
	}
	return client.Config{
		Servers:     n.Servers,
		CAFile:      n.CAFile,
		CA:          n.copiedCA(),
		RetryFor:    retryFor,
		WaitTimeout: n.Timeout,
		Dial:        a.Dial,
		Logger:      n.Logger(cmd),
		UserAgent:   "keysteward/" + a.Version,
		Trouble:     n.Trouble(cmd),
		Proxy:       n.Proxy(cmd, a),
	}
}

// kubernetesDialTimeout limits the time to connect to a member through a Kubernetes port forward.
// It leaves time to run the kubeconfig's exec plugin, and to pass through the API server and the
// kubelet.
const kubernetesDialTimeout = 10 * time.Second

func (n *Connection) throughKubernetes(ctx context.Context, config *client.Config) error {
	release, err := kubeaccess.Open(n.Saved.Kubernetes)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(n.Timeout, DefaultTimeout))
	defer cancel()
	config.DialTimeout = kubernetesDialTimeout
	return release.Configure(ctx, config)
}

// Trouble returns the callback that reports failed attempts, for [client.Config].Trouble. It is nil
// if nothing is to be reported.
func (n *Connection) Trouble(cmd *cobra.Command) func(error) {
	if n.onRetry != nil {
		return n.describeRetries(n.onRetry)
	}
	if n.Quiet {
		return nil
	}
	return n.RetryReport(func(line string) {
		if !n.Muted.Load() {
			fmt.Fprintln(cmd.ErrOrStderr(), line)
		}
	})
}

func (n *Connection) Logger(cmd *cobra.Command) *slog.Logger {
	if !n.Verbose {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// Limit applies --timeout to a wait that the client does not limit itself, such as a loop that
// polls.
func (n *Connection) Limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if n.Timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, n.Timeout)
}

// DefaultTimeout is the usual default of --timeout. It is longer than an election, so a command
// survives a change of the leader.
const DefaultTimeout = 30 * time.Second

type clientFunc = func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error

// With returns the RunE function of a command that needs a client. --timeout limits each wait of
// that client, so reading a file, answering a prompt and sending many requests do not use up the
// timeout. With --wait or --watch, --timeout limits the whole command.
func (n *Connection) With(a *App, work clientFunc) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		c, err := n.Open(cmd, a)
		if err != nil {
			return err
		}
		defer c.Close()
		if !isSwitchedOn(cmd, "wait") && !isSwitchedOn(cmd, "watch") {
			return work(cmd.Context(), cmd, c, args)
		}
		ctx, cancel := n.Limit(cmd.Context())
		defer cancel()
		return work(ctx, cmd, c, args)
	}
}

func isSwitchedOn(cmd *cobra.Command, flag string) bool {
	return cmd.Flags().Changed(flag) && FlagText(cmd, flag) == "true"
}

const (
	// reportEvery is the shortest time between two lines about the same kind of failure.
	reportEvery = 5 * time.Second
	// outageEndsAfter is how long requests must go without a failure before the next failure counts
	// as a new outage.
	outageEndsAfter = time.Minute
)

// localPort matches the part of a network error that differs with every connection.
var localPort = regexp.MustCompile(`:\d+->`)

// RetryReport returns a callback for [client.Config].Trouble that tells the user why a request is
// being retried. The callback calls report with one line of text for each reason, once
// per outage.
func (n *Connection) RetryReport(report func(line string)) func(error) {
	return n.describeRetries(func(line string, repeated bool) {
		if !repeated {
			report(line)
		}
	})
}

// describeRetries returns a callback that calls report at the first failure, whenever the kind of
// failure changes, and otherwise once per reportEvery.
func (n *Connection) describeRetries(report func(line string, repeated bool)) func(error) {
	again := "trying again"
	if n.Timeout > 0 {
		again += fmt.Sprintf(" until --timeout %s ends", n.Timeout)
	}
	var mu sync.Mutex
	var lastSummary string
	seen := make(map[string]bool)
	var began, failed, reported time.Time
	return func(err error) {
		mu.Lock()
		defer mu.Unlock()
		now := time.Now()
		summary := "no server could answer"
		switch {
		case client.IsType(err, client.TypeBeaconUnavailable):
			summary = "the servers cannot use their beacon node"
		case errors.Is(err, client.ErrSilent), client.IsType(err, "not-ready"):
			summary = "still waiting"
		case client.IsType(err, client.TypeNoLeader):
			summary = "no leader"
		}
		if now.Sub(failed) > outageEndsAfter {
			began = now
			lastSummary = ""
			clear(seen)
		}
		failed = now
		if summary == lastSummary && now.Sub(reported) < reportEvery {
			return
		}
		lastSummary = summary
		reported = now
		if outage := now.Sub(began).Round(time.Second); outage > 0 {
			summary += " for " + outage.String()
		}
		reason := localPort.ReplaceAllString(err.Error(), "")
		report(OneLine(fmt.Sprintf("%s: %v; %s", summary, err, again)), seen[reason])
		seen[reason] = true
	}
}
