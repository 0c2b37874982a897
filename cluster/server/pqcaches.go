package server

import (
	"path/filepath"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/pqcache"
	"github.com/keysteward/keysteward/node/ethereum/pqfile"
)

const cacheStartDelay = 3 * time.Second

// addCaches creates the store for the caches of post-quantum keys.
func (o *options) addCaches(c *components) error {
	cfg := pqcache.Config{
		Folder: filepath.Join(o.node.dataDir, pqfile.CacheFolder), Node: c.node, Members: c.link.StreamTransport(),
		OwnDisk: c.ownDisk, Disks: c.reportedDisks, FolderLost: c.node.FolderLost, IsCurrent: c.freshness.Current,
		BackupEvery: o.backup.every, StartDelay: cacheStartDelay, Logger: c.log,
	}
	if o.backup.destination != nil {
		cfg.Backups = o.backup.destination.Below(pqfile.CacheFolder)
	}
	c.caches = pqcache.New(cfg)
	return c.metrics.Register(c.caches)
}

func (c *components) ownDisk() pqcache.Disk {
	disk := c.node.Disk()
	disk.Refresh()
	free, total := disk.Space()
	return pqcache.Disk{Member: c.node.ID(), Free: free, Total: total, Required: disk.Required()}
}

func (c *components) reportedDisks() (disks []pqcache.Disk) {
	for id, r := range c.overview.Reports.All() {
		disks = append(disks, pqcache.Disk{
			Member: id, Free: r.DiskFree, Total: r.DiskTotal, Required: r.DiskRequired, Owed: r.Caches.MissingBytes,
		})
	}
	return disks
}
