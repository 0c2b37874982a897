package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

// The keys are so small that the figure shows what the command and the cluster add to each.
const (
	prunedKeys   = 20
	prunedHeight = 10
)

// timePQBuild builds pruned keys for the first validators of a batch.
func (t *keyTimer) timePQBuild(ctx context.Context, batch keyBatch) {
	plan, list := t.path("pq-plan.json"), t.path("pq-keys.txt")
	pubkeys := batch.pubkeys[:min(prunedKeys, len(batch.pubkeys))]
	t.do(func() error { return os.WriteFile(list, []byte(strings.Join(pubkeys, "\n")), 0o600) })
	t.run(ctx, "pq", "plan", "--keys-file", list, "--out", plan)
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
