package local

import (
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/client/contexts"
)

// These are the defaults of Options.
const (
	DefaultDir       = ".local"
	DefaultNodes     = 3
	DefaultAPIPort   = 8200
	DefaultRaftPort  = 8300
	DefaultChainPort = 8545
)

// maxNodes is small enough that the default ranges of API ports and Raft ports do not overlap.
const maxNodes = 25

const maxFundingETH = 1_000_000_000

// Port is the first port of a range.
type Port struct {
	// Number is the first port. 0 selects any free ports.
	Number int
	// Given reports whether Number was set explicitly. If it was not, the ports of an earlier start
	// take precedence.
	Given bool
}

// Options are the flags of keysteward-local.
type Options struct {
	// Dir is the data folder: missing, empty, or created by a launcher.
	Dir string
	// Nodes is the number of nodes. If it is 0, an existing folder keeps its number of nodes, and a
	// new folder gets DefaultNodes.
	Nodes int
	// APIPort and RaftPort are the ports of the first node. The other nodes use the following
	// ports.
	APIPort, RaftPort Port
	// ChainPort serves the chain's JSON-RPC.
	ChainPort Port
	// FundingETH is the initial balance of the funding account. If it is 0, an existing folder
	// keeps its amount, and a new folder gets a large default.
	FundingETH uint64
	// Examples is the number of example pods that get keys.
	Examples int
	// Validators is the number of example validators that use the remote signer.
	Validators int
	// Shared is the number of example validators among which the keys of a shared pool are divided.
	Shared int
	// TLS enables TLS on the API and Raft ports, with generated certificates. Once a data folder
	// uses TLS, it always does.
	TLS bool
	// Heze adds a simulated beacon node at that fork, and makes the funding account the withdrawal
	// address. A data folder keeps what it was created with.
	Heze bool
	// Context is the name under which a context for the keysteward command is saved. If it is
	// empty, none is saved.
	Context string
	// Once makes the launcher stop the cluster and exit as soon as the example pods have received
	// their keys.
	Once bool
	// NodeFlags are passed to every node. They override the flags that the launcher sets.
	NodeFlags []string
	// Keysteward is the path of the nodes' binary. By default the launcher looks for it next to
	// this program, and then in PATH.
	Keysteward string

	// quickstart gives a new cluster's funding account a realistic balance, and replaces ports that
	// are in use unless they were set explicitly.
	quickstart bool
}

// ErrUsage is wrapped by errors about invalid options.
var ErrUsage = errors.New("wrong usage")

func (o Options) check() error {
	if o.Dir == "" {
		return fmt.Errorf("%w: --dir is empty", ErrUsage)
	}
	if o.Nodes < 0 || o.Nodes > maxNodes {
		return fmt.Errorf("%w: --nodes %d: expected 1 to %d", ErrUsage, o.Nodes, maxNodes)
	}
	if o.FundingETH > maxFundingETH {
		return fmt.Errorf("%w: --%s %d: expected at most %d",
			ErrUsage, flagFundingETH, o.FundingETH, uint64(maxFundingETH))
	}
	if o.Examples < 0 || o.Examples > 1000 {
		return fmt.Errorf("%w: --examples %d: expected 0 to 1000", ErrUsage, o.Examples)
	}
	if o.Validators < 0 || o.Validators > 1000 {
		return fmt.Errorf("%w: --validators %d: expected 0 to 1000", ErrUsage, o.Validators)
	}
	if o.Shared < 0 || o.Shared > 100 {
		return fmt.Errorf("%w: --shared %d: expected 0 to 100", ErrUsage, o.Shared)
	}
	if err := contexts.CheckName(o.Context); err != nil && o.Context != "" {
		return fmt.Errorf("%w: --context: %w", ErrUsage, err)
	}
	return o.checkPorts()
}

func (o Options) checkPorts() error {
	ranges := []struct {
		flag  string
		port  Port
		count int
	}{
		{flagAPIPort, o.APIPort, maxNodes},
		{flagRaftPort, o.RaftPort, maxNodes},
		{flagChainPort, o.ChainPort, 1},
	}
	for _, p := range ranges {
		if p.port.Number < 0 || p.port.Number+p.count-1 > 65535 {
			return fmt.Errorf("%w: --%s %d: expected 0 (any free ports) to %d",
				ErrUsage, p.flag, p.port.Number, 65536-p.count)
		}
	}
	return nil
}
