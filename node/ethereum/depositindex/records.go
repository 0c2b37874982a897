package depositindex

import (
	"encoding/binary"
	"fmt"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Place is the location of a DepositEvent.
type Place struct {
	BlockNumber uint64
	BlockHash   common.Hash
	TxHash      common.Hash
}

// Where describes the place. A deposit from the beacon state has no transaction.
func (p Place) Where() string {
	if p == (Place{}) {
		return "the genesis state"
	}
	if p.TxHash == (common.Hash{}) {
		return fmt.Sprintf("the beacon state of block %d", p.BlockNumber)
	}
	return fmt.Sprintf("transaction %s of block %d", p.TxHash, p.BlockNumber)
}

// Event is an indexed DepositEvent.
type Event struct {
	Place

	Key         validator.PublicKey
	Credentials validator.Credentials
	AmountGwei  uint64
}

// checkpoint is a block up to which all events are indexed.
type checkpoint struct {
	number uint64
	hash   common.Hash
	// next is the number of events up to this block, which is the index of the next event.
	next uint64
	// counted is set if next was found to equal the contract's own deposit count, which proves that
	// no event is missing.
	counted bool
}

func (c checkpoint) is(b *chain.Block) bool {
	return b != nil && c.number == uint64(b.Number) && c.hash == b.Hash
}

// chainIdentity identifies the chain and the contract of an index.
type chainIdentity struct {
	chainID  uint64
	genesis  common.Hash
	contract common.Address
}

// String returns the text that is stored in the file's rowIdentity, so its format must never
// change.
func (i chainIdentity) String() string {
	return fmt.Sprintf("contract %s on chain %d with genesis %s", i.contract, i.chainID, i.genesis)
}

// Rows have the following format (key → value). Sizes are in bytes, and numbers are big endian.
//
//	event       public key 48 ‖ block number 8 ‖ block hash 32 ‖ transaction 32
//	            → credentials 32 ‖ gwei 8
//	checkpoint  block number 8 → hash 32 ‖ next 8 ‖ counted 1
const (
	eventKeyLength   = 48 + 8 + 32 + 32
	eventValueLength = 32 + 8
	checkpointLength = 32 + 8 + 1
)

func (e Event) row() (key, value []byte) {
	key = append(make([]byte, 0, eventKeyLength), e.Key[:]...)
	key = binary.BigEndian.AppendUint64(key, e.BlockNumber)
	key = append(append(key, e.BlockHash[:]...), e.TxHash[:]...)
	return key, binary.BigEndian.AppendUint64(append([]byte(nil), e.Credentials[:]...), e.AmountGwei)
}

func decodeEvent(key, value []byte) (Event, error) {
	if len(key) != eventKeyLength || len(value) != eventValueLength {
		return Event{}, fmt.Errorf("%w: event with a key of %d and a value of %d bytes",
			errDamagedIndex, len(key), len(value))
	}
	return Event{
		Key: validator.PublicKey(key[:48]),
		Place: Place{
			BlockNumber: binary.BigEndian.Uint64(key[48:56]),
			BlockHash:   common.Hash(key[56:88]),
			TxHash:      common.Hash(key[88:]),
		},
		Credentials: validator.Credentials(value[:32]), AmountGwei: binary.BigEndian.Uint64(value[32:]),
	}, nil
}

func (c checkpoint) row() (key, value []byte) {
	value = binary.BigEndian.AppendUint64(append(make([]byte, 0, checkpointLength), c.hash[:]...), c.next)
	if c.counted {
		return encodeUint64(c.number), append(value, 1)
	}
	return encodeUint64(c.number), append(value, 0)
}

func decodeCheckpoint(key, value []byte) (checkpoint, error) {
	if len(key) != 8 || len(value) != checkpointLength {
		return checkpoint{}, fmt.Errorf("%w: checkpoint with a key of %d and a value of %d bytes",
			errDamagedIndex, len(key), len(value))
	}
	return checkpoint{
		number: binary.BigEndian.Uint64(key), hash: common.Hash(value[:32]),
		next: binary.BigEndian.Uint64(value[32:40]), counted: value[40] == 1,
	}, nil
}

func encodeUint64(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }
