package beaconapi

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These errors are the reasons to ignore a beacon node.
var (
	ErrSyncing          = errors.New("the beacon node is not synced")
	ErrOptimistic       = fmt.Errorf("%w: it is optimistic", ErrSyncing)
	ErrExecutionOffline = fmt.Errorf("%w: its execution client is offline", ErrSyncing)
	ErrForeign          = errors.New("the beacon node is on another network")
)

type syncingAnswer struct {
	Data struct {
		HeadSlot     Number `json:"head_slot"`
		IsSyncing    *bool  `json:"is_syncing"`
		IsOptimistic bool   `json:"is_optimistic"`
		ELOffline    bool   `json:"el_offline"`
	} `json:"data"`
}

type contractAnswer struct {
	Data struct {
		ChainID Number `json:"chain_id"`
		Address string `json:"address"`
	} `json:"data"`
}

type genesisAnswer struct {
	Data struct {
		ForkVersion    string `json:"genesis_fork_version"`
		ValidatorsRoot string `json:"genesis_validators_root"`
		Time           Number `json:"genesis_time"`
	} `json:"data"`
}

// CheckNode returns an error if the beacon node cannot be used. The error wraps [ErrSyncing] or
// [ErrForeign], or is the error of a failed request.
func (c *Client) CheckNode(ctx context.Context) error {
	if _, err := c.SyncedHead(ctx); err != nil {
		return err
	}
	return c.CheckNetwork(ctx)
}

// SyncedHead returns the slot of the beacon node's head. It fails unless the node is synced and has
// verified that head.
func (c *Client) SyncedHead(ctx context.Context) (uint64, error) {
	// The timeout is shorter here, so that a beacon node that hangs leaves time to try the next
	// one.
	ctx, cancel := context.WithTimeout(ctx, c.Config.Timeout/3)
	defer cancel()
	syncing, err := Ask[syncingAnswer](ctx, c, http.MethodGet, "/eth/v1/node/syncing", nil)
	if err != nil {
		return 0, err
	}
	switch d := syncing.Data; {
	case d.IsSyncing == nil:
		return 0, fmt.Errorf("%w: its response does not say whether it is syncing", ErrSyncing)
	case d.ELOffline:
		// This case comes before the next two, because such a node soon reports that it is syncing
		// or optimistic too.
		return 0, ErrExecutionOffline
	case *d.IsSyncing:
		return 0, fmt.Errorf("%w: it is syncing", ErrSyncing)
	case d.IsOptimistic:
		return 0, fmt.Errorf("%w, because its execution client has not verified the head", ErrOptimistic)
	}
	return uint64(syncing.Data.HeadSlot), nil
}

// CheckVerified fails unless the field execution_optimistic of a response is present and false.
func CheckVerified(optimistic *bool) error {
	if optimistic == nil || *optimistic {
		return fmt.Errorf("%w, or its response does not say", ErrOptimistic)
	}
	return nil
}

// CheckNetwork returns an error that wraps [ErrForeign] if the beacon node has another deposit
// contract, chain ID or genesis.
func (c *Client) CheckNetwork(ctx context.Context) error {
	var passed *passedCheck
	defer func() { c.onNetwork.Store(passed) }()
	contract, err := Ask[contractAnswer](ctx, c, http.MethodGet, "/eth/v1/config/deposit_contract", nil)
	if err != nil {
		return err
	}
	if err := sameContract(c.Config.Network, contract); err != nil {
		return c.mentionReset(err)
	}
	genesis, err := c.readGenesis(ctx)
	if err != nil {
		return err
	}
	if err := sameGenesis(c.Config.Network, genesis); err != nil {
		return c.mentionReset(err)
	}
	if expected := c.Config.GenesisTime; expected != 0 && uint64(genesis.Data.Time) != expected {
		return fmt.Errorf("%w: genesis time %d, expected %d", ErrForeign, genesis.Data.Time, expected)
	}
	passed = &passedCheck{genesis: genesis, at: time.Now()}
	return nil
}

func (c *Client) readGenesis(ctx context.Context) (genesisAnswer, error) {
	return Ask[genesisAnswer](ctx, c, http.MethodGet, "/eth/v1/beacon/genesis", nil)
}

// passedCheck is a successful [Client.CheckNetwork].
type passedCheck struct {
	genesis genesisAnswer
	at      time.Time
}

// contractCheckTTL is how long [Client.RecheckNetwork] assumes that a beacon node with the same
// genesis has the same deposit contract and chain ID.
const contractCheckTTL = 4 * time.Second

// RecheckNetwork is [Client.CheckNetwork] with one request in place of two, for calls in quick
// succession. It always reads the genesis, which identifies the beacon chain.
func (c *Client) RecheckNetwork(ctx context.Context) error {
	if passed := c.onNetwork.Load(); passed != nil && time.Since(passed.at) < contractCheckTTL {
		genesis, err := c.readGenesis(ctx)
		if err != nil || genesis == passed.genesis {
			return err
		}
	}
	return c.CheckNetwork(ctx)
}

// mentionReset adds to an [ErrForeign] that a reset of the network may be the cause. It does so
// only on a test network, because public networks are never reset.
func (c *Client) mentionReset(foreign error) error {
	if !MayBeTestNetwork(c.Config.Network) {
		return foreign
	}
	return fmt.Errorf("%w; if a reset of the network is the cause, a new cluster is needed", foreign)
}

func sameContract(n validator.Network, a contractAnswer) error {
	if uint64(a.Data.ChainID) != n.ChainID {
		return fmt.Errorf("%w: chain ID %d, expected %d: correct --beacon-api or --network",
			ErrForeign, a.Data.ChainID, n.ChainID)
	}
	if !isHex(a.Data.Address, n.DepositContract[:]) {
		return fmt.Errorf("%w: deposit contract %.60q, expected 0x%x", ErrForeign, a.Data.Address, n.DepositContract)
	}
	return nil
}

// sameGenesis checks that the beacon node has the genesis of the expected network. This tells apart
// networks that have the same chain ID.
func sameGenesis(n validator.Network, a genesisAnswer) error {
	if !isHex(a.Data.ForkVersion, n.ForkVersion[:]) {
		return fmt.Errorf("%w: genesis fork version %.20q, expected 0x%x",
			ErrForeign, a.Data.ForkVersion, n.ForkVersion)
	}
	if n.GenesisValidatorsRoot != [32]byte{} && !isHex(a.Data.ValidatorsRoot, n.GenesisValidatorsRoot[:]) {
		return fmt.Errorf("%w: genesis validators root %.80q, expected 0x%x",
			ErrForeign, a.Data.ValidatorsRoot, n.GenesisValidatorsRoot)
	}
	return nil
}

func isHex(text string, want []byte) bool {
	digits, prefixed := strings.CutPrefix(text, "0x")
	got, err := hex.DecodeString(digits)
	return prefixed && err == nil && bytes.Equal(got, want)
}
