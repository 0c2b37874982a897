//go:build integration && record

package upgrade

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// useBeaconNode gives the nodes a beacon node for a while. That leaves a key with changed
// withdrawal credentials and a submitted exit, a funding account that was resumed after an unknown
// fork, and the justified epochs of two chains.
func (r *recording) useBeaconNode() {
	t := r.t
	t.Helper()
	pubkey, err := validator.ParsePublicKey(signWithSharedKey(t, r.nodes)[sharedKeys-1])
	require.NoError(t, err)
	compounding := validator.CompoundingCredentials(common.HexToAddress(local.WithdrawalAddress))
	node := r.startBeaconNode(pubkey, compounding)
	defer node.Close()
	flags := r.flags
	r.restartWith(slices.Concat(flags, []string{"--beacon-api", node.URL}))
	r.awaitKey("the changed credentials", pubkey, func(k wire.Key) bool {
		return k.CurrentCredentials == compounding.String()
	})
	_, err = r.client.ExitValidator(t.Context(), pubkey, wire.ExitRequest{Submit: true})
	require.NoError(t, err)
	r.await("the stop at the unknown fork", func() bool {
		page, err := r.client.DepositPage(t.Context(), "", "")
		return err == nil && strings.Contains(fmt.Sprint(page), fsm.ForkStop)
	})
	r.confirmAfterSplit(node)
	r.restartWith(flags)
	r.must("deposits", "resume")
	// Until then, the exit's state depends on the time.
	r.awaitKey("an overdue exit", pubkey, func(k wire.Key) bool { return k.Exit.State == "overdue" })
}

// confirmAfterSplit moves the beacon node to a chain that has justified less, and confirms that
// chain for keystores.
func (r *recording) confirmAfterSplit(node *beacontest.Node) {
	r.t.Helper()
	node.Set(func(n *beacontest.Node) {
		follow := n.Before
		n.Before = func() {
			follow()
			n.FinalizedEpoch -= 10
		}
	})
	r.await("a lower justified epoch", func() bool {
		confirmed, err := r.client.ConfirmChain(r.t.Context(), wire.ChainConfirmation{Keystores: true}, false)
		return err == nil && confirmed.HighestJustifiedEpoch > confirmed.JustifiedEpoch
	})
}

func (r *recording) restartWith(flags []string) {
	r.t.Helper()
	r.flags = flags
	r.start() // affects only nodes that start later
	for i := range members {
		r.restart(i)
	}
}

func (r *recording) awaitKey(what string, pubkey validator.PublicKey, done func(wire.Key) bool) {
	r.t.Helper()
	r.await(what, func() bool {
		key, err := r.client.Key(r.t.Context(), pubkey)
		return err == nil && done(key)
	})
}

// startBeaconNode starts a node that has one active validator, and runs an unknown fork. It accepts
// exits, and never includes them.
func (r *recording) startBeaconNode(pubkey validator.PublicKey, credentials validator.Credentials) *beacontest.Node {
	chain := r.nodes.Beacon()
	node := beacontest.Start(r.t, validator.Network{
		ChainID: r.chain.ChainID(), DepositContract: r.chain.DepositContract(), ForkVersion: devchain.ForkVersion,
		GenesisValidatorsRoot: common.HexToHash(chain.GenesisValidatorsRoot),
	})
	node.Set(func(n *beacontest.Node) {
		n.GenesisTime = chain.GenesisTime
		n.SlotsPerEpoch = uint64(chain.SlotsPerEpoch)
		n.Spec = map[string]any{
			"SECONDS_PER_SLOT": strconv.FormatInt(chain.SecondsPerSlot, 10), "UNNAMED_FORK_EPOCH": "1",
			"CAPELLA_FORK_VERSION": "0x03000000", "SHARD_COMMITTEE_PERIOD": "1", "MAX_SEED_LOOKAHEAD": "4",
			"MIN_VALIDATOR_WITHDRAWABILITY_DELAY": "256", "EPOCHS_PER_SYNC_COMMITTEE_PERIOD": "256",
		}
		n.Validators[pubkey] = &beacontest.Validator{
			Index: 8, Status: "active_ongoing", EffectiveGwei: 32e9, Credentials: credentials,
		}
		n.Before = func() {
			n.HeadSlot = uint64(chain.Slot(time.Now()))
			n.FinalizedEpoch = n.HeadSlot/n.SlotsPerEpoch - 2
		}
	})
	return node
}
