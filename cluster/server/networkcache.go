package server

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	networkFile = "network.json"
	// cacheInterval is the time between two comparisons of that file with the cluster's record.
	cacheInterval = time.Second
)

// networkCache is a file in the data folder with the network parameters that a beacon node returned. It lets a node start and sign
// while its beacon node is down.
type networkCache struct {
	dataDir string
	// values is keyed by the names of flags.
	values map[string]string
}

// readNetworkCache returns nil if the file is missing or damaged.
func readNetworkCache(dataDir string) *networkCache {
	c := &networkCache{dataDir: dataDir}
	text, err := os.ReadFile(filepath.Join(dataDir, networkFile))
	if err != nil || json.Unmarshal(text, &c.values) != nil || c.values == nil {
		return nil
	}
	return c
}

func (c *networkCache) write() error {
	text, err := json.Marshal(c.values)
	if err == nil {
		err = atomicfile.Write(filepath.Join(c.dataDir, networkFile), text)
	}
	if err != nil {
		return fmt.Errorf("store the parameters of the network: %w", err)
	}
	return nil
}

// follow keeps the file's genesis time equal to the recorded one until ctx ends. So a restart is enough after the record was
// corrected, or after the node learned its time from an odd beacon node.
func (c *networkCache) follow(ctx context.Context, view func() *fsm.View, log *slog.Logger) {
	for ended := false; !ended; {
		ended = sleep.For(ctx, cacheInterval) != nil // The last comparison covers a restart right after a correction.
		seconds := view().Meta().GetNetwork().GetGenesisTime()
		recorded := strconv.FormatUint(seconds, 10)
		if seconds == 0 || c.values["genesis-time"] == recorded {
			continue
		}
		c.values["genesis-time"] = recorded
		if err := c.write(); err != nil {
			log.Warn("recorded genesis time not stored", "error", err)
		}
	}
}
