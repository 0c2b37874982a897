package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/atomicfile"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/format"
)

type backupFlags struct {
	kit.Connection

	out    string
	stale  bool
	caches string
}

func BackupCommand(a *kit.App) *cobra.Command {
	f := &backupFlags{}
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Download a backup",
		Long: `Download a backup: one consistent state of the cluster, with every acknowledged change. It
comes from the leader. With --stale it comes from any member, even if there is no leader,
and recent changes may be missing. The download is checked before it is renamed to the
output file.

An existing output file is replaced only if it is empty, or an earlier backup that the same
cluster made since its last restore. Any other file is renamed to FILE.kept-TIME, with a
warning.

Its secrets are encrypted. Restoring them needs a key-encryption key of the cluster
(--seal of the servers), which the backup does not contain: keep both, in different
places. Names, counts and public keys are readable in the file.

The caches of post-quantum keys are not in the file. Each is downloaded once into the folder
pq-caches beside it, which all backups there share. Keep that folder with them.

` + kit.ExitHelp,
		Example: "  keysteward backup --out monday.backup",
		Args:    kit.NoArguments,
		RunE: f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
			return f.run(ctx, cmd, a, c)
		}),
	}
	f.AddTo(cmd, 0)
	cmd.Flags().StringVarP(&f.out, "output", "o", "",
		"output file; -: standard output (default: a file in the current folder, named after the cluster and the time)")
	cmd.Flags().BoolVar(&f.stale, "stale", false, "download from any member, which may lack recent changes")
	cmd.Flags().StringVar(&f.caches, "caches", "",
		"folder for the caches of post-quantum keys (default: pq-caches beside the file)")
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
		manifest, err := f.toPipe(ctx, cmd.OutOrStdout(), m, c)
		if err != nil {
			return err
		}
		return f.saveCaches(ctx, cmd, m, c, f.out, manifest.Counts)
	}
	if err := checkBackupDestination(f.out, cmd.OutOrStdout()); err != nil {
		return err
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
	manifest, err := p.finish(func(text string) { kit.Warn(cmd, text) })
	if err != nil {
		return err
	}
	if !f.Quiet {
		fmt.Fprintf(cmd.OutOrStdout(), "%s: %s\n", p.out, backupSummary(manifest, p.size))
	}
	return f.saveCaches(ctx, cmd, m, c, p.out, manifest.Counts)
}

var ErrInterrupted = errors.New(
	"the download was interrupted, and standard output cannot be rewound: repeat the command")

// toPipe downloads a backup to out, and verifies it while it is written.
func (f *backupFlags) toPipe(
	ctx context.Context, out io.Writer, m *kit.Meter, c *client.Client,
) (manifest backup.Manifest, err error) {
	in, toVerifier := io.Pipe()
	checked := make(chan error, 1)
	// This goroutine ends when the pipe is closed. toPipe waits for its result below.
	go func() {
		var err error
		manifest, _, err = backup.Verify(in, nil)
		_ = in.CloseWithError(err)
		checked <- err
	}()
	began := false
	err = c.Backup(ctx, f.stale, func(string) (io.Writer, error) {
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
	return manifest, err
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

// finish verifies the file and renames it. It calls warn if it moves another file out of the way.
func (p *partialFile) finish(warn func(string)) (m backup.Manifest, err error) {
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
	if err := keepOtherFile(p.out, &m, warn); err != nil {
		return m, fmt.Errorf("the backup was not saved, because %s must be kept: %w: give another --out", p.out, err)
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
