package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/cluster/local/devchain"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/keys"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	customerAddress = "0x2222222222222222222222222222222222222222"
	customerPool    = `{"apiVersion": "keysteward.io/v1", "kind": "KeyPool", "metadata": {"name": "customer"},
"spec": {"namespaces": ["customer"], "payer": "external", "withdrawalAddress": "` + customerAddress + `"}}`

	// floorDeposits is the number of deposits from which the floors are scaled to any number.
	floorDeposits = 500
	// sentChanges stays below the number of requests at which their fee exceeds the default limit.
	sentChanges = 32
)

// depositFloors returns how long all cores take to create and verify count deposits, and only to
// verify them.
func (t *commandTimer) depositFloors(ctx context.Context, count int) (create, verify floor) {
	deposits := make([]validator.DepositData, floorDeposits)
	signing := t.do(func() error {
		seed, err := validator.SeedFromBytes(bytes.Repeat([]byte{0xf1}, 64))
		if err != nil {
			return err
		}
		return keys.OnAllCores(ctx, len(deposits), func(i int) error {
			key, err := seed.SigningKey(uint64(i)) //nolint:gosec // an index
			if err != nil {
				return err
			}
			deposits[i], err = validator.SignDeposit(key, validator.AddressCredentials([20]byte{1}),
				validator.ActivationGwei, devchain.ForkVersion)
			return err
		})
	})
	verifying := t.do(func() error {
		return keys.OnAllCores(
			ctx,
			len(deposits),
			func(i int) error { return deposits[i].Verify(devchain.ForkVersion) },
		)
	})
	scaled := func(took time.Duration) time.Duration { return took * time.Duration(count) / floorDeposits }
	return floor{"deriving, signing and verifying on all cores", scaled(signing + verifying)},
		floor{"verifying on all cores", scaled(verifying)}
}

func (t *commandTimer) timeDepositData(ctx context.Context, count int) {
	create, verify := t.depositFloors(ctx, count)
	t.measure(ctx, "deposit-data", create, offlineCommand, "--mnemonic-file", t.MnemonicFile,
		"--network", "hoodi", "--count", strconv.Itoa(count), "--withdrawal-address", customerAddress)
	t.do(func() error { return os.WriteFile(t.path("pool.json"), []byte(customerPool), 0o600) })
	t.run(ctx, "apply", "-f", t.path("pool.json"))
	// The first offer waits for a search of the chain.
	t.run(ctx, "keys", "generate", "--pool", "customer", "--count", "1", "--out", t.path("first.json"),
		"--no-earlier-files")
	file := t.path("deposit_data.json")
	generated := t.measure(ctx, "keys generate", create,
		"keys", "generate", "--pool", "customer", "--count", strconv.Itoa(count), "--out", file)
	if generated.elapsed > 0 {
		t.measure(ctx, "keys register of known keys", verify, "keys", "register", file, "--pool", "customer")
	}
}

// measureStakeCommands times deposits verify and the stake changes.
func measureStakeCommands(ctx context.Context, b *bench) error {
	size := fmt.Sprintf("%d keys", b.poolKeys)
	return b.withBeacon(ctx, filepath.Join(b.dir, "cluster"), size, func(t *keyTimer) {
		t.depositFor(ctx, b.poolKeys)
		_, verify := t.depositFloors(ctx, b.poolKeys)
		chain := t.Chain
		t.measure(ctx, "deposits verify", verify, "deposits", "verify", "--execution-rpc", chain.RPC,
			"--deposit-contract", chain.DepositContract, "--fork-version", chain.ForkVersion)
		t.timeStakeChanges(ctx, t.newValidators("validators", b.poolKeys))
		t.timeTopUp(ctx, t.newValidators("compounding", 1))
	})
}

func (t *keyTimer) timeStakeChanges(ctx context.Context, batch keyBatch) {
	t.run(ctx, "keys", "import", batch.folder)
	t.awaitIndex(ctx, batch)
	if t.err != nil {
		return
	}
	listing := t.floorOf(ctx, "keys list -o json", "keys", "list", "-o", "json")
	t.beacon.Take("")
	t.measure(ctx, "deposits compound --dry-run", listing,
		"deposits", "compound", "--dry-run", "--keys-file", batch.list)
	t.add("deposits compound --dry-run: requests to the beacon node", "for each key",
		float64(len(t.beacon.Take("")))/float64(len(batch.pubkeys)))
	t.measure(ctx, "deposits withdraw --exit of one", t.oneRequest(ctx),
		"deposits", "withdraw", "--exit", "--yes", batch.pubkeys[0])
	sent := batch.pubkeys[1:min(len(batch.pubkeys), 1+sentChanges)]
	t.measure(ctx, fmt.Sprintf("deposits compound of %d, until they are signed", len(sent)),
		t.smallestWrites(ctx, 2*len(sent)), append([]string{"deposits", "compound", "--yes"}, sent...)...)
}

func (t *keyTimer) timeTopUp(ctx context.Context, batch keyBatch) {
	t.run(ctx, "keys", "import", batch.folder)
	if t.err != nil {
		return
	}
	owner := common.HexToAddress(local.WithdrawalAddress)
	pubkey := validator.PublicKey(common.FromHex(batch.pubkeys[0]))
	t.beacon.Set(
		func(n *beacontest.Node) { n.Validators[pubkey].Credentials = validator.CompoundingCredentials(owner) },
	)
	t.measure(ctx, "deposits top-up of one", t.oneRequest(ctx),
		"deposits", "top-up", "--amount-eth", "1", "--yes", batch.pubkeys[0])
}
