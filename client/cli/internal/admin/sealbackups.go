package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// backupListTimeout limits the listing of backups, so that an unresponsive backup destination cannot block "seal remove".
const backupListTimeout = 30 * time.Second

// removedKeyNotes prints which backups can only be restored with the key-encryption key that was removed.
func removedKeyNotes(ctx context.Context, g *kit.Grid, c *client.Client, removed string) {
	ctx, cancel := context.WithTimeout(ctx, backupListTimeout)
	defer cancel()
	if err := scheduledBackupNotes(ctx, g, c, removed); err != nil {
		g.Note("cannot check the scheduled backups: %v; repeat that with keysteward backup list", err)
	}
	g.Note("Keep %s as long as you keep a backup that needs it. For other files, also in folders of other nodes, "+
		"keysteward backup show FILE lists the keys. Take a new backup now", removed)
}

func scheduledBackupNotes(ctx context.Context, g *kit.Grid, c *client.Client, removed string) error {
	b, err := c.BackupsWithFiles(ctx)
	if err != nil || !b.Scheduled {
		return err
	}
	if b.Files == nil {
		return errors.New(b.FilesError)
	}
	nodes, err := c.Seal(ctx)
	if err == nil {
		err = answered(nodes)
	}
	if err != nil {
		return err
	}
	keys := newest(nodes).Keys
	remains := func(id string) bool {
		return id != removed && slices.ContainsFunc(keys, func(k wire.SealKey) bool { return k.ID == id && k.Wraps })
	}
	var names []string
	for _, f := range *b.Files {
		switch {
		case len(f.Keys) == 0:
			names = append(names, fmt.Sprintf("%s (%s)", f.Name, backupKeys(f)))
		case slices.Contains(f.Keys, removed) && !slices.ContainsFunc(f.Keys, remains):
			names = append(names, f.Name)
		}
	}
	g.Note("backups in %s that still need %s: %d of %d", b.To, removed, len(names), len(*b.Files))
	for _, name := range names {
		g.Note("  %s", name)
	}
	return nil
}
