package beaconapi

import (
	"encoding/json"
	"errors"
	"io"
	"math"
)

var errStateIncomplete = errors.New("the state lacks its slot, its latest block hash or its registrations")

type registrationJSON struct {
	Index          *Number `json:"validator_index"`
	Target         *Number `json:"target_index"`
	Data           Bits    `json:"pq_data"`
	SweepThreshold *Number `json:"sweep_threshold"`
}

// stateDecoder reads a state as JSON, which is for beacon nodes and proxies that serve no SSZ.
type stateDecoder struct {
	in   *json.Decoder
	each func(PQRegistration) error

	state      HezeState
	slot       *Number
	optimistic *bool
	hasList    bool
}

func decodeStateJSON(body io.Reader, rules *Schedule, each func(PQRegistration) error) (HezeState, error) {
	d := &stateDecoder{in: json.NewDecoder(body), each: each}
	d.in.UseNumber()
	err := decodeEach(d.in, '{', d.envelopeField)
	if err != nil {
		return d.state, err
	}
	if d.slot == nil {
		return d.state, errStateIncomplete
	}
	d.state.Slot = uint64(*d.slot)
	if rules.isBeforeHeze(d.state.Slot) {
		d.state.LatestBlockHash = Bytes32{}
	} else if !d.hasList || d.state.LatestBlockHash == (Bytes32{}) {
		return d.state, errStateIncomplete
	}
	return d.state, CheckVerified(d.optimistic)
}

func (d *stateDecoder) envelopeField() error {
	switch name, err := d.in.Token(); {
	case err != nil:
		return err
	case name == "execution_optimistic":
		return d.in.Decode(&d.optimistic)
	case name == "data":
		return decodeEach(d.in, '{', d.stateField)
	}
	return d.skip()
}

func (d *stateDecoder) stateField() error {
	switch name, err := d.in.Token(); {
	case err != nil:
		return err
	case name == "slot":
		return d.in.Decode(&d.slot)
	case name == "genesis_validators_root":
		return d.in.Decode(&d.state.validatorsRoot)
	case name == "latest_block_hash":
		return d.in.Decode(&d.state.LatestBlockHash)
	case name == "validator_pq_registrations":
		d.hasList = true
		return decodeEach(d.in, '[', d.registration)
	}
	return d.skip()
}

func (d *stateDecoder) registration() error {
	var r registrationJSON
	if err := d.in.Decode(&r); err != nil {
		return err
	}
	hasThreshold := r.SweepThreshold != nil && *r.SweepThreshold <= math.MaxUint16
	if r.Index == nil || r.Target == nil || len(r.Data) != len(PQRegistration{}.Data) || !hasThreshold {
		return errors.New("a registration in the state lacks a field, or has an invalid one")
	}
	return d.each(PQRegistration{
		Index: uint64(*r.Index), Target: uint64(*r.Target), Data: [80]byte(r.Data),
		SweepThreshold: uint16(*r.SweepThreshold), //nolint:gosec // checked above
	})
}

// skip passes over a value. It keeps only one element of a list in memory.
func (d *stateDecoder) skip() error {
	token, err := d.in.Token()
	opening, isNested := token.(json.Delim)
	if err != nil || !isNested {
		return err
	}
	var element json.RawMessage
	for d.in.More() {
		if opening == '{' {
			if _, err := d.in.Token(); err != nil {
				return err
			}
		}
		if err := d.in.Decode(&element); err != nil {
			return err
		}
	}
	_, err = d.in.Token()
	return err
}
