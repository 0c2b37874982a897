// Command keysteward-devnet is `make devnet`: it runs a beacon chain and a cluster until it is
// interrupted.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/keysteward/keysteward/cluster/test/devnet"
	"github.com/keysteward/keysteward/node/shell"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/programs"
)

const summary = `
The devnet is running.

  dashboard     %s/   sign in with %s
  beacon node   %s
  geth          %s
  nodes         PID %d, %d, %d

To use it in another terminal (docs/start/devnet.md):

  . %s
  keysteward status

Ctrl-C stops everything. The next start deletes %s and begins a new chain.
`

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx)
	interrupted := ctx.Err() != nil
	stop()
	if err != nil && !interrupted {
		fmt.Fprintln(os.Stderr, "devnet:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	root, err := programs.Root()
	if err != nil {
		return err
	}
	options, err := devnet.ReadOptions(os.Getenv, root)
	if err != nil {
		return err
	}
	d, err := devnet.Start(ctx, options, os.Stdout)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	if err := writeEnv(d); err != nil {
		return err
	}
	n := d.Nodes
	fmt.Fprintf(os.Stdout, summary, n.APIs()[0], n.AdminToken(), d.BeaconAPI, d.ExecutionRPC,
		n.PID(0), n.PID(1), n.PID(2), shell.Quote(d.Path("env")), d.Dir)
	for d.Broken() == nil {
		if sleep.For(ctx, time.Second) != nil {
			return nil
		}
	}
	return d.Broken()
}

// writeEnv writes variables for a shell, and a function that starts a validator client on the
// chain.
func writeEnv(d *devnet.Devnet) error {
	var env strings.Builder
	for _, v := range [][2]string{
		{"KEYSTEWARD_SERVER", strings.Join(d.Nodes.APIs(), ",")},
		{"KEYSTEWARD_TOKEN_FILE", d.Nodes.AdminToken()},
		{"KEYSTEWARD_CA_FILE", d.Nodes.CA()},
		{"SIGNERS", strings.Join(d.Nodes.Signers(), ",")},
		{"BEACON_API", d.BeaconAPI},
		{"EXECUTION_RPC", d.ExecutionRPC},
	} {
		fmt.Fprintf(&env, "export %s=%s\n", v[0], shell.Quote(v[1]))
	}
	fmt.Fprintf(&env, "export PATH=%s:\"$PATH\"\n", shell.Quote(filepath.Dir(d.Program)))
	command := []string{shell.Quote(d.Validator())}
	for _, word := range d.ValidatorFlags() {
		command = append(command, shell.Quote(word))
	}
	fmt.Fprintf(&env, "devnet_validator() { %s \"$@\"; }\n", strings.Join(command, " "))
	return os.WriteFile(d.Path("env"), []byte(env.String()), 0o600)
}
