package beaconapi

import (
	"bytes"
	"cmp"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// IzarRecord is what a state from the Izar fork on says about a validator's key.
type IzarRecord struct {
	// Key is nil if the validator has not registered one. The fork has then ended it.
	Key     []byte
	VRFRoot []byte
	// MaxEffectiveGwei is the balance above which the chain pays out.
	MaxEffectiveGwei uint64
}

// registeredVersion is PQ_VALIDATOR_VERSION of the consensus specifications.
const registeredVersion = 3

// AsOf returns a record of the Izar fork as that of the validator with this BLS public key. The
// argument shown is the key that [ParseValidator] has returned. The result is false if the record is
// from before the fork, or is evidently another validator's.
//
// The record gets withdrawal credentials again. Those with an address are compounding, because from
// Izar on every validator can withdraw a part of its stake and be the target of a consolidation.
func (v Validator) AsOf(name, shown validator.PublicKey) (_ Validator, fits bool) {
	key, isNew := shown.IzarKey()
	isLegacy := bytes.Equal(key, name[:validator.IzarKeyLength])
	version := v.Validator.Version
	if !isNew || (version != nil && (*version < registeredVersion) != isLegacy) {
		return v, false
	}
	v.Izar = &IzarRecord{MaxEffectiveGwei: cmp.Or(uint64(v.Validator.MaxEffectiveBalance), validator.MaxIzarGwei)}
	if !isLegacy {
		v.Izar.Key, v.Izar.VRFRoot = key, v.Validator.VRFRoot
	}
	// Lodestar keeps the former fields.
	owner := v.Validator.ExecutionAddress
	var former Bytes32
	if former.UnmarshalText([]byte(v.Validator.WithdrawalCredentials)) == nil && former[0] != 0 {
		owner = Address(former[len(former)-len(owner):])
	}
	var credentials validator.Credentials
	if owner != (Address{}) {
		credentials = validator.CompoundingCredentials(owner)
	}
	v.Validator.WithdrawalCredentials = credentials.String()
	return v, true
}
