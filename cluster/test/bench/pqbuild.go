package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strconv"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// The keys are so small that the figure shows what the command and the cluster add to each.
const (
	prunedKeys   = 20
	prunedHeight = 10
)

// timePQBuild builds pruned keys for the first validators of a batch.
func (t *keyTimer) timePQBuild(ctx context.Context, batch keyBatch) {
	plan := t.path("pq-plan.json")
	pubkeys := batch.pubkeys[:min(prunedKeys, len(batch.pubkeys))]
	t.do(func() error { return t.writePlan(ctx, plan, pubkeys) })
	alone := floor{"the same trees without a cluster", t.do(func() error {
		seed, err := leanxmss.AccountSeedFromBytes(make([]byte, leanxmss.SeedLength))
		for i := 0; i < len(pubkeys) && err == nil; i++ {
			_, err = leanxmss.Build(ctx, seed, leanxmss.Size{XMSS: prunedHeight, VRF: prunedHeight}, leanxmss.Options{})
		}
		return err
	})}
	t.measure(ctx, fmt.Sprintf("pq build of %d keys with %d leaves", len(pubkeys), 1<<prunedHeight), alone,
		"pq", "build", plan, "--leaves", strconv.Itoa(1<<prunedHeight), "--out", t.path("pq-build"))
}

// writePlan gives keys to imported validators whose indexes the cluster knows.
func (t *keyTimer) writePlan(ctx context.Context, name string, pubkeys []string) error {
	const importedAccounts = 1 << 30
	leader, err := t.leader(ctx)
	if err != nil {
		return err
	}
	plan := pqfile.Plan{ChainID: t.Chain.ChainID}
	for _, text := range pubkeys {
		var key wire.Key
		if _, err := t.call(ctx, http.MethodGet, leader.API+"/v1/keys/"+text, nil, &key); err != nil {
			return err
		}
		pubkey, err := validator.ParsePublicKey(text)
		if err != nil {
			return err
		}
		account := importedAccounts + uint64(*key.ValidatorIndex) //nolint:gosec // not negative
		plan.Entries = append(plan.Entries, pqfile.Entry{Pubkey: pubkey, Account: account})
	}
	return os.WriteFile(name, plan.Encode(), 0o600)
}
