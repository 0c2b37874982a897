package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

func backupStatusCommand(a *kit.App) *cobra.Command {
	l := &kit.Listing{}
	files := false
	cmd := l.Command(a, "status", "Show scheduled backups", kit.NoArguments,
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
			read := c.Backups
			if files {
				read = c.BackupsWithFiles
			}
			b, err := read(ctx)
			if err != nil {
				return err
			}
			err = l.Print(cmd.OutOrStdout(), b, func(g *kit.Grid) { scheduleTable(g, b) })
			if err != nil || b.FilesError == "" {
				return err
			}
			return errors.New(b.FilesError)
		})
	cmd.Flags().BoolVar(&files, "files", false, "list the backups, and the key-encryption keys that each one needs")
	return cmd
}

func scheduleTable(g *kit.Grid, b wire.Backups) {
	if !b.Scheduled {
		g.Note("no scheduled backups: set --backup-every on the servers (leader: %s)", b.Node)
		return
	}
	keep := "all"
	if b.Keep > 0 {
		keep = strconv.FormatInt(b.Keep, 10)
	}
	g.Row("TO", b.To)
	g.Row("BY", b.Node)
	g.Row("EVERY", time.Duration(b.EverySeconds)*time.Second)
	g.Row("KEPT", keep)
	if b.Last.Name == "" {
		g.Row("LAST", "none")
	} else {
		g.Row("LAST", fmt.Sprintf("%s, %s, %s",
			b.Last.Name, b.Last.MadeAt.UTC().Format(time.RFC3339), sizeText(b.Last.Bytes)))
	}
	if !b.Next.IsZero() {
		g.Row("NEXT", b.Next.UTC().Format(time.RFC3339))
	}
	if b.Failures > 0 {
		g.Row("FAILED", fmt.Sprintf("%s in a row, %s: %s",
			format.Plural(b.Failures, "time"), b.Reason.Code, b.Reason.Detail))
	}
	if b.Files != nil {
		g.Note("")
		g.Header("FILE", "NEEDS KEK")
		for _, f := range *b.Files {
			g.Row(f.Name, neededKEKsText(f))
		}
	}
}

func neededKEKsText(f wire.BackupFile) string {
	return cmp.Or(strings.Join(f.Keys, " or "), "unknown: "+cmp.Or(f.Error, "unsupported keyring"))
}

func backupListCommand(a *kit.App) *cobra.Command {
	l := &kit.Listing{}
	cmd := l.List(a, "list [BACKUP]",
		"List the backups in the servers' bucket or folder", kit.OptionalArgument("backup"),
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			files, err := storedBackups(ctx, c)
			if err != nil {
				return err
			}
			files, err = kit.Named(files, args, "backup", func(f wire.BackupFile) []string { return []string{f.Name} })
			if err != nil {
				return err
			}
			return l.Print(cmd.OutOrStdout(), files, func(g *kit.Grid) { storedTable(g, files) })
		})
	cmd.Long = `List the backups in the servers' bucket or folder (--backup-to), the newest state first.
The list includes what other clusters wrote there, such as a cluster that was lost.
keysteward restore --stored NAME restores one of them.`
	return cmd
}

func storedBackups(ctx context.Context, c *client.Client) ([]wire.BackupFile, error) {
	b, err := c.StoredBackups(ctx)
	switch {
	case err != nil:
		return nil, err
	case !b.Scheduled:
		return nil, fmt.Errorf(
			"the leader %s has no bucket or folder with backups: start the servers with --backup-to and --backup-every",
			b.Node)
	case b.Files == nil:
		return nil, errors.New(b.FilesError)
	}
	return *b.Files, nil
}

func storedTable(g *kit.Grid, files []wire.BackupFile) {
	if len(files) == 0 {
		g.Note("no backups: keysteward backup status shows where the leader looks for them")
		return
	}
	g.Header("NAME", "SIZE", "KEYS", "CLOUDS", "NEEDS KEK")
	for _, f := range files {
		g.Row(f.Name, sizeText(f.Bytes), f.ValidatorKeys, f.Clouds, neededKEKsText(f))
	}
	for _, f := range files {
		if time.Until(f.MadeAt) > time.Minute {
			g.Note("%s is dated in the future, so a clock was wrong, and its state may be old", f.Name)
		}
	}
}
