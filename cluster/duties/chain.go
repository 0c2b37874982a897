package duties

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"time"
)

// Chain has the parameters of a beacon chain.
type Chain struct {
	// GenesisTime is in Unix seconds.
	GenesisTime int64 `json:"genesisTime"`
	// GenesisValidatorsRoot is 0x and 64 hexadecimal digits.
	GenesisValidatorsRoot string `json:"genesisValidatorsRoot"`
	SecondsPerSlot        int64  `json:"secondsPerSlot"`
	SlotsPerEpoch         int64  `json:"slotsPerEpoch"`
}

// Slot returns the slot at the time now, which must be after the genesis.
func (c Chain) Slot(now time.Time) int64 { return (now.Unix() - c.GenesisTime) / c.SecondsPerSlot }

// Start is the time at which a slot begins.
func (c Chain) Start(slot int64) time.Time {
	return time.Unix(c.GenesisTime+slot*c.SecondsPerSlot, 0)
}

// Attestation returns the request to sign an attestation for a slot. Requests with different
// variants vote for different blocks.
func (c Chain) Attestation(slot int64, variant byte) []byte {
	return c.AttestationSince(max(slot/c.SlotsPerEpoch, 1)-1, slot, variant)
}

// AttestationSince returns the request to sign an attestation for a slot, with the given source
// epoch.
func (c Chain) AttestationSince(source, slot int64, variant byte) []byte {
	target := slot / c.SlotsPerEpoch
	return fmt.Appendf(nil, `{"type":"ATTESTATION",%s,"attestation":{"slot":"%d","index":"0","beacon_block_root":"%s",`+
		`"source":{"epoch":"%d","root":"%s"},"target":{"epoch":"%d","root":"%s"}}}`,
		c.forkInfoJSON(), slot, fakeRoot("block", slot, variant), source,
		fakeRoot("epoch", source, 0), target, fakeRoot("epoch", target, 0))
}

// Block is the request to sign a block.
func (c Chain) Block(slot int64, variant byte) []byte {
	return fmt.Appendf(nil,
		`{"type":"BLOCK_V2",%s,"beacon_block":{"version":"ELECTRA","block_header":{"slot":"%d","proposer_index":"1",`+
			`"parent_root":"%s","state_root":"%s","body_root":"%s"}}}`,
		c.forkInfoJSON(), slot, fakeRoot("block", slot-1, 0), fakeRoot("state", slot, variant),
		fakeRoot("body", slot, variant))
}

// SyncMessage is the request to sign a sync committee message, which cannot be slashed.
func (c Chain) SyncMessage(slot int64) []byte {
	return fmt.Appendf(nil,
		`{"type":"SYNC_COMMITTEE_MESSAGE",%s,"sync_committee_message":{"beacon_block_root":"%s","slot":"%d"}}`,
		c.forkInfoJSON(), fakeRoot("block", slot, 0), slot)
}

// PayloadVote is the request to sign a vote on a slot's payload, a duty from the Gloas fork on.
func (c Chain) PayloadVote(slot int64) []byte {
	return fmt.Appendf(nil,
		`{"type":"PAYLOAD_ATTESTATION_MESSAGE",%s,"payload_attestation_message":{"beacon_block_root":"%s",`+
			`"slot":"%d","payload_present":true,"blob_data_available":true}}`,
		c.forkInfoJSON(), fakeRoot("block", slot, 0), slot)
}

// SelectionProof returns the request to sign a selection proof. That signature determines whether a
// validator aggregates in a slot.
func (c Chain) SelectionProof(slot int64) []byte {
	return fmt.Appendf(nil, `{"type":"AGGREGATION_SLOT",%s,"aggregation_slot":{"slot":"%d"}}`, c.forkInfoJSON(), slot)
}

// Registration is the request to register a validator with builders.
func Registration(pubkey, feeRecipient string) []byte {
	return fmt.Appendf(nil, `{"type":"VALIDATOR_REGISTRATION","validator_registration":`+
		`{"fee_recipient":"%s","gas_limit":"60000000","timestamp":"1700000000","pubkey":"%s"}}`, feeRecipient, pubkey)
}

func (c Chain) forkInfoJSON() string {
	return `"fork_info":{"fork":{"previous_version":"0x05000000","current_version":"0x05000000","epoch":"0"},` +
		`"genesis_validators_root":"` + c.GenesisValidatorsRoot + `"}`
}

func fakeRoot(what string, number int64, variant byte) string {
	b := binary.BigEndian.AppendUint64([]byte(what), uint64(number)) //nolint:gosec // only hashed
	sum := sha256.Sum256(append(b, variant))
	return "0x" + hex.EncodeToString(sum[:])
}
