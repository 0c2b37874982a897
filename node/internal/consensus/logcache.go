package consensus

import (
	"sync"

	"github.com/hashicorp/raft"
)

const (
	cachedEntries = 1024
	// cachedBytes is the maximum size of a cached entry. Without a limit, the entries that restore
	// a backup would fill half a gigabyte of cache.
	cachedBytes = 64 << 10
)

// logCache keeps the newest log entries in memory, for followers and for the state machine.
// Large entries are read from disk.
type logCache struct {
	raft.LogStore

	mu   sync.RWMutex
	ring [cachedEntries]*raft.Log
}

func newLogCache(store raft.LogStore) *logCache { return &logCache{LogStore: store} }

// GetLog implements raft.LogStore.
func (c *logCache) GetLog(index uint64, l *raft.Log) error {
	c.mu.RLock()
	kept := c.ring[index%cachedEntries]
	c.mu.RUnlock()
	if kept != nil && kept.Index == index {
		*l = *kept
		return nil
	}
	return c.LogStore.GetLog(index, l)
}

// StoreLog implements raft.LogStore.
func (c *logCache) StoreLog(l *raft.Log) error { return c.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (c *logCache) StoreLogs(logs []*raft.Log) error {
	if err := c.LogStore.StoreLogs(logs); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, l := range logs {
		kept := l
		if len(l.Data) > cachedBytes {
			kept = nil // Storing nil also evicts the older entry at this position.
		}
		c.ring[l.Index%cachedEntries] = kept
	}
	return nil
}

// DeleteRange implements raft.LogStore.
func (c *logCache) DeleteRange(from, to uint64) error {
	c.mu.Lock()
	clear(c.ring[:])
	c.mu.Unlock()
	return c.LogStore.DeleteRange(from, to)
}
