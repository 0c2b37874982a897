package deposits

import (
	"errors"
	"fmt"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// WithdrawalKind is the kind of withdrawal credentials. The zero value is invalid.
type WithdrawalKind int

// These are the kinds of withdrawal credentials.
const (
	// BLS is a BLS withdrawal key, derived from the same seed and index as the validator's key
	// (0x00).
	BLS WithdrawalKind = iota + 1
	// Address is an execution address (0x01).
	Address
	// Compounding is an execution address for compounding validators (0x02, EIP-7251).
	Compounding
)

// Withdrawal is the destination of withdrawn stakes. The zero value is invalid, so that there is no
// default.
type Withdrawal struct {
	Kind WithdrawalKind
	// To is the execution address, for every kind but BLS.
	To [20]byte
}

var errWithdrawal = errors.New("no withdrawal destination: set BLS credentials or an execution address")

func (w Withdrawal) check() error {
	switch w.Kind {
	case BLS:
		if w.To != ([20]byte{}) {
			return fmt.Errorf("%w, not both", errWithdrawal)
		}
		return nil
	case Address, Compounding:
		return w.example().Check()
	default:
		return errWithdrawal
	}
}

// example returns credentials of this kind. For BLS they are only a placeholder, because real BLS
// credentials differ for each key.
func (w Withdrawal) example() validator.Credentials {
	switch w.Kind {
	case Address:
		return validator.AddressCredentials(w.To)
	case Compounding:
		return validator.CompoundingCredentials(w.To)
	default:
		return validator.BLSCredentials(validator.PublicKey{})
	}
}

// credentials returns the credentials of the validator with this key index.
func (w Withdrawal) credentials(seed *validator.Seed, index uint64) (validator.Credentials, error) {
	if w.Kind != BLS {
		return w.example(), nil
	}
	key, err := seed.WithdrawalKey(index)
	if err != nil {
		return validator.Credentials{}, fmt.Errorf("derive withdrawal key: %w", err)
	}
	defer key.Zero()
	return validator.BLSCredentials(key.PublicKey()), nil
}
