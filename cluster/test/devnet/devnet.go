// Package devnet runs a real beacon chain with a Keysteward cluster on loopback: geth, Prysm's
// beacon node and validator clients, and three nodes with TLS. A [Judge] checks on the chain which
// duties were done.
package devnet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/test/programs"
)

// The validators of the genesis state have Prysm's well-known interop keys.
const (
	// ControlKeys is the size of the control group: the validators from index 0 on, which never use
	// Keysteward and are enough to finalize the chain.
	ControlKeys = 64
	// OutsideKeys is the number of validators that follow the control group. They run in the
	// validator client named Outside, and a test can migrate them from there into the cluster.
	OutsideKeys = 16
	Outside     = "outside"
)

// ForkEpoch is the epoch in which the chain forks from Electra to Fulu.
const ForkEpoch = 9

// Devnet is a running chain and cluster. The caller must call Close. Its other methods are safe for
// concurrent use.
type Devnet struct {
	Options
	Nodes *local.Nodes
	// Program is the path of keysteward.
	Program string
	// ExecutionRPC and BeaconAPI are URLs; BeaconRPC is the host:port of Prysm's gRPC.
	ExecutionRPC, BeaconAPI, BeaconRPC string

	genesis time.Time
	mu      sync.Mutex
	running map[string]<-chan struct{} // programs that must not end
}

// Start starts a new chain, waits until it finalizes, and starts the cluster. With
// [Options.SeedKeys] it starts the cluster at once, before genesis. It reports its progress to out.
func Start(ctx context.Context, o Options, out io.Writer) (*Devnet, error) {
	d := &Devnet{Options: o, running: map[string]<-chan struct{}{}}
	err := d.checkHeze(ctx)
	if err != nil {
		return nil, err
	}
	fmt.Fprintln(out, "building programs (first run: a few minutes)")
	if d.Geth == "" {
		d.Geth, err = programs.Find("geth") //nolint:contextcheck // Ctrl-C ends the build too
		if err != nil {
			return nil, err
		}
	}
	d.Program, err = programs.Find("keysteward") //nolint:contextcheck // as above
	if err != nil {
		return nil, err
	}
	if err := d.open(ctx); err != nil {
		return nil, err
	}
	fmt.Fprintf(out, "starting geth and Prysm in %s: preset %s, epochs of %v\n", o.Dir, o.Preset, d.EpochTime())
	err = d.startChain(ctx)
	if err == nil && o.SeedKeys == 0 {
		err = d.runUntilFinality(ctx, out)
	}
	if err == nil {
		err = d.startNodes(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// runUntilFinality starts the interop validators. Nodes that start after the first finality take
// earlier deposits from the beacon state, as on a public network.
func (d *Devnet) runUntilFinality(ctx context.Context, out io.Writer) error {
	err := errors.Join(d.launchInterop(ctx, "control", 0, ControlKeys),
		d.launchInterop(ctx, Outside, ControlKeys, OutsideKeys))
	if err != nil {
		return err
	}
	if err := d.makeFirstDeposit(ctx); err != nil {
		return err
	}
	fmt.Fprintf(out, "waiting for the first finalized epoch, until about %s\n",
		d.TimeOf(d.FirstSlot(4)).Format(time.TimeOnly))
	return d.Await(ctx, "finality", 10, func() bool { return d.Finalized(ctx) > 0 })
}

// open locks an empty folder. An earlier chain cannot continue: a beacon node without peers stays
// on its old head.
func (d *Devnet) open(ctx context.Context) (err error) {
	options := local.NodesOptions{Dir: d.Dir, Keysteward: d.Program, Count: 3, TLS: true, WithoutSigner: true}
	if entries, _ := os.ReadDir(d.Dir); len(entries) > 0 {
		if _, err := os.Stat(d.Path(configFile)); err != nil {
			return fmt.Errorf("%s is neither empty nor a devnet: set DEVNET_DIR to another folder", d.Dir)
		}
		old, err := local.OpenNodes(ctx, options)
		if errors.Is(err, local.ErrDirInUse) {
			return fmt.Errorf("a devnet is running in %s: stop it, or set DEVNET_DIR to another folder", d.Dir)
		}
		if err != nil {
			return err
		}
		if err := errors.Join(old.Close(), os.RemoveAll(d.Dir)); err != nil {
			return fmt.Errorf("delete the earlier devnet: %w", err)
		}
	}
	d.Nodes, err = local.OpenNodes(ctx, options)
	return err
}

// startNodes starts the cluster. It sets no flag whose value the nodes can get from the beacon
// node.
func (d *Devnet) startNodes(ctx context.Context) error {
	err := d.Await(ctx, "the beacon node", 2, func() bool {
		_, err := Ask[struct{}](ctx, d, "/eth/v1/beacon/genesis", "")
		return err == nil
	})
	if err != nil {
		return err
	}
	beacon := []string{"--beacon-api", d.BeaconAPI}
	if d.BeaconFlags != nil {
		beacon = d.BeaconFlags(d.BeaconAPI)
	}
	err = d.Nodes.Start(ctx, local.ClusterChain{RPC: d.ExecutionRPC}, func(i int) []string {
		signer, _ := url.Parse(d.Nodes.Signers()[i])
		return slices.Concat([]string{
			"--signer-addr", signer.Host,
			// so that the cluster can send stake changes
			"--withdrawal-address", d.Nodes.FundedAddress().Hex(),
			"--compounding", // Without it, top-ups would be paid out at once.
			"--witness", "operator", "--rest-after-proof", (2 * d.EpochTime()).String(),
		}, beacon, d.NodeFlags)
	}, nil)
	if err != nil {
		return fmt.Errorf("start the nodes: %w", err)
	}
	return nil
}

// Close kills all processes and keeps the folder.
func (d *Devnet) Close() error { return d.Nodes.Close() }

// Path returns the path of a file in the devnet's folder.
func (d *Devnet) Path(elements ...string) string {
	return filepath.Join(append([]string{d.Dir}, elements...)...)
}

// Launch starts a program whose output is appended to NAME/log. If it ends without Stop, every
// Await fails.
func (d *Devnet) Launch(ctx context.Context, name, program string, args ...string) error {
	ended, err := d.Nodes.Program(ctx, name, program, args...)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.running[name] = ended
	return nil
}

// Stop ends a launched program with SIGTERM, and waits for it.
func (d *Devnet) Stop(ctx context.Context, name string) error {
	d.mu.Lock()
	ended := d.running[name]
	delete(d.running, name)
	d.mu.Unlock()
	if err := d.Nodes.SignalProgram(name, syscall.SIGTERM); err != nil {
		return err
	}
	return d.Await(ctx, "the end of "+name, 2, func() bool { return isClosed(ended) })
}

// Broken returns an error if a launched program has ended unexpectedly.
func (d *Devnet) Broken() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, ended := range d.running {
		if isClosed(ended) {
			return fmt.Errorf("%s has stopped. End of %s:\n%s", name, d.Path(name, "log"), d.Nodes.LogTail(name))
		}
	}
	return nil
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Run runs a program to its end.
func Run(ctx context.Context, program string, args ...string) error {
	_, err := output(ctx, program, args...)
	return err
}

// output runs a program to its end, and returns its standard output.
func output(ctx context.Context, program string, args ...string) ([]byte, error) {
	var log bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...) //nolint:gosec // the user's programs
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w\n%s%s", program, args[0], err, out, &log)
	}
	return out, nil
}
