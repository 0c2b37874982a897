package validator

import (
	"errors"
	"fmt"
)

// ErrSignature is returned when a deposit's signature does not verify.
var ErrSignature = errors.New("invalid deposit signature")

// DepositData is the argument of the deposit contract. A first deposit with an invalid signature
// creates no validator and its ETH is lost, so call Verify before sending it.
type DepositData struct {
	PublicKey   PublicKey
	Credentials Credentials
	AmountGwei  uint64
	Signature   Signature // Signature signs the result of SigningRoot.
}

// NewDepositData returns a signed and verified deposit for the network with this genesis fork
// version.
func NewDepositData(
	key *SecretKey, credentials Credentials, amountGwei uint64, forkVersion [4]byte,
) (DepositData, error) {
	deposit, err := SignDeposit(key, credentials, amountGwei, forkVersion)
	if err == nil {
		err = deposit.Verify(forkVersion)
	}
	if err != nil {
		return DepositData{}, err
	}
	return deposit, nil
}

// SignDeposit is [NewDepositData] without any check. It is for [BuildDepositFile], which verifies
// the deposit.
func SignDeposit(key *SecretKey, credentials Credentials, amountGwei uint64, forkVersion [4]byte) (DepositData, error) {
	if !CanSign {
		return DepositData{}, ErrNeedsCgo
	}
	deposit := DepositData{PublicKey: key.PublicKey(), Credentials: credentials, AmountGwei: amountGwei}
	deposit.Signature = key.Sign(deposit.SigningRoot(forkVersion))
	return deposit, nil
}

// Verify checks credentials, amount, public key, and the signature for this genesis fork
// version. Errors wrap ErrCredentials, ErrAmount, ErrPublicKey or ErrSignature.
func (d DepositData) Verify(forkVersion [4]byte) error {
	if err := d.Credentials.Check(); err != nil {
		return fmt.Errorf("deposit for %s: %w", d.PublicKey, err)
	}
	if err := CheckAmount(d.AmountGwei, d.Credentials); err != nil {
		return fmt.Errorf("deposit for %s: %w", d.PublicKey, err)
	}
	if err := d.PublicKey.Check(); err != nil {
		return fmt.Errorf("deposit for %s: %w", d.PublicKey, err)
	}
	if !d.Signature.Verify(d.PublicKey, d.SigningRoot(forkVersion)) {
		return fmt.Errorf("deposit for %s: %w for fork version 0x%x", d.PublicKey, ErrSignature, forkVersion)
	}
	return nil
}

// Signed reports whether the public key and the signature are valid, so that the beacon chain
// accepts d as a key's first deposit. It checks neither the credentials nor the amount.
func (d DepositData) Signed(forkVersion [4]byte) bool {
	return d.PublicKey.Check() == nil && d.Signature.Verify(d.PublicKey, d.SigningRoot(forkVersion))
}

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
