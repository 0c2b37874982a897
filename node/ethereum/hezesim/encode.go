package hezesim

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Preset has the constants on which the size of a state depends.
type Preset struct {
	SlotsPerEpoch, RecentSlots, Mixes, Slashings, SyncCommittee, PayloadCommittee int
}

// Mainnet returns mainnet's preset, with which a state has at least 3 MB.
func Mainnet() Preset { return Preset{32, 8192, 65536, 8192, 512, 512} }

// Minimal returns the minimal preset, with another length of epochs.
func Minimal(slotsPerEpoch int) Preset { return Preset{slotsPerEpoch, 64, 64, 64, 32, 16} }

// Constants returns the preset as /eth/v1/config/spec lists it.
func (p Preset) Constants() map[string]any {
	return map[string]any{
		"SLOTS_PER_EPOCH":              strconv.Itoa(p.SlotsPerEpoch),
		"SLOTS_PER_HISTORICAL_ROOT":    strconv.Itoa(p.RecentSlots),
		"EPOCHS_PER_HISTORICAL_VECTOR": strconv.Itoa(p.Mixes),
		"EPOCHS_PER_SLASHINGS_VECTOR":  strconv.Itoa(p.Slashings),
		"SYNC_COMMITTEE_SIZE":          strconv.Itoa(p.SyncCommittee),
		"PTC_SIZE":                     strconv.Itoa(p.PayloadCommittee),
		"MIN_SEED_LOOKAHEAD":           "1",
	}
}

type field struct {
	content    []byte
	isVariable bool
}

// filler returns bytes that are no valid offset, so that a reader at the wrong place fails.
func filler(length int) []byte { return bytes.Repeat([]byte{0xa5}, length) }

func fixed(length int) field { return field{content: filler(length)} }

func variable(length int) field { return field{filler(length), true} }

func number(n uint64) field { return field{content: binary.LittleEndian.AppendUint64(nil, n)} }

// fields lists the fields of BeaconState. Those that Keysteward does not read have made-up content.
func (s *State) fields(p Preset) []field {
	const validators = 3
	var registrations []byte
	for _, r := range s.Registrations {
		registrations = append(registrations, slices.Concat(
			number(r.Index).content, r.Data[:], number(r.Target).content,
			binary.LittleEndian.AppendUint16(nil, r.SweepThreshold), number(r.Slot).content)...)
	}
	return []field{
		number(s.GenesisTime),
		{content: s.ValidatorsRoot[:]},
		number(s.Slot),
		fixed(4 + 4 + 8),                // fork
		fixed(8 + 8 + 3*32),             // latest_block_header
		fixed(32 * p.RecentSlots),       // block_roots
		fixed(32 * p.RecentSlots),       // state_roots
		variable(0),                     // historical_roots
		variable(121 * validators),      // validators
		variable(8 * validators),        // balances
		fixed(32 * p.Mixes),             // randao_mixes
		fixed(8 * p.Slashings),          // slashings
		variable(validators),            // previous_epoch_participation
		variable(validators),            // current_epoch_participation
		fixed(1),                        // justification_bits
		fixed(8 + 32),                   // previous_justified_checkpoint
		fixed(8 + 32),                   // current_justified_checkpoint
		fixed(8 + 32),                   // finalized_checkpoint
		variable(8 * validators),        // inactivity_scores
		fixed(48*p.SyncCommittee + 48),  // current_sync_committee
		fixed(48*p.SyncCommittee + 48),  // next_sync_committee
		{content: s.LatestBlockHash[:]}, // latest_block_hash
		fixed(8),                        // next_withdrawal_index
		fixed(8),                        // next_withdrawal_validator_index
		variable(64),                    // historical_summaries
		fixed(8),                        // deposit_balance_to_consume
		fixed(8),                        // exit_balance_to_consume
		fixed(8),                        // earliest_exit_epoch
		fixed(8),                        // consolidation_balance_to_consume
		fixed(8),                        // earliest_consolidation_epoch
		variable(0),                     // pending_deposits
		variable(0),                     // pending_partial_withdrawals
		variable(0),                     // pending_consolidations
		fixed(8 * 2 * p.SlotsPerEpoch),  // proposer_lookahead
		variable(0),                     // builders
		fixed(8),                        // next_withdrawal_builder_index
		fixed(p.RecentSlots / 8),        // execution_payload_availability
		fixed((8 + 36 + 8) * 2 * p.SlotsPerEpoch), // builder_pending_payments
		variable(0),   // builder_pending_withdrawals
		variable(224), // latest_execution_payload_bid
		variable(0),   // payload_expected_withdrawals
		fixed(8 * p.PayloadCommittee * 3 * p.SlotsPerEpoch), // ptc_window
		{registrations, true},                               // validator_pq_registrations
		variable(48 + 40 + 8),                               // builder_pq_registrations
	}
}

// SSZ returns the state in the layout of BeaconState.
func (s *State) SSZ(p Preset) []byte {
	fields := s.fields(p)
	fixedLength := 0
	for _, f := range fields {
		if f.isVariable {
			fixedLength += 4
		} else {
			fixedLength += len(f.content)
		}
	}
	var fixedPart, variablePart []byte
	for _, f := range fields {
		if !f.isVariable {
			fixedPart = append(fixedPart, f.content...)
			continue
		}
		offset := uint32(fixedLength + len(variablePart)) //nolint:gosec // a small state
		fixedPart = binary.LittleEndian.AppendUint32(fixedPart, offset)
		variablePart = append(variablePart, f.content...)
	}
	return append(fixedPart, variablePart...)
}

// JSON returns the fields that Keysteward reads, and one of each kind that it must skip.
func (s *State) JSON() string {
	list := make([]string, len(s.Registrations))
	for i, r := range s.Registrations {
		list[i] = fmt.Sprintf(
			`{"validator_index":"%d","pq_data":"%#x","target_index":"%d","sweep_threshold":"%d","slot":"%d"}`,
			r.Index, r.Data, r.Target, r.SweepThreshold, r.Slot)
	}
	return fmt.Sprintf(`{"genesis_time":"%d","genesis_validators_root":"%#x","slot":"%d",`+
		`"latest_block_header":{"slot":"1"},"ptc_window":[["1","2"],["3"]],"latest_block_hash":"%#x",`+
		`"validator_pq_registrations":[%s],"builder_pq_registrations":[]}`,
		s.GenesisTime, s.ValidatorsRoot, s.Slot, s.LatestBlockHash, strings.Join(list, ","))
}
