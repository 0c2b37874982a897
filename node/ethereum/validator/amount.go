package validator

import (
	"errors"
	"fmt"
)

// These amounts are in gwei.
const (
	GweiPerETH uint64 = 1_000_000_000
	// MinDepositGwei is the minimum of the deposit contract.
	MinDepositGwei = GweiPerETH
	// ActivationGwei is the balance that activates a validator, and the maximum effective
	// balance with 0x00 and 0x01 credentials.
	ActivationGwei = 32 * GweiPerETH
	// MaxCompoundingGwei is the maximum effective balance with 0x02 credentials (EIP-7251).
	MaxCompoundingGwei = 2048 * GweiPerETH
)

// ErrAmount is wrapped by every error of CheckAmount.
var ErrAmount = errors.New("deposit amount out of range")

// CheckAmount verifies that an amount is between the contract's minimum and the maximum
// effective balance with these credentials.
func CheckAmount(gwei uint64, credentials Credentials) error {
	maxGwei := credentials.MaxEffectiveGwei()
	if gwei < MinDepositGwei || gwei > maxGwei {
		return fmt.Errorf("%w: %d gwei, expected %d to %d with credentials of type 0x%02x",
			ErrAmount, gwei, MinDepositGwei, maxGwei, credentials[0])
	}
	return nil
}

// MaxEffectiveGwei is the highest balance that earns rewards with these credentials.
func (c Credentials) MaxEffectiveGwei() uint64 {
	if c.Compounding() {
		return MaxCompoundingGwei
	}
	return ActivationGwei
}
