// Package hezesim simulates the part of Heze's beacon state that holds post-quantum registrations,
// for the stand-ins of beacon nodes. It follows specs/heze/beacon-chain.md of
// ethereum/consensus-specs, and shares no code with the server, whose faults it must not repeat.
package hezesim

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// RecordLength is the size of the contract's log.
const RecordLength = 150

// Validator has what the rules ask about a validator.
type Validator struct {
	Index       uint64
	Credentials [32]byte
	IsActive    bool
	// IsExiting means that the validator has an exit epoch.
	IsExiting bool
}

// Registration is ValidatorPQRegistration.
type Registration struct {
	Index          uint64
	Data           [80]byte
	Target         uint64
	SweepThreshold uint16
	Slot           uint64
}

// State has the fields of BeaconState that Keysteward reads.
type State struct {
	GenesisTime     uint64
	ValidatorsRoot  [32]byte
	Slot            uint64
	LatestBlockHash [32]byte
	Registrations   []Registration
}

// Process is process_validator_pq_registration_request for the data of a log. find returns nil for
// a validator that the state lacks.
func (s *State) Process(record [RecordLength]byte, find func(pubkey [48]byte) *Validator) {
	sender, data := record[:20], [80]byte(record[68:148])
	v := find([48]byte(record[20:68]))
	if v == nil || v.IsExiting {
		return
	}
	if prefix := v.Credentials[0]; (prefix != 1 && prefix != 2) || !bytes.Equal(v.Credentials[12:], sender) {
		return
	}
	entry := Registration{
		Index: v.Index, Data: data, Target: v.Index, Slot: s.Slot,
		SweepThreshold: binary.BigEndian.Uint16(record[148:]),
	}
	if [32]byte(data[:32]) == [32]byte{} {
		target := find([48]byte(data[32:]))
		if entry.SweepThreshold != 0 || !s.canBeTarget(target) || target.Index == v.Index {
			return
		}
		entry.Data, entry.Target = [80]byte{}, target.Index
	} else if s.isKeyOfOther(entry) {
		return
	}
	if i := slices.IndexFunc(s.Registrations, func(r Registration) bool { return r.Index == v.Index }); i >= 0 {
		s.Registrations[i] = entry
		return
	}
	s.Registrations = append(s.Registrations, entry)
}

func (s *State) canBeTarget(v *Validator) bool {
	hasKey := func(r Registration) bool { return r.Index == v.Index && r.Target == v.Index }
	return v != nil && v.IsActive && !v.IsExiting && slices.ContainsFunc(s.Registrations, hasKey)
}

func (s *State) isKeyOfOther(entry Registration) bool {
	return slices.ContainsFunc(s.Registrations, func(r Registration) bool {
		return r.Index != entry.Index && bytes.Equal(r.Data[:40], entry.Data[:40])
	})
}
