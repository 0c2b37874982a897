package beacon

import (
	"context"

	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
)

type (
	// Config says which beacon nodes to use, and how.
	Config = beaconapi.Config
	// Transaction is the last transaction of an execution block.
	Transaction = beaconapi.Transaction
	// Parameters describe a beacon node's network.
	Parameters = beaconapi.Parameters
)

// Session is the leadership session in which a controller runs.
type Session = keystate.Session

// Epoch is the duration of an epoch on public networks.
const Epoch = beaconapi.Epoch

// ErrConfig is wrapped by all errors about a Config.
var ErrConfig = beaconapi.ErrConfig

// AskParameters asks a beacon node which network it is on. It needs no Network in cfg.
func AskParameters(ctx context.Context, cfg Config) (Parameters, error) {
	return beaconapi.AskParameters(ctx, cfg)
}
