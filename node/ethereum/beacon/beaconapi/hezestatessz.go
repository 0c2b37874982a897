package beaconapi

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
)

// These are the sizes of SSZ values in bytes.
const (
	sszOffset         = 4
	sszNumber         = 8
	sszRoot           = 32
	sszPubkey         = 48
	sszCheckpoint     = sszNumber + sszRoot
	sszBuilderPayment = 52
	sszRegistration   = 106
	// sszStateStart covers genesis_time, genesis_validators_root, slot, fork and
	// latest_block_header.
	sszStateStart = 176
)

// stateLayout has positions in the fixed part of Heze's BeaconState.
type stateLayout struct {
	// firstOffset is that of historical_roots, whose value is the size of the fixed part.
	firstOffset     uint64
	latestBlockHash uint64
	// The fixed part ends with the offsets of the validators' and of the builders' registrations.
	size uint64
}

// layoutOf takes the constants that a beacon node does not report from the two usual presets.
func layoutOf(rules *Schedule) (l stateLayout) {
	perEpoch := rules.Constants["SLOTS_PER_EPOCH"]
	preset := func(name string, mainnet, minimal uint64) uint64 {
		if perEpoch == 8 {
			return cmp.Or(rules.Constants[name], minimal)
		}
		return cmp.Or(rules.Constants[name], mainnet)
	}
	recentSlots := preset("SLOTS_PER_HISTORICAL_ROOT", 8192, 64)
	lookahead := preset("MIN_SEED_LOOKAHEAD", 1, 1)

	l.firstOffset = sszStateStart + 2*recentSlots*sszRoot
	l.latestBlockHash = l.firstOffset +
		3*sszOffset + // historical_roots to balances
		preset("EPOCHS_PER_HISTORICAL_VECTOR", 65536, 64)*sszRoot + // randao_mixes
		preset("EPOCHS_PER_SLASHINGS_VECTOR", 8192, 64)*sszNumber + // slashings
		2*sszOffset + 1 + 3*sszCheckpoint + sszOffset + // previous_epoch_participation to inactivity_scores
		2*(preset("SYNC_COMMITTEE_SIZE", 512, 32)+1)*sszPubkey
	l.size = l.latestBlockHash + sszRoot +
		2*sszNumber + sszOffset + 5*sszNumber + 3*sszOffset + // next_withdrawal_index to pending_consolidations
		(lookahead+1)*perEpoch*sszNumber + // proposer_lookahead
		sszOffset + sszNumber + (recentSlots+7)/8 + // builders to execution_payload_availability
		2*perEpoch*sszBuilderPayment + 3*sszOffset + // builder_pending_payments to payload_expected_withdrawals
		(lookahead+2)*perEpoch*preset("PTC_SIZE", 512, 16)*sszNumber + // ptc_window
		2*sszOffset
	return l
}

// sszStream reads parts of a response in ascending order. After an error, it returns zeros.
type sszStream struct {
	in       io.Reader
	position uint64
	err      error
}

func (s *sszStream) read(position uint64, into []byte) []byte {
	if s.err == nil && position < s.position {
		s.err = fmt.Errorf("the state has the offset %d after byte %d", position, s.position)
	}
	if s.err != nil {
		return into
	}
	_, err := io.CopyN(io.Discard, s.in, int64(position-s.position)) //nolint:gosec // below 2^32
	if err == nil {
		_, err = io.ReadFull(s.in, into)
	}
	s.position = position + uint64(len(into))
	if err != nil {
		s.err = fmt.Errorf("the state ends before byte %d: %w", s.position, err)
	}
	return into
}

func (s *sszStream) offset(position uint64) uint64 {
	return uint64(binary.LittleEndian.Uint32(s.read(position, make([]byte, sszOffset))))
}

func decodeStateSSZ(in io.Reader, rules *Schedule, each func(PQRegistration) error) (state HezeState, err error) {
	s := &sszStream{in: in}
	s.read(sszNumber, state.validatorsRoot[:])
	state.Slot = binary.LittleEndian.Uint64(s.read(sszNumber+sszRoot, make([]byte, sszNumber)))
	if s.err != nil || rules.isBeforeHeze(state.Slot) {
		return state, s.err
	}
	layout := layoutOf(rules)
	size := s.offset(layout.firstOffset)
	if s.err == nil && size != layout.size {
		return state, fmt.Errorf("the state's fixed part has %d bytes, expected %d: Heze has changed since this "+
			"version of Keysteward was written, so upgrade it", size, layout.size)
	}
	s.read(layout.latestBlockHash, state.LatestBlockHash[:])
	start, end := s.offset(layout.size-2*sszOffset), s.offset(layout.size-sszOffset)
	if s.err == nil && (end < start || (end-start)%sszRegistration != 0) {
		return state, fmt.Errorf("the state's registrations lie between bytes %d and %d, but each has %d bytes",
			start, end, sszRegistration)
	}
	s.read(start, nil)
	var entry [sszRegistration]byte
	for position := start; position < end; position += sszRegistration {
		s.read(position, entry[:])
		if s.err != nil {
			break
		}
		err := each(PQRegistration{
			Index: binary.LittleEndian.Uint64(entry[:8]), Data: [80]byte(entry[8:88]),
			Target: binary.LittleEndian.Uint64(entry[88:96]), SweepThreshold: binary.LittleEndian.Uint16(entry[96:98]),
		})
		if err != nil {
			return state, err
		}
	}
	return state, s.err
}
