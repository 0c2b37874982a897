package apitest

import "github.com/keysteward/keysteward/api/wire"

// FullPool returns a pool that sets every field, for the tests with real clients. Its pods must
// claim the group east or west.
func FullPool(withdrawalAddress, feeRecipient string) wire.PoolSpec {
	const builderKey = "0xa99a76ed7796f7be22d5b7e85deeb7c5677e88e511e0b337618f8c4eb61349b4" +
		"bf2d153f649f7b53359fe8b94a38e44c"
	return wire.PoolSpec{
		Namespaces: []string{"default"}, Payer: wire.PoolSpecPayerPayerCluster, WithdrawalAddress: withdrawalAddress,
		Compounding: true, AmountGwei: 33_000_000_000, MaxKeys: 100, PauseOnSlashing: true, Keystores: new(false),
		FeeRecipient: feeRecipient, GasLimit: 200_000_000, Graffiti: "Grüße vom Pool",
		Shared: wire.PoolSharing{Copies: 2, Keys: 4, Groups: &[]string{"east", "west"}},
		Builders: &[]wire.Builder{
			{
				URL:                     "http://127.0.0.1:1/a",
				AuthData:                "0x00ff",
				Pubkeys:                 []string{builderKey},
				MaxExecutionPaymentGwei: 7,
			},
			{URL: "http://localhost:1"},
		},
		BuilderBoostFactor: new(int64(90)), MinBidGwei: 1000,
	}
}
