//go:build integration && record

package upgrade

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// useBeaconNode gives the nodes a beacon node for a while. That leaves a key with changed withdrawal credentials and a submitted
// exit, and a funding account that was resumed after an unknown fork.
func (r *recording) useBeaconNode() {
	t := r.t
	t.Helper()
	pubkey, err := validator.ParsePublicKey(signWithSharedKey(t, r.nodes)[sharedKeys-1])
	require.NoError(t, err)
	compounding := "0x02" + strings.Repeat("00", 11) + strings.ToLower(local.WithdrawalAddress[2:])
	node := porttest.NewServer(t, r.beaconNode(pubkey, compounding))
	defer node.Close()
	flags := r.flags
	r.restartWith(slices.Concat(flags, []string{"--beacon-api", node.URL}))
	r.awaitKey("the changed credentials", pubkey, func(k wire.Key) bool { return k.CurrentCredentials == compounding })
	_, err = r.client.ExitValidator(t.Context(), pubkey, wire.ExitRequest{Submit: true})
	require.NoError(t, err)
	r.await("the stop at the unknown fork", func() bool {
		page, err := r.client.DepositPage(t.Context(), "", "")
		return err == nil && strings.Contains(fmt.Sprint(page), fsm.ForkStop)
	})
	r.restartWith(flags)
	r.must("deposits", "resume")
	// Until then, the exit's state depends on the time.
	r.awaitKey("an overdue exit", pubkey, func(k wire.Key) bool { return k.Exit.State == "overdue" })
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

// beaconNode has one active validator, and runs an unknown fork. It accepts exits, and never includes them.
func (r *recording) beaconNode(pubkey validator.PublicKey, credentials string) http.HandlerFunc {
	chain := r.nodes.Beacon()
	return func(w http.ResponseWriter, request *http.Request) {
		data := "[]"
		switch request.URL.Path {
		case "/eth/v1/node/syncing":
			data = fmt.Sprintf(`{"head_slot": "%d", "is_syncing": false}`, chain.Slot(time.Now()))
		case "/eth/v1/config/deposit_contract":
			data = fmt.Sprintf(`{"chain_id": "%d", "address": %q}`, r.chain.ChainID(), r.chain.DepositContract().Hex())
		case "/eth/v1/beacon/genesis":
			data = fmt.Sprintf(`{"genesis_time": "%d", "genesis_fork_version": "0x%x", "genesis_validators_root": %q}`,
				chain.GenesisTime, devchain.ForkVersion, chain.GenesisValidatorsRoot)
		case "/eth/v1/config/spec":
			data = fmt.Sprintf(`{"SECONDS_PER_SLOT": "%d", "SLOTS_PER_EPOCH": "%d", "UNNAMED_FORK_EPOCH": "1",
				"CAPELLA_FORK_VERSION": "0x03000000", "SHARD_COMMITTEE_PERIOD": "1", "MAX_SEED_LOOKAHEAD": "4",
				"MIN_VALIDATOR_WITHDRAWABILITY_DELAY": "256", "EPOCHS_PER_SYNC_COMMITTEE_PERIOD": "256"}`,
				chain.SecondsPerSlot, chain.SlotsPerEpoch)
		case "/eth/v1/beacon/states/head/validators":
			asked, _ := io.ReadAll(request.Body)
			if bytes.Contains(asked, []byte(pubkey.String())) {
				data = fmt.Sprintf(`[{"index": "8", "balance": "32000000000", "status": "active_ongoing", "validator": {
					"pubkey": %q, "withdrawal_credentials": %q, "effective_balance": "32000000000", "slashed": false,
					"activation_epoch": "0", "exit_epoch": "%[3]d", "withdrawable_epoch": "%[3]d"}}]`,
					pubkey.String(), credentials, beacon.NotScheduled)
			}
		case "/eth/v1/beacon/pool/voluntary_exits", "/eth/v1/beacon/states/head/pending_partial_withdrawals":
		default:
			http.NotFound(w, request)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprintf(w, `{"execution_optimistic": false, "finalized": false, "data": %s}`, data)
	}
}
