package cli

import (
	"bufio"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/backup"
)

// openBackup opens a file, or standard input for "-".
func openBackup(cmd *cobra.Command, name string) (io.ReadCloser, error) {
	if name == "-" {
		return io.NopCloser(cmd.InOrStdin()), nil
	}
	return os.Open(name)
}

// backupState is the JSON output of backup show and verify.
type backupState struct {
	backup.Manifest

	KeyEncryptionKeys []string `json:"keyEncryptionKeys,omitempty"`
	// Whole, Bytes and SHA256 are set by verify only.
	Whole  bool   `json:"whole,omitempty"`
	Bytes  int64  `json:"bytes,omitempty"`
	SHA256 string `json:"sha256,omitempty"`
}

func (a *app) backupVerifyCommand() *cobra.Command {
	o := &output{}
	cmd := &cobra.Command{
		Use: "verify FILE", Short: "Check a backup file offline", Args: oneArgument("file"),
		Long: `Check the format and hashes of a backup file (-: standard input) offline. No server and
no key are needed. This finds damage, but not forgery: an attacker can recompute the
hashes. A server checks authenticity with its key-encryption key during a restore.

Exit code 1 if the file is not a backup, is truncated or damaged, or has a newer format.`,
		RunE: o.checked(func(cmd *cobra.Command, args []string) error {
			in, err := openBackup(cmd, args[0])
			if err != nil {
				return err
			}
			defer func() { _ = in.Close() }()
			m, trailer, err := backup.Verify(bufio.NewReaderSize(in, 1<<20), nil)
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			state := backupState{Manifest: m, KeyEncryptionKeys: m.KeyIDs(), Whole: true, Bytes: trailer.Bytes, SHA256: hex.EncodeToString(trailer.SHA256)}
			return o.print(cmd.OutOrStdout(), state, func(g *grid) {
				backupTable(g, state)
				g.note("The file is complete and undamaged. A server checks its authenticity during a restore.")
			})
		}),
	}
	o.addTo(cmd)
	return cmd
}

func (a *app) backupShowCommand() *cobra.Command {
	o := &output{}
	cmd := &cobra.Command{
		Use: "show FILE", Short: "Show a backup's manifest without checking it", Args: oneArgument("file"),
		RunE: o.checked(func(cmd *cobra.Command, args []string) error {
			in, err := openBackup(cmd, args[0])
			if err != nil {
				return err
			}
			defer func() { _ = in.Close() }()
			h, err := backup.ReadHeader(bufio.NewReader(in))
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			state := backupState{Manifest: h.Manifest, KeyEncryptionKeys: h.KeyIDs()}
			return o.print(cmd.OutOrStdout(), state, func(g *grid) { backupTable(g, state) })
		}),
	}
	o.addTo(cmd)
	return cmd
}

func backupTable(g *grid, s backupState) {
	g.row("CLUSTER", s.ClusterID)
	g.row("MADE AT", s.MadeAt.UTC().Format(time.RFC3339))
	g.row("BY", strings.TrimSpace(s.Node+" "+s.Program))
	g.row("INDEX", s.Index)
	g.row("FORMAT", fmt.Sprintf("stream %d, feature level %d", s.SnapshotFormat, s.FeatureLevel))
	g.row("NEEDS KEK", strings.Join(s.KeyEncryptionKeys, " or "))
	c := s.Counts
	g.row("KEYS", fmt.Sprintf("%d, held %d", c.Keys, c.Held))
	g.row("ALLOCATIONS", c.Allocations)
	g.row("DEPOSITS", c.Deposits)
	g.row("CLOUDS", c.Clouds)
	g.row("TOKENS", c.Tokens)
	if s.Whole {
		g.row("STREAM", fmt.Sprintf("%d bytes, SHA-256 %s", s.Bytes, s.SHA256))
	}
}

func (a *app) backupStatusCommand() *cobra.Command {
	l, files := &listing{}, false
	cmd := l.command(a, "status", "Show scheduled backups", noArguments,
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
			read := c.Backups
			if files {
				read = c.BackupsWithFiles
			}
			b, err := read(ctx)
			if err != nil {
				return err
			}
			if err := l.print(cmd.OutOrStdout(), b, func(g *grid) { scheduleTable(g, b) }); err != nil || b.FilesError == "" {
				return err
			}
			return errors.New(b.FilesError)
		})
	cmd.Flags().BoolVar(&files, "files", false, "list the backups with the key-encryption keys that they need")
	return cmd
}

func scheduleTable(g *grid, b wire.Backups) {
	if !b.Scheduled {
		g.note("no scheduled backups: set --backup-every on the servers (leader: %s)", b.Node)
		return
	}
	keep := "all"
	if b.Keep > 0 {
		keep = strconv.FormatInt(b.Keep, 10)
	}
	g.row("TO", b.To)
	g.row("BY", b.Node)
	g.row("EVERY", time.Duration(b.EverySeconds)*time.Second)
	g.row("KEPT", keep)
	if b.Last.Name == "" {
		g.row("LAST", "none")
	} else {
		g.row("LAST", fmt.Sprintf("%s, %s, %s", b.Last.Name, b.Last.MadeAt.UTC().Format(time.RFC3339), megabytes(b.Last.Bytes)))
	}
	if !b.Next.IsZero() {
		g.row("NEXT", b.Next.UTC().Format(time.RFC3339))
	}
	if b.Failures > 0 {
		g.row("FAILED", fmt.Sprintf("%d times in a row, %s: %s", b.Failures, b.Reason.Code, b.Reason.Detail))
	}
	if b.Files != nil {
		g.note("")
		g.header("FILE", "NEEDS KEK")
		for _, f := range *b.Files {
			g.row(f.Name, backupKeys(f))
		}
	}
}

func backupKeys(f wire.BackupFile) string {
	return cmp.Or(strings.Join(f.Keys, " or "), "unknown: "+cmp.Or(f.Error, "unsupported keyring"))
}
