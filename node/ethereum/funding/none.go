package funding

import (
	"context"
	"fmt"
	"math/big"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
)

// None is the Signer of a cluster without a funding account. Such a cluster only watches the chain
// for deposits that others pay.
type None struct{}

// Address returns the zero address.
func (None) Address() common.Address { return common.Address{} }

// SignTx always fails with ErrRefused.
func (None) SignTx(context.Context, *types.Transaction, *big.Int) (*types.Transaction, error) {
	return nil, fmt.Errorf("%w: the leader has no funding account", ErrRefused)
}
