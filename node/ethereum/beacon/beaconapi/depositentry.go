package beaconapi

import (
	"encoding/hex"
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// DepositEntry is a pending deposit, which has an amount, or a validator, which has a balance.
type DepositEntry struct {
	Pubkey      string  `json:"pubkey"`
	Credentials Bytes32 `json:"withdrawal_credentials"`
	Amount      Number  `json:"amount"`
	Balance     Number  `json:"effective_balance"`
}

// Data converts the entry. It does not check that the public key is a point on the curve, because
// the deposit contract accepts any 48 bytes.
func (e DepositEntry) Data() (validator.DepositData, error) {
	key, err := hex.DecodeString(strings.TrimPrefix(e.Pubkey, "0x"))
	if err != nil || len(key) != len(validator.PublicKey{}) {
		return validator.DepositData{}, fmt.Errorf("invalid public key %.100q", e.Pubkey)
	}
	return validator.DepositData{
		PublicKey:   validator.PublicKey(key),
		Credentials: validator.Credentials(e.Credentials),
		AmountGwei:  uint64(max(e.Amount, e.Balance)),
	}, nil
}
