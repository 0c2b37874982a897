package ledger

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"fmt"
	"math/big"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/params"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These are the pools of the test. Each has a withdrawal address of its own, so the chain shows
// which pool a key belongs to.
const (
	Default   = "default"
	Limited   = "limited"
	External  = "external"
	Shared    = "shared"
	SharedToo = "shared-too"
)

// Pools returns the named pools.
func Pools() map[string]wire.PoolSpec {
	pools := map[string]wire.PoolSpec{
		Limited:   {Payer: wire.PoolSpecPayerPayerCluster, MaxKeys: 7},
		External:  {Payer: wire.PoolSpecPayerPayerExternal},
		Shared:    {Payer: wire.PoolSpecPayerPayerCluster, Shared: wire.PoolSharing{Copies: 2, Keys: 8}},
		SharedToo: {Payer: wire.PoolSpecPayerPayerCluster, Shared: wire.PoolSharing{Copies: 1, Keys: 2}},
	}
	for name, spec := range pools {
		spec.Namespaces = []string{"*"}
		spec.WithdrawalAddress = address(name).Hex()
		pools[name] = spec
	}
	return pools
}

func address(pool string) common.Address { return common.BytesToAddress([]byte(pool)) }

func (l *Ledger) poolWith(credentials string) string {
	for name := range Pools() {
		if credentials == "0x010000000000000000000000"+common.Bytes2Hex(address(name).Bytes()) {
			return name
		}
	}
	if credentials == l.defaultCredentials() {
		return Default
	}
	return ""
}

// PoolOf returns the pool that matches the withdrawal credentials of the key's first valid deposit,
// or "" if the credentials are another party's. paid is false if the key has no valid deposit.
func (l *Ledger) PoolOf(pubkey string) (pool string, paid bool) {
	credentials, paid := l.owners[pubkey]
	return l.poolWith(credentials), paid
}

// noteOwner records the credentials of a key's first valid deposit. Like the beacon chain, it
// ignores a first deposit with an invalid signature.
func (l *Ledger) noteOwner(event []byte, gwei uint64) {
	d := validator.DepositData{
		PublicKey:   validator.PublicKey(event[:48]),
		Credentials: validator.Credentials(event[48:80]),
		AmountGwei:  gwei,
		Signature:   validator.Signature(event[88:184]),
	}
	if _, owned := l.owners[d.PublicKey.String()]; !owned && d.Verify(devchain.ForkVersion) == nil {
		l.owners[d.PublicKey.String()] = hexutil.Encode(d.Credentials[:])
	}
}

// LostByOtherPayer returns the keys for which the other payer has made a deposit, but which have no
// valid deposit.
func (l *Ledger) LostByOtherPayer() []string {
	return slices.DeleteFunc(slices.Clone(l.othersKeys), func(pubkey string) bool { return l.owners[pubkey] != "" })
}

// Overpaid returns the payments that the funding account must never make: for an offered key (whose
// deposit data was handed out for another payer), for a second stake of a key, and beyond the limit
// of a pool. No later block undoes them.
func (l *Ledger) Overpaid(offered []string) (found []string) {
	keys := map[string]map[string]bool{}
	for _, e := range l.deposits {
		pool := l.poolWith(e.credentials)
		if slices.Contains(offered, e.pubkey) || pool == External {
			found = append(found, fmt.Sprintf("the funding account paid for offered key %s in transaction %s",
				e.pubkey, e.tx))
		}
		if keys[pool][e.pubkey] && e.gwei == stakeGwei { // The test's top-ups are smaller.
			found = append(found, fmt.Sprintf("the funding account paid a second stake for %s in transaction %s",
				e.pubkey, e.tx))
		}
		if keys[pool] == nil {
			keys[pool] = map[string]bool{}
		}
		keys[pool][e.pubkey] = true
	}
	for name, spec := range Pools() {
		if most := max(spec.MaxKeys, spec.Shared.Keys); most > 0 && int64(len(keys[name])) > most {
			found = append(found, fmt.Sprintf("the funding account paid for %d keys of pool %s, which allows %d",
				len(keys[name]), name, most))
		}
	}
	return found
}

// Mismatches returns the keys that a node has in another pool or state than the chain allows.
// Nothing may be pending.
func (l *Ledger) Mismatches(keys []wire.Key, offered []string) (found []string) {
	if l.payerBusy {
		return []string{"the other payer has pending transactions"}
	}
	for _, k := range keys {
		pool, paid := l.PoolOf(k.Pubkey)
		want := []wire.KeyState{k.State}
		switch {
		case !slices.Contains(offered, k.Pubkey):
		case !paid:
			want = []wire.KeyState{wire.KeyStateOffered}
		case pool == External:
			want = []wire.KeyState{wire.KeyStateFree, wire.KeyStateHeld}
		default:
			want = []wire.KeyState{wire.KeyStateRetired}
			pool = External
		}
		inWrongPool := paid && pool != cmp.Or(k.Pool, Default)
		if !slices.Contains(want, k.State) || inWrongPool {
			found = append(found, fmt.Sprintf("%s is %s in pool %q, by the chain it is %v in pool %q",
				k.Pubkey, k.State, k.Pool, want, pool))
		}
	}
	for _, pubkey := range offered {
		if !slices.ContainsFunc(keys, func(k wire.Key) bool { return k.Pubkey == pubkey }) {
			found = append(found, pubkey+" was offered, but the cluster does not have the key")
		}
	}
	return found
}

func payerKey() *ecdsa.PrivateKey {
	return crypto.ToECDSAUnsafe(crypto.Keccak256([]byte("the other payer")))
}

func payerAddress() common.Address { return crypto.PubkeyToAddress(payerKey().PublicKey) }

// Pay sends a deposit from the other payer's account, not from the funding account. The transaction
// may have been sent even if Pay returns an error.
func Pay(ctx context.Context, client *ethclient.Client, d validator.DepositData) error {
	data, wei, err := chain.DepositCall(d)
	if err != nil {
		return err
	}
	nonce, err := client.PendingNonceAt(ctx, payerAddress())
	if err != nil {
		return fmt.Errorf("nonce of the other payer: %w", err)
	}
	id := new(big.Int).SetUint64(devchain.DefaultChainID)
	to := devchain.DepositContract()
	tx, err := types.SignNewTx(payerKey(), types.LatestSignerForChainID(id), &types.DynamicFeeTx{
		ChainID: id, Nonce: nonce, To: &to, Value: wei, Data: data, Gas: 400_000,
		GasFeeCap: big.NewInt(100 * params.GWei), GasTipCap: big.NewInt(params.GWei),
	})
	if err == nil {
		err = client.SendTransaction(ctx, tx)
	}
	if err != nil {
		return fmt.Errorf("deposit for %s: %w", d.PublicKey, err)
	}
	return nil
}
