package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/client/cli/flaghelp"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/logqueue"
)

// AddCommands adds the commands that work on a node itself: "server" and "cluster recover". version
// is the program's version.
func AddCommands(root *cobra.Command, version string) {
	root.AddCommand(newServerCommand(version))
	if cluster, _, err := root.Find([]string{"cluster"}); err == nil {
		cluster.AddCommand(cli.WithResult(newRecoverCommand()))
	}
}

// serverExample works in a new folder, so that it cannot overwrite a key-encryption key.
const serverExample = `  # One empty node for a trial. keysteward-local starts three, with a chain and example pods.
  cd "$(mktemp -d)"
  (umask 077; openssl rand -hex 32 > kek; openssl rand -hex 32 > token)
  hash=$(printf %s "$(cat token)" | sha256sum | cut -c 1-64)
  printf '{"tokens": [{"name": "me", "role": "admin", "sha256": "%s"}]}' "$hash" > hashes.json
  keysteward server --name n1 --peers n1=127.0.0.1:8300 --data-dir data \
    --seal "file:$PWD/kek" --token-hashes hashes.json &
  keysteward login trial --server http://127.0.0.1:8200 --token-file token`

func newServerCommand(version string) *cobra.Command {
	o := options{version: version}
	cmd := &cobra.Command{
		Use:     "server",
		GroupID: cli.ClusterGroup,
		Short:   "Run a cluster member",
		Long: `Run a cluster member until SIGTERM or Ctrl-C. Certificates, CAs and tokens are read
again when their files change, and after SIGHUP.

The first node of --peers bootstraps a new cluster once all peers have confirmed that
they have no data. A node with data resumes from that data. A node without data joins
the existing cluster; /readyz shows what it is waiting for. A node with --invited only
joins, and never bootstraps.

Exit code 2 means that the flags or environment variables are invalid. After any other
failure, start the node again: a file or an address may not have been available yet.`,
		Example: serverExample,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			queue, err := o.observability.logQueue()
			if err != nil {
				return cli.UsageError(err)
			}
			defer queue.Flush()
			// This comes first, because a misspelled variable can be why a required flag is
			// missing.
			cli.WarnOfUnknownVariables(cmd, queue.Logger(), failpoint.Variable)
			if err := o.learnNetwork(cmd.Context()); err != nil {
				return err
			}
			if err := o.check(); err != nil {
				return cli.UsageError(err)
			}
			return serve(cmd.Context(), &o, queue)
		},
	}
	o.bind(cmd.Flags())
	cmd.AddCommand(cli.WithResult(newSealIDCommand()), cli.WithResult(newInitSecretsCommand()),
		cli.WithResult(newRenewCertificatesCommand()))
	defaultUsage := cmd.UsageFunc()
	cmd.SetUsageFunc(func(shown *cobra.Command) error {
		if shown != cmd {
			return defaultUsage(shown)
		}
		return printUsage(cmd)
	})
	return cmd
}

// helpWidth is the number of columns after which the help for a flag continues on the next line.
const helpWidth = 100

// printUsage lists the flags by subject.
func printUsage(cmd *cobra.Command) error {
	var text strings.Builder
	fmt.Fprintf(&text, "Usage:\n  %s\n  %s [command]\n\nExamples:\n%s\n\nCommands:\n",
		cmd.UseLine(), cmd.CommandPath(), cmd.Example)
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			fmt.Fprintf(&text, "  %-*s %s\n", sub.NamePadding(), sub.Name(), sub.Short)
		}
	}
	for _, group := range FlagGroups() {
		fmt.Fprintf(&text, "\n%s:\n%s", group.Subject, flaghelp.Usages(group.Flags, helpWidth))
	}
	_, err := io.WriteString(cmd.OutOrStderr(), text.String())
	return err
}

// serve assembles the node and runs it until ctx ends. It never returns a usage error, after which
// systemd would not restart the service: a file, device or address may not be available yet after a
// reboot, so another start may succeed.
func serve(ctx context.Context, o *options, queue *logqueue.Queue) error {
	c, err := o.assemble(ctx, queue)
	if err != nil {
		return err
	}
	log := c.log
	if failpoint.Enabled {
		log.Warn("failpoints enabled: for tests only")
	}
	log.Info("server started", "version", o.version, "node", c.node.ID(), "api", c.apiURL, "raft", c.link.Advertised())
	err = c.run(ctx, &o.node)
	if err != nil {
		log.Error("server failed", "error", err)
	}
	c.closeTracing(ctx)
	log.Info("server stopped", "node", c.node.ID())
	if errors.Is(err, errStillRunning) {
		return err
	}
	return errors.Join(err, callWithTimeout(closeTimeout, c.close))
}
