package admin

import (
	"bufio"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/backup"
)

// openBackup opens a file, or standard input for "-".
func openBackup(cmd *cobra.Command, name string) (io.ReadCloser, error) {
	if name == "-" {
		return io.NopCloser(cmd.InOrStdin()), nil
	}
	return os.Open(name)
}

// BackupState is the JSON output of backup show and verify.
type BackupState struct {
	backup.Manifest

	KeyEncryptionKeys []string `json:"keyEncryptionKeys,omitempty"`
	// Whole is true if the file is complete and undamaged. Only "backup verify" sets Whole, Bytes
	// and SHA256.
	Whole  bool   `json:"whole,omitempty"`
	Bytes  int64  `json:"bytes,omitempty"`
	SHA256 string `json:"sha256,omitempty"`
}

func backupVerifyCommand() *cobra.Command {
	o := &kit.Output{}
	cmd := &cobra.Command{
		Use: "verify FILE", Short: "Check a backup file offline", Args: kit.OneArgument("file"),
		Long: `Check the format and hashes of a backup file (-: standard input) offline. No server and
no key are needed. This finds damage, but not forgery: an attacker can recompute the
hashes. A server checks authenticity with its key-encryption key during a restore.

Exit code 1 if the file is not a backup, is truncated or damaged, or has a newer format.`,
		Example: "  keysteward backup verify monday.backup",
		RunE: o.Checked(func(cmd *cobra.Command, args []string) error {
			in, err := openBackup(cmd, args[0])
			if err != nil {
				return err
			}
			defer func() { _ = in.Close() }()
			m, trailer, err := backup.Verify(bufio.NewReaderSize(in, 1<<20), nil)
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			state := BackupState{
				Manifest:          m,
				KeyEncryptionKeys: m.KeyIDs(),
				Whole:             true,
				Bytes:             trailer.Bytes,
				SHA256:            hex.EncodeToString(trailer.SHA256),
			}
			return o.Print(cmd.OutOrStdout(), state, func(g *kit.Grid) {
				backupTable(g, state)
				g.Note("The file is complete and undamaged. A server checks its authenticity during a restore.")
			})
		}),
	}
	o.AddTo(cmd)
	return cmd
}

func backupShowCommand() *cobra.Command {
	o := &kit.Output{}
	cmd := &cobra.Command{
		Use: "show FILE", Short: "Show a backup's manifest without checking it", Args: kit.OneArgument("file"),
		Example: "  keysteward backup show monday.backup",
		RunE: o.Checked(func(cmd *cobra.Command, args []string) error {
			in, err := openBackup(cmd, args[0])
			if err != nil {
				return err
			}
			defer func() { _ = in.Close() }()
			h, err := backup.ReadHeader(bufio.NewReader(in))
			if err != nil {
				return fmt.Errorf("%s: %w", args[0], err)
			}
			state := BackupState{Manifest: h.Manifest, KeyEncryptionKeys: h.KeyIDs()}
			return o.Print(cmd.OutOrStdout(), state, func(g *kit.Grid) { backupTable(g, state) })
		}),
	}
	o.AddTo(cmd)
	return cmd
}

func backupTable(g *kit.Grid, s BackupState) {
	g.Row("CLUSTER", s.ClusterID)
	g.Row("MADE AT", s.MadeAt.UTC().Format(time.RFC3339))
	g.Row("BY", strings.TrimSpace(s.Node+" "+s.Program))
	g.Row("INDEX", s.Index)
	g.Row("FORMAT", fmt.Sprintf("stream %d, feature level %d", s.SnapshotFormat, s.FeatureLevel))
	g.Row("NEEDS KEK", strings.Join(s.KeyEncryptionKeys, " or "))
	c := s.Counts
	g.Row("KEYS", fmt.Sprintf("%d, held %d", c.Keys, c.Held))
	if c.PQKeys > 0 {
		g.Row("PQ KEYS", fmt.Sprintf("%d, whose caches are not in this file", c.PQKeys))
	}
	g.Row("ALLOCATIONS", c.Allocations)
	g.Row("DEPOSITS", c.Deposits)
	g.Row("CLOUDS", c.Clouds)
	g.Row("TOKENS", c.Tokens)
	if s.Whole {
		g.Row("STREAM", fmt.Sprintf("%d bytes, SHA-256 %s", s.Bytes, s.SHA256))
	}
}
