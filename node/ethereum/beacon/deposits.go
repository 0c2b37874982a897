package beacon

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

const (
	// maxBlock and maxQueue limit the size of responses, in bytes. A pending deposit takes about 450 bytes.
	maxBlock = 64 << 20
	maxQueue = 1 << 30
	// bridgeEpochs is the length of the transition period after the Electra fork. During that period, the beacon state may
	// still lack deposits that were made before the fork (EIP-6110). Without a backlog, the transition takes about 200
	// epochs.
	bridgeEpochs = 2048
)

// Deposits reads deposits from the finalized state. Its errors are of the type *waiting.Reason. They also wrap
// errors.ErrUnsupported if the finalized state does not contain all deposits, or if the beacon node cannot list deposits.
// Deposits is not safe for concurrent use, and each series of reads must begin with FinalBlock.
type Deposits struct {
	nodes *nodes
	// client is the beacon node that the last FinalBlock call has checked.
	client *client
	// queueRead is true after Pending has read the queue of pending deposits. It stops the next FinalBlock call from failing
	// over to another beacon node. That node could lag behind, and return a block older than the one at which the queue was
	// read.
	queueRead bool
}

// NewDeposits returns a reader without connecting to a beacon node. Errors wrap ErrConfig.
func NewDeposits(cfg Config) (*Deposits, error) {
	n, err := newNodes(cfg)
	if err != nil {
		return nil, err
	}
	return &Deposits{nodes: n, client: n.current()}, nil
}

// bytes32 is a hash or withdrawal credentials.
type bytes32 [32]byte

// UnmarshalText implements encoding.TextUnmarshaler.
func (b *bytes32) UnmarshalText(text []byte) error {
	decoded, err := hex.DecodeString(strings.TrimPrefix(string(text), "0x"))
	if err != nil || len(decoded) != len(b) {
		return fmt.Errorf("%.80q is not 32 bytes in hex", text)
	}
	*b = bytes32(decoded)
	return nil
}

func (b *bytes32) String() string { return "0x" + hex.EncodeToString(b[:]) }

type blockAnswer struct {
	Version    string `json:"version"`
	Optimistic *bool  `json:"execution_optimistic"`
	Data       struct {
		Message struct {
			Slot number `json:"slot"`
			Body struct {
				Payload struct {
					Number number  `json:"block_number"`
					Hash   bytes32 `json:"block_hash"`
				} `json:"execution_payload"`
				Bid struct {
					Message struct {
						Parent bytes32 `json:"parent_block_hash"`
					} `json:"message"`
				} `json:"signed_execution_payload_bid"`
			} `json:"body"`
		} `json:"message"`
	} `json:"data"`
}

// FinalBlock checks the beacon node, and returns the number and hash of the last execution block whose deposits are in the
// finalized state. From the Gloas fork on, the number is 0, because beacon blocks contain only the hash.
func (d *Deposits) FinalBlock(ctx context.Context) (uint64, [32]byte, error) {
	var a blockAnswer
	read := func(c *client) (err error) {
		d.client = c
		a, err = d.finalBlock(ctx)
		return err
	}
	var err error
	if d.queueRead {
		err = read(d.client)
		d.queueRead = false
	} else {
		err = d.nodes.try(ctx, read)
	}
	body := a.Data.Message.Body
	if parent := body.Bid.Message.Parent; parent != (bytes32{}) {
		// From Gloas on, a block's payload is processed by the next block, so the state includes only the parent's payload.
		return 0, parent, d.toReason(err)
	}
	if err == nil && body.Payload.Number == 0 {
		err = fmt.Errorf("%w: its finalized block has no execution payload", errors.ErrUnsupported)
	}
	return uint64(body.Payload.Number), body.Payload.Hash, d.toReason(err)
}

func (d *Deposits) finalBlock(ctx context.Context) (a blockAnswer, err error) {
	if err := d.client.checkNode(ctx); err != nil {
		return a, err
	}
	if err := d.client.read(ctx, "/eth/v2/beacon/blocks/finalized", maxBlock,
		func(in *json.Decoder) error { return in.Decode(&a) }); err != nil {
		return a, err
	}
	if slices.Contains([]string{"phase0", "altair", "bellatrix", "capella", "deneb"}, strings.ToLower(a.Version)) {
		return a, fmt.Errorf("%w: its finalized state is of %s, before Electra", errors.ErrUnsupported, a.Version)
	}
	if err := checkVerified(a.Optimistic); err != nil {
		return a, err
	}
	return a, d.checkBridge(ctx, a.Data.Message.Slot)
}

// checkBridge fails if the slot is within bridgeEpochs of the Electra fork. It always succeeds on public networks, because
// their transition period is over.
func (d *Deposits) checkBridge(ctx context.Context, slot number) error {
	if slices.Contains(validator.NetworkNames(), d.client.cfg.Network.Name) {
		return nil
	}
	spec, err := ask[specAnswer](ctx, d.client, http.MethodGet, "/eth/v1/config/spec", nil)
	if fork := spec.Data.ElectraEpoch; err == nil && fork > 0 && slot < (fork+bridgeEpochs)*spec.Data.SlotsPerEpoch {
		return fmt.Errorf("%w: deposits from before the Electra fork in epoch %d may still be missing", errors.ErrUnsupported, fork)
	}
	return err
}

// Validators returns the withdrawal credentials and the effective balance of each key that has a validator, whatever its
// status. The results have no signature.
func (d *Deposits) Validators(ctx context.Context, keys []validator.PublicKey) ([]validator.DepositData, error) {
	var found []validator.DepositData
	// slices.Chunk never yields an empty batch. That matters, because the beacon node answers an empty list of keys with all
	// validators.
	for batch := range slices.Chunk(keys, d.client.cfg.Batch) {
		more, err := d.validators(ctx, batch)
		if err != nil {
			d.nodes.failOver(d.client)
			return nil, d.toReason(err)
		}
		found = append(found, more...)
	}
	return found, nil
}

func (d *Deposits) validators(ctx context.Context, keys []validator.PublicKey) ([]validator.DepositData, error) {
	ids := make([]string, len(keys))
	for i, key := range keys {
		ids[i] = key.String()
	}
	a, err := d.client.validators(ctx, stateFinalized, ids)
	if err != nil {
		return nil, err
	}
	if a.Data == nil {
		return nil, errNoData
	}
	found := make([]validator.DepositData, len(a.Data))
	for i, raw := range a.Data {
		var v struct {
			Validator depositEntry `json:"validator"`
		}
		if err := json.Unmarshal(raw, &v); err != nil {
			return nil, fmt.Errorf("decode validator: %w", err)
		}
		found[i], err = v.Validator.data()
		if err != nil {
			return nil, err
		}
	}
	return found, checkVerified(a.Optimistic)
}

// depositEntry is a pending deposit, which has an amount, or a validator, which has a balance.
type depositEntry struct {
	Pubkey      string  `json:"pubkey"`
	Credentials bytes32 `json:"withdrawal_credentials"`
	Amount      number  `json:"amount"`
	Balance     number  `json:"effective_balance"`
}

// data converts the entry. It does not check that the public key is a point on the curve, because the deposit contract
// accepts any 48 bytes.
func (e depositEntry) data() (validator.DepositData, error) {
	key, err := hex.DecodeString(strings.TrimPrefix(e.Pubkey, "0x"))
	if err != nil || len(key) != len(validator.PublicKey{}) {
		return validator.DepositData{}, fmt.Errorf("invalid public key %.100q", e.Pubkey)
	}
	return validator.DepositData{
		PublicKey: validator.PublicKey(key), Credentials: validator.Credentials(e.Credentials), AmountGwei: uint64(max(e.Amount, e.Balance)),
	}, nil
}

// pendingEntry is a deposit in the queue.
type pendingEntry struct {
	depositEntry

	Signature string `json:"signature"`
}

// data converts the entry. It checks only the length of the signature, because the deposit contract accepts any 96 bytes.
func (e pendingEntry) data() (validator.DepositData, error) {
	signature, err := hex.DecodeString(strings.TrimPrefix(e.Signature, "0x"))
	if err != nil || len(signature) != len(validator.Signature{}) {
		return validator.DepositData{}, fmt.Errorf("signature %.200q is not 96 bytes in hex", e.Signature)
	}
	data, err := e.depositEntry.data()
	data.Signature = validator.Signature(signature)
	return data, err
}

// Pending streams the queue of pending deposits, and passes every deposit to the callback. It verifies no signatures.
// After an error, the caller must discard the deposits that it has received.
func (d *Deposits) Pending(ctx context.Context, each func(validator.DepositData)) error {
	_, err := readList(ctx, d.client, "/eth/v1/beacon/states/finalized/pending_deposits", func(entry pendingEntry) error {
		data, err := entry.data()
		each(data)
		return err
	})
	d.queueRead = err == nil
	if err != nil {
		d.nodes.failOver(d.client)
	}
	return d.toReason(err)
}

func (d *Deposits) toReason(err error) error {
	code := waiting.BeaconUnreachable
	switch {
	case err == nil:
		return nil
	case errors.Is(err, errOptimistic):
		code = waiting.BeaconOptimistic
	case errors.Is(err, errSyncing):
		code = waiting.BeaconSyncing
	case errors.Is(err, errForeign):
		code = waiting.BeaconDisagrees
	}
	w := waiting.For(code, "cannot read existing deposits from %s: %v", d.client.url, err)
	w.Cause = err
	return w
}
