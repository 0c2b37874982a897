package server

import (
	"context"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/harden"
)

// logUnlockedMemory logs a warning the first time that memory for secrets cannot be locked. That can happen long after the
// start, when the keys outgrow the limit on locked memory.
func (c *components) logUnlockedMemory(ctx context.Context) error {
	// Locking one page as a test makes the warning appear even before a new node has any secrets.
	harden.FreePages(harden.NewPages(1))
	select {
	case <-harden.LockFailed():
		_, reason := harden.Unlocked()
		c.log.Warn("memory not locked: keys can be swapped to disk", "error", reason)
	case <-ctx.Done():
	}
	return nil
}

// memoryNotes returns a line for /readyz while some secrets are in unlocked memory. The line is a failure only if the
// machine can swap.
func memoryNotes() []node.Check {
	bytes, reason := harden.Unlocked()
	if bytes == 0 {
		return nil
	}
	if !harden.MaySwap() {
		return []node.Check{{Name: "memory", OK: true, Detail: fmt.Sprintf("%d KiB of secrets are not locked, but swap is off", bytes>>10)}}
	}
	return []node.Check{{Name: "memory", Detail: fmt.Sprintf("%d KiB of secrets can be swapped to disk: %v", bytes>>10, reason)}}
}

func memoryMetric() prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "keysteward_secrets_unlocked_bytes", Help: "Memory with secrets that could not be locked against swapping.",
	}, func() float64 {
		bytes, _ := harden.Unlocked()
		return float64(bytes)
	})
}
