package verify

import (
	"slices"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestThirdPartyDepositsOfPoolsAreVerified(t *testing.T) {
	t.Parallel()
	secret := clienttest.Start(t, 1).Key(0)
	fork := [4]byte{1}
	funding := common.Address{9}
	key := secret.PublicKey()
	owner := validator.AddressCredentials([20]byte{1})
	event := func(to validator.Credentials, version [4]byte, tx byte) Event {
		data, err := validator.NewDepositData(secret, to, validator.ActivationGwei, version)
		require.NoError(t, err)
		return Event{DepositData: data, TxHash: common.Hash{tx}}
	}
	other := validator.AddressCredentials([20]byte{2})
	good := event(owner, fork, 1)
	stolen := event(other, fork, 2)
	invalid := event(other, [4]byte{2}, 3)
	ours := event(owner, fork, 4)
	for name, test := range map[string]struct {
		state  wire.KeyState
		events []Event
		want   []Kind
	}{
		"offered":                    {wire.KeyStateOffered, nil, nil},
		"not final":                  {wire.KeyStateOffered, []Event{good}, nil},
		"top-ups":                    {wire.KeyStateShared, []Event{good, stolen, invalid, good}, nil},
		"after an invalid deposit":   {wire.KeyStateFree, []Event{invalid, good}, nil},
		"only an invalid deposit":    {wire.KeyStateOffered, []Event{invalid}, []Kind{InvalidSignature}},
		"front-run":                  {wire.KeyStateHeld, []Event{stolen, good}, []Kind{OtherDeposit}},
		"in use without a deposit":   {wire.KeyStateShared, nil, []Kind{NotPaid}},
		"paid by the cluster itself": {wire.KeyStateFree, []Event{ours}, []Kind{PaidTwice}},
	} {
		books := &Books{
			Keys: []wire.Key{{
				Pubkey:                key.String(),
				State:                 test.state,
				External:              true,
				WithdrawalCredentials: owner.String(),
			}},
			Accounts: []wire.FundingAccount{{ChainID: 5, Address: funding.Hex()}},
		}
		chain := &Chain{
			ID: 5, Events: map[validator.PublicKey][]Event{key: test.events},
			Transactions: map[common.Hash]Transaction{ours.TxHash: {From: funding}},
		}
		found := slices.DeleteFunc(compare(books, chain, map[validator.PublicKey]bool{key: true}, &fork),
			func(d Difference) bool { return d.Pubkey == "" })
		require.Equal(t, test.want, kinds(&Report{Differences: found}), name)
	}
}
