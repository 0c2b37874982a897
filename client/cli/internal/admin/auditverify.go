package admin

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/auditverify"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/node/format"
)

type auditVerifyFlags struct {
	kit.Connection
	kit.Output

	files []string
	heads []string

	allowGaps bool
	maxLag    uint64
}

func auditVerifyCommand(a *kit.App) *cobra.Command {
	f := &auditVerifyFlags{}
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Verify the audit hash chain",
		Long: `Verify the audit hash chain. The command reads all audit records that the
cluster keeps and recomputes their hashes locally. The exit code is 0 only if
the chain is intact.

The last line is the head: SEQ:HASH of the newest record. Save it where no node
can write, and pass it as --head next time. Only a saved head detects a chain
that was completely rewritten or truncated. If the cluster no longer keeps that
record, verification fails unless a file contains it. The line before the head
shows the time from which the log is complete.

--file verifies files that a node wrote with --audit-file, the oldest first, and
compares them with the cluster. Verification fails if files are empty, begin
after the cluster's oldest record, have gaps (--allow-gaps accepts these), or
end before its newest record. The files may lag behind the cluster by --max-lag
records, and by the records of the last 5 seconds (measured by the clocks of
this machine and the leader). Without --server or --context only the files are
verified; missing records at their end are then detected only with a saved
--head. Exact duplicates of records are accepted.

A restore discards the cluster's records after the backup, and is shown as a
note. Audit files keep those records, so give the files from before and after
the restore, or the discarded records count as a gap. A --head that the restore
discarded can be verified only with these files.

` + kit.ExitHelp,
		Example: `  keysteward audit verify
  keysteward audit verify --file audit.jsonl`,
		Args: kit.NoArguments,
		RunE: f.Checked(func(cmd *cobra.Command, args []string) error {
			if len(f.Servers) == 0 && !kit.OnCommandLine(cmd, kit.FlagContext) && len(f.files) > 0 {
				return f.run(cmd.Context(), cmd, nil, args)
			}
			return f.With(a, f.run)(cmd, args)
		}),
	}
	f.Connection.AddTo(cmd, 0)
	f.Output.AddTo(cmd)
	cmd.Flags().StringArrayVar(&f.files, "file", nil, "audit file of a node; repeat for several, the oldest first")
	cmd.Flags().StringSliceVar(&f.heads, "head", nil, "SEQ:HASH from an earlier verification")
	cmd.Flags().BoolVar(&f.allowGaps, "allow-gaps", false,
		"accept gaps in the files: missing first records, records that a restore discarded, and gaps that a node "+
			"recorded")
	cmd.Flags().Uint64Var(&f.maxLag, "max-lag", 0,
		"maximum number of records by which the files may lag behind the cluster, for files that are copied "+
			"periodically")
	_ = cmd.MarkFlagFilename("file")
	return cmd
}

func (f *auditVerifyFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	var savedHeads []audit.Head
	for _, text := range f.heads {
		h, err := audit.ParseHead(text)
		if err != nil {
			return kit.Usagef("--head: %w", err)
		}
		savedHeads = append(savedHeads, h)
	}
	report, err := f.verify(ctx, c, savedHeads)
	if report == nil {
		return err
	}
	return errors.Join(err, f.Print(cmd.OutOrStdout(), report, func(g *kit.Grid) {
		auditVerifyTable(g, report, err == nil)
	}))
}

// verify checks the audit files, the cluster's records, or both. It asks the cluster for its newest
// record before it reads the files. The files can then be expected to contain every record up to
// that newest one.
func (f *auditVerifyFlags) verify(
	ctx context.Context, c *client.Client, savedHeads []audit.Head,
) (*auditverify.Report, error) {
	lacksFile := len(f.files) == 0 && (f.allowGaps || f.maxLag > 0)
	lacksServer := c == nil && f.maxLag > 0
	if lacksFile || lacksServer {
		return nil, kit.Usagef("--allow-gaps needs --file, and --max-lag needs both --file and --server")
	}
	bounds := auditverify.Bounds{AllowGaps: f.allowGaps, MaxLag: f.maxLag, Asked: time.Now()}
	if c != nil && len(f.files) > 0 {
		var err error
		bounds.Newest, err = auditverify.Newest(ctx, c)
		if err != nil {
			return nil, err
		}
	}
	shipped, err := f.read(savedHeads)
	if err != nil {
		return nil, err
	}
	if c == nil {
		return shipped.Report(bounds)
	}
	return auditverify.Cluster(ctx, c, shipped, bounds)
}

func (f *auditVerifyFlags) read(savedHeads []audit.Head) (*auditverify.Shipped, error) {
	var files []auditverify.File
	for _, name := range f.files {
		file, err := os.Open(name)
		if err != nil {
			return nil, kit.Usagef("--file: %w", err)
		}
		defer func() { _ = file.Close() }()
		files = append(files, auditverify.File{Name: name, Reader: file})
	}
	return auditverify.ReadFiles(files, savedHeads)
}

// auditVerifyTable prints the report. It prints the head of the audit log only if the verification
// succeeded, because users save the head for later runs.
func auditVerifyTable(g *kit.Grid, r *auditverify.Report, verified bool) {
	for _, gap := range r.Gaps {
		g.Note("gap: the files lack records %d to %d: %s", gap.First, gap.Last, gap.Reason)
	}
	for _, note := range r.Notes {
		g.Note("note: %s", note)
	}
	if r.Records >= 0 {
		g.Note("%s of the cluster verified, from %d to %d",
			format.Plural(r.Records, "record"), r.Anchor.Seq+1, r.Head.Seq)
	}
	if r.FileRecords > 0 {
		text := fmt.Sprintf("%s verified in the files, from %d to %d",
			format.Plural(r.FileRecords, "record"), r.FileFirst, r.FileLast)
		if r.Records >= 0 {
			text += fmt.Sprintf("; the cluster's newest is %d", r.Head.Seq)
		}
		g.Note("%s", text)
	}
	if !verified {
		return
	}
	switch since := format.Time(r.CompleteSince); {
	case r.CompleteFrom == 0:
	case r.Records >= 0:
		g.Note("the log is complete since %s, from record %d", since, r.CompleteFrom)
	default:
		g.Note("the files have no gap from record %d (%s) to %d; "+
			"to check for later records, repeat with --context NAME or --server", r.CompleteFrom, since, r.Head.Seq)
	}
	g.Note("head: %s", r.Head)
}
