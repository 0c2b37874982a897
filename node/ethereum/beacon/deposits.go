package beacon

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/keystate"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// bridgeEpochs is the length of the transition period after the Electra fork. During that period,
// the beacon state may still lack deposits that were made before the fork (EIP-6110). Without a
// backlog, the transition takes about 200 epochs.
const bridgeEpochs = 2048

// Deposits reads deposits from the finalized state. Its errors are of the type *waiting.Reason.
// They also wrap errors.ErrUnsupported if the finalized state does not contain all deposits, or if
// the beacon node cannot list deposits. Deposits is not safe for concurrent use, and each series of
// reads must begin with FinalBlock.
type Deposits struct {
	stateSource
	nodes *beaconapi.Nodes
	// client is the beacon node that the last FinalBlock call has checked.
	client *beaconapi.Client
	// queueRead is true after Pending has read the queue of pending deposits. It stops the next
	// FinalBlock call from failing over to another beacon node. That node could lag behind, and
	// return a block older than the one at which the queue was read.
	queueRead bool
}

// NewDeposits returns a reader without connecting to a beacon node. Errors wrap ErrConfig.
func NewDeposits(cfg beaconapi.Config) (*Deposits, error) {
	n, err := beaconapi.NewNodes(cfg)
	if err != nil {
		return nil, err
	}
	return &Deposits{nodes: n, client: n.Current()}, nil
}

type blockAnswer struct {
	Version    string `json:"version"`
	Optimistic *bool  `json:"execution_optimistic"`
	Data       struct {
		Message struct {
			Slot beaconapi.Number `json:"slot"`
			Body struct {
				Payload struct {
					Number beaconapi.Number  `json:"block_number"`
					Hash   beaconapi.Bytes32 `json:"block_hash"`
				} `json:"execution_payload"`
				Bid struct {
					Message struct {
						Parent beaconapi.Bytes32 `json:"parent_block_hash"`
					} `json:"message"`
				} `json:"signed_execution_payload_bid"`
			} `json:"body"`
		} `json:"message"`
	} `json:"data"`
}

// FinalBlock checks the beacon node, and returns the number and hash of the last execution block
// whose deposits are in the finalized state. From the Gloas fork on, the number is 0, because
// beacon blocks contain only the hash.
func (d *Deposits) FinalBlock(ctx context.Context) (uint64, [32]byte, error) {
	var a blockAnswer
	read := func(c *beaconapi.Client) (err error) {
		d.client = c
		a, err = d.finalBlock(ctx)
		return err
	}
	var err error
	if d.queueRead {
		err = read(d.client)
		d.queueRead = false
	} else {
		err = d.nodes.Try(ctx, read)
	}
	body := a.Data.Message.Body
	if parent := body.Bid.Message.Parent; parent != (beaconapi.Bytes32{}) {
		// From Gloas on, a block's payload is processed by the next block, so the state includes
		// only the parent's payload.
		return 0, parent, d.toReason(err)
	}
	if err == nil && body.Payload.Number == 0 {
		err = fmt.Errorf("%w: its finalized block has no execution payload", errors.ErrUnsupported)
	}
	return uint64(body.Payload.Number), body.Payload.Hash, d.toReason(err)
}

func (d *Deposits) finalBlock(ctx context.Context) (a blockAnswer, err error) {
	if err := d.client.CheckNode(ctx); err != nil {
		return a, err
	}
	decode := func(in *json.Decoder) error { return in.Decode(&a) }
	if err := d.client.Read(ctx, "/eth/v2/beacon/blocks/finalized", beaconapi.MaxBlock, decode); err != nil {
		return a, err
	}
	if slices.Contains([]string{"phase0", "altair", "bellatrix", "capella", "deneb"}, strings.ToLower(a.Version)) {
		return a, fmt.Errorf("%w: its finalized state is of %s, before Electra", errors.ErrUnsupported, a.Version)
	}
	if err := beaconapi.CheckVerified(a.Optimistic); err != nil {
		return a, err
	}
	return a, d.checkBridge(ctx, a.Data.Message.Slot)
}

// checkBridge fails if the slot is within bridgeEpochs of the Electra fork. It always succeeds on
// public networks, because their transition period is over.
func (d *Deposits) checkBridge(ctx context.Context, slot beaconapi.Number) error {
	if slices.Contains(validator.NetworkNames(), d.client.Config.Network.Name) {
		return nil
	}
	spec, err := readSpec(ctx, d.client)
	if fork := spec.Data.ElectraEpoch; err == nil && fork > 0 && slot < (fork+bridgeEpochs)*spec.Data.SlotsPerEpoch {
		return fmt.Errorf("%w: deposits from before the Electra fork in epoch %d may still be missing",
			errors.ErrUnsupported, fork)
	}
	return err
}

// Validators returns the withdrawal credentials and the effective balance of each key that has a
// validator, whatever its status. The results have no signature.
func (d *Deposits) Validators(ctx context.Context, keys []validator.PublicKey) ([]validator.DepositData, error) {
	var found []validator.DepositData
	// slices.Chunk never yields an empty batch. That matters, because the beacon node answers an
	// empty list of keys with all validators.
	for batch := range slices.Chunk(keys, d.client.Config.Batch) {
		more, err := d.validators(ctx, batch)
		if err != nil {
			d.nodes.FailOver(d.client)
			return nil, d.toReason(err)
		}
		found = append(found, more...)
	}
	return found, nil
}

// readValidators fails if the response has no list, because a missing list must not be mistaken for
// an empty list.
func readValidators(
	ctx context.Context, c *beaconapi.Client, state string, keys []validator.PublicKey,
) (beaconapi.ValidatorsAnswer, error) {
	ids := make([]string, len(keys))
	for i, key := range keys {
		ids[i] = key.String()
	}
	a, err := c.Validators(ctx, state, ids)
	if err == nil && a.Data == nil {
		err = beaconapi.ErrNoData
	}
	return a, err
}

func (d *Deposits) validators(ctx context.Context, keys []validator.PublicKey) ([]validator.DepositData, error) {
	if view := d.view(); keystate.IsAfterIzar(view) {
		return stakesAfterIzar(ctx, d.client, view, keys)
	}
	a, err := readValidators(ctx, d.client, beaconapi.StateFinalized, keys)
	if err != nil {
		return nil, err
	}
	found := make([]validator.DepositData, len(a.Data))
	for i, raw := range a.Data {
		var v struct {
			Validator beaconapi.DepositEntry `json:"validator"`
		}
		if err := json.Unmarshal(raw, &v); err != nil {
			return nil, fmt.Errorf("decode validator: %w", err)
		}
		found[i], err = v.Validator.Data()
		if err != nil {
			return nil, err
		}
	}
	return found, beaconapi.CheckVerified(a.Optimistic)
}

// stakesAfterIzar misses a registered validator whose index and new key the cluster does not know.
// That costs nothing, because no deposit is made any more.
func stakesAfterIzar(
	ctx context.Context, c *beaconapi.Client, view *fsm.View, keys []validator.PublicKey,
) (found []validator.DepositData, _ error) {
	all, err := keystate.Validators(ctx, c, view, beaconapi.StateFinalized, keys)
	for _, key := range keys {
		if v, exists := all[key]; exists {
			var credentials beaconapi.Bytes32
			err = cmp.Or(err, credentials.UnmarshalText([]byte(v.Validator.WithdrawalCredentials)))
			found = append(found, validator.DepositData{
				PublicKey: key, Credentials: validator.Credentials(credentials),
				AmountGwei: uint64(*v.Validator.EffectiveBalance),
			})
		}
	}
	return found, err
}

// HeadValidators looks the keys up in the head state. It returns the validators that have been
// active since genesis, and the keys of all others. The genesis validators are in every state of a
// network, so the beacon node need not be synced, and the state need not be finalized. Unlike the
// other methods, it is safe for concurrent use, and needs no call of FinalBlock.
func (d *Deposits) HeadValidators(
	ctx context.Context, keys []validator.PublicKey,
) (genesis []validator.DepositData, others []validator.PublicKey, err error) {
	var found []headValidator
	err = d.nodes.Try(ctx, func(c *beaconapi.Client) (err error) {
		found, err = d.readHeadValidators(ctx, c, keys)
		return err
	})
	if err != nil {
		w := waiting.For(waitingCode(err),
			"cannot look for genesis validators, which have no DepositEvent: %v: check --beacon-api", err)
		w.Cause = err
		return nil, nil, w
	}
	for _, v := range found {
		if v.sinceGenesis {
			genesis = append(genesis, v.DepositData)
		} else {
			others = append(others, v.PublicKey)
		}
	}
	return genesis, others, nil
}

type headValidator struct {
	validator.DepositData

	sinceGenesis bool
}

func (d *Deposits) readHeadValidators(
	ctx context.Context, c *beaconapi.Client, keys []validator.PublicKey,
) (found []headValidator, err error) {
	// From Izar on, a BLS key finds nothing, and some beacon nodes refuse it.
	if err := c.CheckNetwork(ctx); err != nil || keystate.IsAfterIzar(d.view()) {
		return nil, err
	}
	for batch := range slices.Chunk(keys, c.Config.Batch) {
		a, err := readValidators(ctx, c, beaconapi.StateHead, batch)
		if err != nil {
			return nil, err
		}
		for _, raw := range a.Data {
			v, err := parseHeadValidator(raw)
			if err != nil {
				return nil, err
			}
			found = append(found, v)
		}
	}
	return found, nil
}

func parseHeadValidator(raw json.RawMessage) (headValidator, error) {
	var v struct {
		Validator struct {
			beaconapi.DepositEntry

			Activation *beaconapi.Number `json:"activation_epoch"`
		} `json:"validator"`
	}
	if err := json.Unmarshal(raw, &v); err != nil {
		return headValidator{}, fmt.Errorf("decode validator: %w", err)
	}
	data, err := v.Validator.Data()
	if err != nil {
		return headValidator{}, err
	}
	if v.Validator.Activation == nil {
		return headValidator{}, fmt.Errorf("validator %s has no activation epoch", data.PublicKey)
	}
	return headValidator{DepositData: data, sinceGenesis: *v.Validator.Activation == 0}, nil
}

// pendingEntry is a deposit in the queue.
type pendingEntry struct {
	beaconapi.DepositEntry

	Signature string `json:"signature"`
}

// Data converts the entry. It checks only the length of the signature, because the deposit contract
// accepts any 96 bytes.
func (e pendingEntry) Data() (validator.DepositData, error) {
	signature, err := hex.DecodeString(strings.TrimPrefix(e.Signature, "0x"))
	if err != nil || len(signature) != len(validator.Signature{}) {
		return validator.DepositData{}, fmt.Errorf("signature %.200q is not 96 bytes in hex", e.Signature)
	}
	data, err := e.DepositEntry.Data()
	data.Signature = validator.Signature(signature)
	return data, err
}

// Pending streams the queue of pending deposits, and passes every deposit to the callback. It
// verifies no signatures. After an error, the caller must discard the deposits that it has
// received.
func (d *Deposits) Pending(ctx context.Context, each func(validator.DepositData)) error {
	const path = "/eth/v1/beacon/states/finalized/pending_deposits"
	if keystate.IsAfterIzar(d.view()) { // The fork has refunded the queue.
		return nil
	}
	_, err := beaconapi.ReadList(ctx, d.client, path, func(entry pendingEntry) error {
		data, err := entry.Data()
		each(data)
		return err
	})
	d.queueRead = err == nil
	if err != nil {
		d.nodes.FailOver(d.client)
	}
	return d.toReason(err)
}

func (d *Deposits) toReason(err error) error {
	if err == nil {
		return nil
	}
	w := waiting.For(waitingCode(err), "cannot read existing deposits from %s: %v", d.client.Origin, err)
	w.Cause = err
	return w
}

func waitingCode(err error) waiting.Code {
	switch {
	case errors.Is(err, beaconapi.ErrOptimistic):
		return waiting.BeaconOptimistic
	case errors.Is(err, beaconapi.ErrSyncing):
		return waiting.BeaconSyncing
	case errors.Is(err, beaconapi.ErrForeign):
		return waiting.BeaconDisagrees
	}
	return waiting.BeaconUnreachable
}
