package admin

import (
	"bufio"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/format"
)

type backupFlags struct {
	kit.Connection

	out   string
	stale bool
}

func BackupCommand(a *kit.App) *cobra.Command {
	f := &backupFlags{}
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Download a backup",
		Long: `Download a backup: one consistent state of the cluster, with every acknowledged change.
It comes from the leader. With --stale it comes from any member, also without a leader,
and recent changes may be missing. The backup is checked before the file gets its name.

Its secrets are encrypted. Restoring them needs a key-encryption key of the cluster
(--seal of the servers), which the backup does not contain: keep both, in different
places. Names, counts and public keys are readable in the file.

` + kit.ExitHelp,
		Example: "  keysteward backup --out monday.backup",
		Args:    kit.NoArguments,
		RunE: f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
			return f.run(ctx, cmd, a, c)
		}),
	}
	f.AddTo(cmd, 0)
	cmd.Flags().StringVarP(&f.out, "output", "o", "",
		"output file, replaced if it exists; -: standard output (default: cluster and time, in this folder)")
	cmd.Flags().BoolVar(&f.stale, "stale", false, "download from any member, which may lack recent changes")
	kit.RenameToOut(cmd, "output")
	kit.AllowStdout(cmd, "-")
	cmd.AddCommand(backupVerifyCommand(), backupShowCommand(), backupStatusCommand(a), backupListCommand(a))
	return cmd
}

func (f *backupFlags) run(ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client) error {
	// Reject a file name that looks like an output format, such as "json". In list commands
	// --output selects a format, and KEYSTEWARD_OUTPUT may have been set for those commands.
	inheritedFormat := !kit.OnCommandLine(cmd, "output") && (f.out == kit.OutputWide || f.out == kit.OutputName)
	isFormat := slices.Contains(kit.Outputs, f.out) || inheritedFormat
	if isFormat && !cmd.Flags().Changed("out") {
		return kit.Usagef("--output %q: expected a file name, such as ./%s", f.out, f.out)
	}
	m := a.Meter(cmd.ErrOrStderr(), f.Quiet)
	defer m.Close()
	if f.out == "-" {
		if a.Terminal(cmd.OutOrStdout()) {
			return kit.Usagef("cannot write a backup to a terminal: give --out FILE")
		}
		return f.toPipe(ctx, cmd.OutOrStdout(), m, c)
	}
	p := &partialFile{out: f.out}
	defer p.abandon()
	err := c.Backup(ctx, f.stale, func(name string) (io.Writer, error) {
		if err := p.begin(name); err != nil {
			return nil, err
		}
		return &progressWriter{out: p.file, meter: m, now: a.Now}, nil
	})
	if err != nil {
		return err
	}
	manifest, err := p.finish()
	if err != nil {
		return err
	}
	if !f.Quiet {
		fmt.Fprintf(cmd.OutOrStdout(), "%s: %s\n", p.out, backupSummary(manifest, p.size))
	}
	return nil
}

var ErrInterrupted = errors.New("download interrupted, and standard output cannot be rewound: repeat it")

// toPipe downloads a backup to out, and verifies it while it is written.
func (f *backupFlags) toPipe(ctx context.Context, out io.Writer, m *kit.Meter, c *client.Client) error {
	in, toVerifier := io.Pipe()
	checked := make(chan error, 1)
	// This goroutine ends when the pipe is closed. toPipe waits for its result below.
	go func() {
		_, _, err := backup.Verify(in, nil)
		_ = in.CloseWithError(err)
		checked <- err
	}()
	began := false
	err := c.Backup(ctx, f.stale, func(string) (io.Writer, error) {
		if began {
			return nil, ErrInterrupted
		}
		began = true
		return &progressWriter{out: io.MultiWriter(out, toVerifier), meter: m, now: time.Now}, nil
	})
	_ = toVerifier.Close()
	if verifyErr := <-checked; err == nil && verifyErr != nil {
		err = fmt.Errorf("received backup: %w", verifyErr)
	}
	return err
}

// partialFile is a temporary file that is renamed when it is complete.
type partialFile struct {
	out  string
	file *os.File
	size int64
}

// begin creates the temporary file in the destination's folder. If the download is restarted, begin
// truncates the existing temporary file instead.
func (p *partialFile) begin(name string) (err error) {
	if p.file != nil {
		if _, err := p.file.Seek(0, io.SeekStart); err != nil {
			return fmt.Errorf("restart download: %w", err)
		}
		return p.file.Truncate(0)
	}
	if p.out == "" {
		if _, _, ok := backup.ParseName(name); !ok || name != filepath.Base(name) {
			return fmt.Errorf("%w: invalid backup name %.100q", client.ErrAnswer, name)
		}
		p.out = name
	}
	// CreateTemp gives the file mode 0600.
	p.file, err = os.CreateTemp(filepath.Dir(p.out), ".keysteward-backup-*")
	return err
}

// finish verifies the file and renames it.
func (p *partialFile) finish() (m backup.Manifest, err error) {
	if err := p.file.Sync(); err != nil {
		return m, fmt.Errorf("write backup: %w", err)
	}
	if _, err := p.file.Seek(0, io.SeekStart); err != nil {
		return m, fmt.Errorf("read back: %w", err)
	}
	m, _, err = backup.Verify(p.file, nil)
	if err != nil {
		return m, fmt.Errorf("received backup: %w", err)
	}
	p.size, err = p.file.Seek(0, io.SeekCurrent)
	if err != nil {
		return m, fmt.Errorf("read back: %w", err)
	}
	if err := atomicfile.Replace(p.file, p.out); err != nil {
		return m, fmt.Errorf("write backup: %w", err)
	}
	p.file = nil
	return m, nil
}

func (p *partialFile) abandon() {
	if p.file != nil {
		_ = p.file.Close()
		_ = os.Remove(p.file.Name())
	}
}

// progressWriter is a writer that reports at intervals how many bytes it has written.
type progressWriter struct {
	out      io.Writer
	meter    *kit.Meter
	now      func() time.Time
	n        int64
	reported time.Time
}

const progressEvery = 2 * time.Second

// Write implements io.Writer.
func (p *progressWriter) Write(b []byte) (int, error) {
	n, err := p.out.Write(b)
	p.n += int64(n)
	switch now := p.now(); {
	case p.reported.IsZero():
		p.reported = now
	case now.Sub(p.reported) >= progressEvery:
		p.reported = now
		p.meter.Say(sizeText(p.n) + " so far")
	}
	return n, err
}

func sizeText(bytes int64) string {
	switch {
	case bytes < 1000:
		return format.Plural(bytes, "byte")
	case bytes < 100_000:
		return fmt.Sprintf("%.1f kB", float64(bytes)/1e3)
	}
	return fmt.Sprintf("%.1f MB", float64(bytes)/1e6)
}

// backupSummary summarizes a backup in one line.
func backupSummary(m backup.Manifest, size int64) string {
	return originText(size, m.ClusterID, m.Index, m.MadeAt) + ": " + keyCountsText(m.Counts) +
		", " + format.Plural(m.Counts.Clouds, "cloud")
}

func originText(size int64, cluster string, index uint64, made time.Time) string {
	return fmt.Sprintf("%s, cluster %s at index %d, %s",
		sizeText(size), cluster, index, made.UTC().Format(time.RFC3339))
}

func keyCountsText(n backup.Counts) string {
	return fmt.Sprintf("%s (%d held), %s", format.Plural(n.Keys, "key"), n.Held, format.Plural(n.Deposits, "deposit"))
}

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
	g.Row("ALLOCATIONS", c.Allocations)
	g.Row("DEPOSITS", c.Deposits)
	g.Row("CLOUDS", c.Clouds)
	g.Row("TOKENS", c.Tokens)
	if s.Whole {
		g.Row("STREAM", fmt.Sprintf("%d bytes, SHA-256 %s", s.Bytes, s.SHA256))
	}
}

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
	cmd.Flags().BoolVar(&files, "files", false, "list the backups with the key-encryption keys that they need")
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
	cmd.Long = `List the backups in the servers' bucket or folder (--backup-to), the newest first. The
list includes what other clusters wrote there, such as a cluster that was lost.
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
}
