// Package overview serves the cluster's main figures, the health of pools, pods and keys, and the
// attention list, which is the list of problems that need a person to act. The web page, keysteward
// status and the alerts all use it. It works without a leader.
//
// The work is done by internal packages. Each uses only those that are listed before it:
//
//   - facts collects what this node knows, once for all callers.
//   - scope says what an item is about, and decides who sees it.
//   - checks finds the attention items in the facts.
//   - grid shows the duties of each epoch.
//   - health says whether pools, pods and keys work.
//   - figures counts keys, deposits, duties and clouds.
package overview

import (
	"math/big"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/health"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

// Config configures the [Service]. All fields but Gate are optional.
type Config struct {
	// Network is the name of the chain.
	Network string
	// WithoutClouds is set if logical clouds are turned off.
	WithoutClouds bool
	// KeyCost returns how much the funding account needs for one more deposit at the given gas
	// price. Both values are in wei.
	KeyCost   func(gasPrice *big.Int) *big.Int
	MaxFeeWei uint64
	Reports   *facts.Reports
	// Pools lists a caller's pools.
	Pools func(*fsm.View, access.Caller, *shares.Shares, []shares.Coverage) []wire.Pool
	// Gate reports which credentials are expiring, and which can take keys from several pools.
	Gate *access.Gate
	// SignIn reports why people cannot sign in.
	SignIn signInService
	// LearnBackup is called for each member's report, with the newest scheduled backup in that
	// report.
	LearnBackup func(wire.ScheduledBackup)
	// ExitLimit is the daily limit of exits for each pool.
	ExitLimit fsm.DailyExitLimit
	// BLSDeposits is set if the cluster pays for validators with BLS withdrawal credentials.
	BLSDeposits bool
	// Genesis is the start of the beacon chain, and Epoch is the length of an epoch.
	Genesis time.Time
	Epoch   time.Duration
	// Slot is the length of a slot.
	Slot time.Duration
	// Epochs remembers what was signed in the latest epochs, and KeyEpochs what a key did on the
	// chain.
	Epochs    *duty.Ledger
	KeyEpochs facts.KeyEpochs
	// IsCurrent reports whether this node's state has caught up with the leader's. Contact with the
	// leader does not prove that. It is nil if the state is not replicated.
	IsCurrent func() bool
	// Gloas is the published time of the Gloas fork on a public network. It is configured here
	// because an outdated beacon node does not know that time.
	Gloas time.Time
}

type signInService interface{ facts.SignInService }

// Filter selects pools, pods or a key. The zero value selects all pools and pods.
type Filter = health.Filter
