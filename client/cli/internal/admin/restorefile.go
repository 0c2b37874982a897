package admin

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/format"
)

type restoreFlags struct {
	kit.Connection

	replace    string
	forceOlder bool
	stored     bool
	yes        bool
	dryRun     bool
	keepKEKs   bool
	caches     string
	// unused says which features (validators, logical clouds) neither the cluster nor the backup
	// uses. The output does not mention those features.
	unused wire.Unused
}

const restoreHelp = `Replace the cluster state with a backup, atomically on all members.

Use this command to rebuild a lost cluster on new nodes, or to undo a mistake or
an attack. The backup is a file on this machine. With --stored, it is a name
from keysteward backup list, and the leader reads it from its bucket or folder.
The cluster takes the backup's ID.

WARNING: the cluster's current state is lost, including all keys that were
imported after the backup. --yes accepts that loss. If the cluster that made the
backup still runs elsewhere, both clusters allocate the same keys and make the
same deposits, and validators are slashed.

Steps:
 1. Check that the servers have a key-encryption key (--seal) of the cluster
    that made the backup. Authenticate with a certificate, or a token from the
    servers' --token-hashes: the restore suspends all other access tokens.
 2. Run this command with --dry-run. It shows the changes to pools, clouds,
    tokens and key-encryption keys, the imported keys that it would discard, and
    those that stay erased.
 3. If this cluster replaces another, stop that one permanently. For a
    rehearsal, leave it running, and never confirm the restore. Then run this
    command without --dry-run.
 4. Follow keysteward restore status. Until you confirm the restore, every key
    is in quarantine, no deposit is made, and no logical cloud is applied.

If the cluster made the backup itself, it keeps the restrictions that you have
added since, until you decide otherwise. A new cluster has no record of these
restrictions, so you must apply them again. For details, see "Restore a backup"
in the runbook.

`

func restoreFileCommand(a *kit.App) *cobra.Command {
	f := &restoreFlags{}
	cmd := &cobra.Command{
		Use: "restore {FILE | --stored NAME}", Short: "Replace the cluster state with a backup",
		Long: restoreHelp + kit.ExitHelp, Args: kit.FileOrMistypedSubcommand,
		Example: "  keysteward restore ./monday.ksbackup",
		RunE: f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			return f.run(ctx, cmd, a, c, args[0])
		}),
	}
	f.AddTo(cmd, 0)
	cmd.Flags().StringVar(&f.replace, "replace-cluster", "",
		"ID of the current cluster, required if the backup is from another cluster; the whole current state is lost")
	cmd.Flags().BoolVar(&f.forceOlder, "force-older", false, "discard what this cluster did after the backup")
	cmd.Flags().BoolVar(&f.stored, "stored", false,
		"restore the backup with this name from the servers' bucket or folder")
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false,
		"show what the restore would change and discard, and change nothing")
	cmd.Flags().BoolVar(&f.keepKEKs, "keep-removed-keks", false,
		"bring back key-encryption keys that were removed after the backup; their holders can then decrypt new backups")
	kit.WithoutVariable(cmd, "keep-removed-keks")
	// Existing scripts may set KEYSTEWARD_DRY_RUN for other commands, and must still restore.
	kit.WithoutVariable(cmd, "dry-run")
	cmd.Flags().StringVar(&f.caches, "caches", "",
		"folder with the caches of post-quantum keys (default: pq-caches beside the backup)")
	cmd.Flags().BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
	return cmd
}

func (f *restoreFlags) run(ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, name string) error {
	if !f.yes && !f.dryRun && !a.Terminal(cmd.ErrOrStderr()) {
		return kit.Usagef("cannot ask for confirmation without a terminal: repeat with --yes")
	}
	chosen, err := f.describeBackup(ctx, c, name)
	if err != nil {
		return err
	}
	current, err := f.readCurrentCluster(ctx, c)
	if err != nil {
		return err
	}
	f.unused = unusedByBoth(ctx, c, chosen)
	if f.dryRun {
		return f.printDryRun(ctx, cmd, a, c, chosen, current)
	}
	if !f.Quiet {
		f.printConsequences(cmd.ErrOrStderr(), chosen, current)
	}
	if !f.yes {
		if err := f.preview(ctx, cmd, a, c, chosen, cmd.ErrOrStderr()); err != nil {
			return err
		}
		if err := f.askConfirmation(ctx, cmd); err != nil {
			return err
		}
	}
	done, err := f.send(ctx, cmd, a, c, chosen, false)
	switch {
	case errors.Is(err, client.ErrOutcomeUnknown):
		return fmt.Errorf("%w; check keysteward restore status before you repeat it", err)
	case err != nil:
		return err
	}
	kit.SetResult(cmd, done)
	if f.yes && !f.Quiet {
		f.printChanges(cmd.ErrOrStderr(), done)
	}
	for _, secret := range discardedSecrets(done) {
		kit.Warn(cmd, "discarded "+secret+": you can recover it only from your own copy or a newer backup")
	}
	for _, text := range keysOutOfUse(done) {
		kit.Warn(cmd, text)
	}
	if !f.Quiet {
		fmt.Fprintf(cmd.OutOrStdout(),
			"restored: cluster %s is back at its state of %s (index %d); it replaced cluster %s at index %d\n",
			done.ClusterID, done.MadeAt.UTC().Format(timeLayout), done.Index, done.ReplacedCluster, done.ReplacedIndex)
	}
	if done.HasCaches {
		f.restoreCaches(ctx, cmd, a, c, name)
	}
	if !f.Quiet {
		fmt.Fprintln(cmd.OutOrStdout(), "next: keysteward restore status")
	}
	return nil
}

// printDryRun implements --dry-run. A dry run discards nothing, so the user need not consent with
// --force-older or --replace-cluster.
func (f *restoreFlags) printDryRun(
	ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, b chosenBackup, p currentCluster,
) error {
	f.forceOlder = true
	f.replace = cmp.Or(f.replace, p.cluster.ClusterID)
	if err := f.preview(ctx, cmd, a, c, b, cmd.OutOrStdout()); err != nil {
		return err
	}
	fmt.Fprintln(cmd.OutOrStdout(), "dry run: nothing was changed")
	return nil
}

// preview shows what the restore would change, and names the secrets that it would discard.
func (f *restoreFlags) preview(
	ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, b chosenBackup, out io.Writer,
) error {
	preview, err := f.send(ctx, cmd, a, c, b, true)
	if err != nil {
		return err
	}
	secrets := discardedSecrets(preview)
	if f.dryRun {
		kit.SetResult(cmd, preview)
	}
	f.printChanges(out, preview)
	for _, text := range keysOutOfUse(preview) {
		fmt.Fprintf(out, "Out of use: %s.\n", text)
	}
	for _, secret := range secrets {
		fmt.Fprintf(out, "Lost: %s.\n", secret)
	}
	if len(secrets) > 0 {
		fmt.Fprintln(out, "Unless you have other copies of these secrets, stop here and save them: keysteward backup")
	}
	return nil
}

// unusedByBoth returns the features that neither the cluster nor the backup uses. The result only
// shortens the output, so a failed request is ignored and all features count as used.
func unusedByBoth(ctx context.Context, c *client.Client, b chosenBackup) wire.Unused {
	r, err := c.Restore(ctx)
	if err != nil {
		return wire.Unused{}
	}
	return wire.Unused{Validators: r.Unused.Validators && b.keys == 0, Clouds: r.Unused.Clouds && b.clouds == 0}
}

// omitIfUnused returns the text, or "" if it is about an unused feature.
func omitIfUnused(unused bool, text string) string {
	if unused {
		return ""
	}
	return text
}

// printChanges prints what a restore changes, in the same format as "apply --dry-run".
func (f *restoreFlags) printChanges(out io.Writer, r wire.RestoredBackup) {
	if r.SubmittedExits != nil {
		for _, pubkey := range *r.SubmittedExits {
			fmt.Fprintf(out,
				"Not undone: the submitted exit of key %s. The cluster keeps sending it until the chain shows it.\n",
				kit.OneLine(pubkey))
		}
	}
	if r.Changes == nil {
		return
	}
	subjects := joinNonEmpty(", ", omitIfUnused(f.unused.Validators, "pools"),
		omitIfUnused(f.unused.Clouds, "clouds"), "tokens and key-encryption keys:")
	if len(*r.Changes) == 0 {
		fmt.Fprintln(out, subjects, "unchanged")
		return
	}
	fmt.Fprintln(out, subjects)
	signs := map[string]string{"add": "+", "change": "~", "remove": "-", wire.RestoreDispute: "! disputed:"}
	for _, change := range *r.Changes {
		fmt.Fprintf(out, "  %s %s\n", signs[change.Operation], kit.OneLine(change.Kind+" "+change.Name))
		for _, line := range change.Details {
			fmt.Fprintf(out, "      %s\n", kit.OneLine(line))
		}
	}
}

func discardedSecrets(r wire.RestoredBackup) (secrets []string) {
	if r.DiscardedSeed != "" {
		secrets = append(secrets, "the seed with the fingerprint "+kit.OneLine(r.DiscardedSeed))
	}
	keepsSecret := make(map[string]bool)
	for _, pubkey := range listOf(r.RetiredAgain) {
		keepsSecret[pubkey] = true
	}
	for _, pubkey := range listOf(r.DiscardedImports) {
		if !keepsSecret[pubkey] {
			secrets = append(secrets, "imported key "+kit.OneLine(pubkey))
		}
	}
	for _, pubkey := range listOf(r.DiscardedAccountSeeds) {
		secrets = append(secrets, "the imported post-quantum key of key "+kit.OneLine(pubkey))
	}
	return secrets
}

// keysOutOfUse describes the keys that cannot sign after the restore, although the backup has their
// secrets.
func keysOutOfUse(r wire.RestoredBackup) (texts []string) {
	for _, pubkey := range listOf(r.ErasedKeys) {
		texts = append(texts, staysErased(kit.OneLine(pubkey)))
	}
	for _, pubkey := range listOf(r.RetiredAgain) {
		texts = append(texts, "key "+kit.OneLine(pubkey)+" is retired in the backup: keysteward keys unretire "+
			"brings it back")
	}
	return texts
}

func staysErased(pubkey string) string {
	return "key " + pubkey + " stays erased: if it has a stake and no keystore, keep the backup, which has its secret"
}

func listOf(optional *[]string) []string {
	if optional == nil {
		return nil
	}
	return *optional
}

func (f *restoreFlags) send(
	ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, b chosenBackup, dryRun bool,
) (wire.RestoredBackup, error) {
	options := client.RestoreOptions{
		ReplaceCluster:  f.replace,
		ForceOlder:      f.forceOlder,
		DryRun:          dryRun,
		KeepRemovedKEKs: f.keepKEKs,
	}
	if f.stored {
		return c.RestoreStoredBackup(ctx, options, b.name)
	}
	meter := a.Meter(cmd.ErrOrStderr(), f.Quiet)
	defer meter.Close()
	return c.RestoreBackup(ctx, options, func() (io.ReadCloser, int64, error) {
		file, err := os.Open(b.name)
		if err != nil {
			return nil, 0, err
		}
		return &progressReader{
			File:     file,
			progress: progressWriter{out: io.Discard, meter: meter, now: a.Now},
		}, b.size, nil
	})
}

const timeLayout = "2006-01-02 15:04:05Z"

// chosenBackup is what the operator sees of a backup before the restore.
type chosenBackup struct {
	name, clusterID    string
	size, keys, clouds int64
	// origin and keyCounts are parts of the backup's summary.
	origin, keyCounts string
}

func (f *restoreFlags) describeBackup(ctx context.Context, c *client.Client, name string) (chosenBackup, error) {
	if !f.stored {
		return verifyFile(name)
	}
	files, err := storedBackups(ctx, c)
	if err != nil {
		return chosenBackup{}, err
	}
	i := slices.IndexFunc(files, func(file wire.BackupFile) bool { return file.Name == name })
	if i < 0 {
		return chosenBackup{}, fmt.Errorf(
			"the servers' bucket or folder has no backup %q: see keysteward backup list", name)
	}
	b := files[i]
	if b.Error != "" {
		return chosenBackup{}, fmt.Errorf("%s: %s", name, b.Error)
	}
	return chosenBackup{
		name:      name,
		clusterID: b.ClusterID,
		size:      b.Bytes,
		keys:      b.ValidatorKeys,
		clouds:    b.Clouds,
		origin:    originText(b.Bytes, b.ClusterID, backup.IndexOf(name), b.MadeAt),
		keyCounts: format.Plural(b.ValidatorKeys, "key"),
	}, nil
}

// verifyFile checks a backup file before it is sent.
func verifyFile(path string) (chosenBackup, error) {
	in, err := os.Open(path)
	if err != nil {
		return chosenBackup{}, err
	}
	defer func() { _ = in.Close() }()
	m, _, err := backup.Verify(bufio.NewReaderSize(in, 1<<20), nil)
	if err != nil {
		return chosenBackup{}, fmt.Errorf("%s: %w", path, err)
	}
	info, err := in.Stat()
	if err != nil {
		return chosenBackup{}, err
	}
	return chosenBackup{
		name: path, clusterID: m.ClusterID, size: info.Size(), keys: m.Counts.Keys, clouds: m.Counts.Clouds,
		origin: originText(info.Size(), m.ClusterID, m.Index, m.MadeAt), keyCounts: keyCountsText(m.Counts),
	}, nil
}

// currentCluster describes the current state of the cluster, which the restore will replace.
type currentCluster struct {
	cluster wire.Cluster
	keys    map[string]int64
}

func (f *restoreFlags) readCurrentCluster(ctx context.Context, c *client.Client) (p currentCluster, err error) {
	p.cluster, err = c.Cluster(ctx)
	if err != nil {
		return p, err
	}
	page, err := c.KeyPage(ctx, "", "")
	p.keys = page.Counts
	return p, err
}

func (f *restoreFlags) printConsequences(w io.Writer, b chosenBackup, p currentCluster) {
	counts := joinNonEmpty(", ", omitIfUnused(f.unused.Validators, b.keyCounts),
		omitIfUnused(f.unused.Clouds, format.Plural(b.clouds, "cloud")))
	fmt.Fprintf(w, "Backup: %s\n", kit.OneLine(joinNonEmpty(": ", b.origin, counts)))
	fmt.Fprintf(w, "Cluster: %s, leader %s%s\n", kit.OneLine(p.cluster.ClusterID), kit.OneLine(p.cluster.Leader),
		omitIfUnused(f.unused.Validators, ", keys: "+kit.Counts(p.keys, kit.KeyStates)))
	if b.clusterID == p.cluster.ClusterID {
		fmt.Fprintln(w, "Lost: everything that this cluster did after the backup.")
	} else {
		fmt.Fprintf(w, "Lost: the whole state of cluster %s. Its ID becomes %s.\n",
			kit.OneLine(p.cluster.ClusterID), kit.OneLine(b.clusterID))
	}
	effects := "keys are in quarantine and tokens suspended"
	if f.unused.Validators {
		effects = "tokens are suspended"
	}
	fmt.Fprintf(w, "Afterwards %s. Follow keysteward restore status.\n", effects)
}

var errNotConfirmed = errors.New("not confirmed; nothing was restored")

func (f *restoreFlags) askConfirmation(ctx context.Context, cmd *cobra.Command) error {
	fmt.Fprint(cmd.ErrOrStderr(), "Type restore to continue: ")
	answer, err := kit.ReadLine(ctx, bufio.NewReader(cmd.InOrStdin()))
	if err != nil || strings.TrimSpace(answer) != "restore" {
		return errNotConfirmed
	}
	return nil
}

// progressReader is a file that reports how much of it was read.
type progressReader struct {
	*os.File

	progress progressWriter
}

// Read implements io.Reader.
func (s *progressReader) Read(p []byte) (int, error) {
	n, err := s.File.Read(p)
	_, _ = s.progress.Write(p[:max(n, 0)])
	return n, err
}
