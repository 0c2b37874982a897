package local

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"github.com/keysteward/keysteward/client/contexts"
	"github.com/keysteward/keysteward/cluster/local/devchain"
)

// ErrBinary means that the keysteward binary, which the nodes run, was not found.
var ErrBinary = errors.New("no keysteward binary")

var errInterrupted = errors.New("interrupted")

// launcher starts and stops a local cluster: the development chain, the nodes and the example
// validators.
type launcher struct {
	options Options
	console *console
	binary  string
	folder  *dataFolder
	config  *clusterConfig
	spawner *spawner
	nodes   *supervisor
	chain   *devchain.Chain
	// stopBeacon is nil unless the simulated beacon node runs.
	stopBeacon func() error
	// killAfter is how long further stop signals are ignored after the first one. After that time,
	// another signal kills the nodes.
	killAfter time.Duration

	validators []*process
	// dutiesBefore has the number of duties in the log of each example validator with fixed keys,
	// at the time when it started.
	dutiesBefore map[string]int

	mu sync.Mutex
	// clusterFile is the content of cluster.json, or nil before the file is written.
	clusterFile *ClusterFile
}

// Run starts the cluster, allocates the example pods' keys, prints a summary, and runs until SIGINT
// or SIGTERM. SIGHUP restarts stopped nodes. Being stopped by a signal is not an error, unless it
// interrupts a run with Options.Once. No process is left when Run returns.
func Run(ctx context.Context, o Options, out io.Writer, signals <-chan os.Signal) (err error) {
	if err := o.check(); err != nil {
		return err
	}
	if err := checkContextName(contexts.Path(os.LookupEnv), o.Context); err != nil {
		return err
	}
	l := &launcher{options: o, console: &console{out: out}, killAfter: killAfter, dutiesBefore: make(map[string]int)}
	l.binary, err = findKeysteward(o.Keysteward)
	if err != nil {
		return err
	}
	l.folder, err = openFolder(o.Dir)
	if err != nil {
		return adviseOnFolder(err, o)
	}
	defer func() { err = errors.Join(err, l.folder.close()) }()
	count, err := l.folder.nodeCount(o.Nodes)
	if err != nil {
		return err
	}
	if given := o.FundingETH; !l.folder.isNew && given > 0 && given != l.folder.saved.FundingETH {
		return fmt.Errorf(
			"%w: --%s %d: the chain in %s was created with another amount: omit the flag, or use another --dir",
			ErrUsage, flagFundingETH, given, l.folder.path)
	}
	if err := l.checkHeze(); err != nil {
		return err
	}
	p, err := choosePorts(ctx, o, l.folder, count)
	if err != nil {
		return err
	}
	if o.quickstart && !o.APIPort.Given && p.API[0] != DefaultAPIPort {
		l.console.printf("This cluster does not use port %d, which the examples in the manual "+
			"assume.\n", DefaultAPIPort)
	}
	l.config = &clusterConfig{folder: l.folder, ports: p}
	l.config.Flags = func(int) []string { return o.NodeFlags }
	// The hint is passed as an environment variable, because --keysteward can name an older release
	// that would refuse the flag.
	l.config.Env = []string{
		"KEYSTEWARD_TOKEN_HINT=keysteward-local and make run print the path of a token file, " +
			"usually .local/tokens/admin.",
	}
	l.spawner = newSpawner()
	defer l.spawner.close()
	l.nodes = newSupervisor(l.spawner, l.binary, l.config, l.reportUnexpectedExit)
	return l.runUntilSignal(ctx, count, signals)
}

// adviseOnFolder adds advice for the user to an error of openFolder.
func adviseOnFolder(err error, o Options) error {
	another := "choose another folder with --dir"
	if o.quickstart {
		another = "choose another folder with --" + flagQuickstart + " --dir FOLDER"
	}
	if file, readErr := ReadClusterFile(o.Dir); errors.Is(err, ErrDirInUse) && readErr == nil && len(file.Nodes) > 0 {
		return fmt.Errorf("%w (web page: %s/): use that cluster, stop it, or %s",
			err, file.Nodes[0].API, another)
	}
	return fmt.Errorf("%w: %s", err, another)
}

func (l *launcher) runUntilSignal(ctx context.Context, count int, signals <-chan os.Signal) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	finished := make(chan struct{})
	var listening sync.WaitGroup
	listening.Go(func() { l.handleSignals(ctx, signals, finished, cancel) })

	err := l.up(ctx, count)
	if err == nil && !l.options.Once {
		err = l.wait(ctx)
	}
	if err == nil && l.nodes.unexpectedExitCount() > 0 {
		err = fmt.Errorf("%w: nodes stopped unexpectedly", ErrNode)
	}
	interrupted := errors.Is(context.Cause(ctx), errInterrupted)
	stopErr := l.down()
	close(finished)
	listening.Wait()

	if interrupted && !l.options.Once {
		if stopErr != nil {
			l.console.printf("%v\n", stopErr)
		}
		return nil
	}
	return errors.Join(err, stopErr)
}

func (l *launcher) wait(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-l.chain.Done():
		// The cause is reported later, by l.chain.Close.
		return errors.New("the chain has stopped")
	}
}

// down stops everything. The chain stops last, because the nodes need it.
func (l *launcher) down() error {
	return l.console.run("stopping", func() error {
		err := errors.Join(l.stopValidators(), l.nodes.close())
		if l.stopBeacon != nil {
			err = errors.Join(err, l.stopBeacon())
		}
		if l.chain != nil {
			err = errors.Join(err, l.chain.Close())
		}
		return err
	})
}

// reportUnexpectedExit reports that a node stopped unexpectedly. It prints nothing while the
// cluster is starting, because the startup step that waits for the node reports the failure.
func (l *launcher) reportUnexpectedExit(p *process) {
	l.mu.Lock()
	up := l.clusterFile != nil
	l.mu.Unlock()
	if !up {
		return
	}
	l.console.printf("%s (PID %d) stopped: %s. Restart it: kill -HUP %d\n", p.name, p.pid(), p.outcome(), os.Getpid())
}

// findKeysteward returns the absolute path of the node's binary.
func findKeysteward(wanted string) (string, error) {
	if wanted != "" {
		path, err := exec.LookPath(wanted)
		if err != nil {
			return "", fmt.Errorf("%w: --keysteward: %w", ErrBinary, err)
		}
		return filepath.Abs(path)
	}
	if self, err := os.Executable(); err == nil {
		if path, err := exec.LookPath(filepath.Join(filepath.Dir(self), "keysteward")); err == nil {
			return path, nil
		}
	}
	path, err := exec.LookPath("keysteward")
	if err != nil {
		return "", fmt.Errorf("%w next to this program or in PATH: build it (make build) or set --keysteward",
			ErrBinary)
	}
	return filepath.Abs(path)
}
