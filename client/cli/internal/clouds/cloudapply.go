package clouds

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/cloudfile"
	"github.com/keysteward/keysteward/client/internal/document"
	"github.com/keysteward/keysteward/client/internal/poolfile"
)

const applyHelp = `Create or change logical clouds from files, apply them to their clusters, and wait for the
result. Missing projects are created. Repeating the command changes nothing. "keysteward
clouds get PROJECT CLOUD -o yaml" writes such a file:

  apiVersion: keysteward.io/v1
  kind: LogicalCloud
  metadata: {project: shop, name: web}
  spec:
    namespace: web
    keepNamespace: true
    clusters: [acme/eu]
    users: [alice, bob]
    clusterRoles: [view, {name: edit, users: [bob]}]
    permissions:
      - {name: restart, resources: [pods], verbs: [delete], users: [alice]}
    quotas:
      - {name: small, hard: {pods: 20, limits.memory: 8Gi}}
    defaultLimits: {memory: 256Mi}

Users, permissions and quotas that a file does not name are removed. Removing a cloud from a
cluster needs --prune. The namespace there is kept if it has volume claims: see "keysteward
clouds terminate --help".

The files can also have pools of validator keys, as from "keysteward pools get NAME -o yaml".
Settings that a file does not name are removed. Pools are never pruned.

  apiVersion: keysteward.io/v1
  kind: KeyPool
  metadata: {name: acme}
  spec:
    namespaces: [acme]
    payer: external
    withdrawalAddress: "0x…"
    feeRecipient: "0x…"
    keystores: false

`

type applyFlags struct {
	kit.Listing

	files             []string
	dryRun, all, wait bool
	options           cloudfile.Options
}

func ApplyCommand(a *kit.App) *cobra.Command {
	f := &applyFlags{}
	cmd := &cobra.Command{
		Use:     "apply -f FILE",
		Short:   "Create or change logical clouds and pools from files",
		Long:    applyHelp + kit.ExitHelp,
		Args:    kit.NoArguments,
		Example: "  keysteward apply -f cloud.yaml\n  keysteward apply -f clouds/ --prune --all --dry-run",
		RunE: f.Checked(f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
			return f.run(ctx, cmd, a, c)
		})),
	}
	f.Connection.AddTo(cmd, waitTimeout)
	f.Output.AddTo(cmd)
	flags := cmd.Flags()
	flags.StringArrayVarP(&f.files, "file", "f", nil,
		"YAML or JSON file with clouds and pools, or a folder of them; -: standard input; repeat for more (required)")
	flags.BoolVar(
		&f.dryRun,
		"dry-run",
		false,
		"show the differences and validate them on the servers, without changing anything",
	)
	flags.BoolVar(&f.options.Prune, "prune", false, "remove each cloud from the clusters that its file no longer lists")
	flags.BoolVar(&f.all, "all", false, "with --prune: terminate and delete all other clouds of the same projects")
	flags.BoolVar(&f.wait, "wait", true, "wait until the clusters have the changes")
	addKeepNamespace(cmd, &f.options.KeepNamespace)
	addDeleteNamespace(cmd, &f.options.DeleteNamespace)
	_ = cmd.MarkFlagFilename("file")
	kit.WithoutVariable(cmd, "prune")
	kit.WithoutVariable(cmd, "all")
	return cmd
}

func (f *applyFlags) run(ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client) error {
	if f.all && !f.options.Prune {
		return kit.Usagef("--all needs --prune")
	}
	files, err := readDocuments(cmd, f.files)
	if err != nil {
		return err
	}
	r := &applyRun{flags: f, out: cmd.OutOrStdout(), plans: []anyPlan{}}
	for _, pool := range files.pools {
		plan, err := poolfile.NewPlan(ctx, c, pool)
		r.failed = errors.Join(r.failed, err)
		if err == nil {
			r.start(ctx, plan, poolHeading(plan), plan.Changes)
			printWarnings(cmd, plan.Name(), plan.Warnings)
			for _, caution := range plan.Cautions {
				printNotes(cmd, "caution: "+plan.Name()+": "+caution)
			}
		}
		if endsRun(ctx, err) {
			return errors.Join(r.failed, ctx.Err())
		}
	}
	var planned, started []*cloudfile.Plan
	for _, cloud := range files.clouds {
		plan, err := cloudfile.NewPlan(ctx, c, cloud, f.options)
		r.failed = errors.Join(r.failed, err)
		if err == nil {
			planned = append(planned, plan)
			printWarnings(cmd, plan.Name(), plan.Warnings)
		}
		if err == nil && r.start(ctx, plan, cloudHeading(plan), plan.Changes) && f.wait {
			started = append(started, plan)
		}
		if err == nil && plan.Note != "" {
			r.printLine("  %s", plan.Note)
		}
		if endsRun(ctx, err) {
			return errors.Join(r.failed, ctx.Err())
		}
	}
	if f.dryRun {
		refused := cloudfile.DryRun(ctx, c, planned, func(text string) { kit.Warn(cmd, text) })
		r.failed = errors.Join(r.failed, refused)
	}
	r.pruneOthers(ctx, cmd, c, files.clouds)
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	for _, plan := range started {
		status, err := awaitCloud(ctx, a, cmd, c, plan.Project, plan.Cloud, client.Update, f.Quiet || plan.Action == "")
		r.failed = errors.Join(r.failed, err)
		if err == nil && plan.Action != "" {
			r.printLine("logical cloud %s/%s is %s", plan.Project, plan.Cloud, status.State)
		}
	}
	return r.end()
}

func printWarnings(cmd *cobra.Command, name string, warnings []string) {
	for _, warning := range warnings {
		kit.Warn(cmd, name+": "+warning)
	}
}

func poolHeading(plan *poolfile.Plan) string {
	if len(plan.Changes) == 0 {
		return plan.Name() + ": unchanged"
	}
	return plan.Name() + ":"
}

func cloudHeading(plan *cloudfile.Plan) string {
	if len(plan.Changes) == 0 && plan.Action == "" {
		return plan.Name() + ": unchanged"
	}
	return plan.Name() + ": " + string(plan.Action)
}

// endsRun reports whether apply must stop, because the remaining documents would fail too.
func endsRun(ctx context.Context, err error) bool {
	return ctx.Err() != nil || errors.Is(err, client.ErrUnavailable) || client.IsType(err, client.TypeUnauthenticated)
}

// anyPlan is the plan of a cloud or of a pool.
type anyPlan interface {
	Name() string
	Apply(ctx context.Context) error
}

// applyRun is one run of "keysteward apply". If a document fails, the run records the error and
// continues with the others.
type applyRun struct {
	flags  *applyFlags
	out    io.Writer
	plans  []anyPlan
	failed error
}

// start prints a plan and applies it, unless this is a dry run. It reports whether the plan was
// applied successfully.
func (r *applyRun) start(ctx context.Context, plan anyPlan, heading string, changes []document.Change) bool {
	r.plans = append(r.plans, plan)
	r.printLine("%s", heading)
	signs := map[string]string{document.Add: "+", document.Modify: "~", document.Remove: "-", document.Keep: "! kept:"}
	for _, change := range changes {
		r.printLine("  %s %s %s", signs[change.Operation], change.Kind, change.Name)
		for _, line := range change.Details {
			r.printLine("      %s", line)
		}
	}
	return !r.flags.dryRun && r.recordResult(plan, plan.Apply(ctx))
}

func (r *applyRun) recordResult(plan anyPlan, err error) bool {
	if err != nil {
		r.failed = errors.Join(r.failed, fmt.Errorf("%s: %w", plan.Name(), err))
	}
	return err == nil
}

// pruneOthers implements --prune --all. In the projects that the files name, it deletes every
// logical cloud that no file defines. It deletes nothing after a failure, because the cloud that
// failed may be the replacement for one of those clouds.
func (r *applyRun) pruneOthers(ctx context.Context, cmd *cobra.Command, c *client.Client, clouds []*cloudfile.Cloud) {
	if !r.flags.all || r.failed != nil {
		return
	}
	var others, started []*cloudfile.Plan
	others, r.failed = cloudfile.PlanOthers(ctx, c, clouds, r.flags.options)
	for _, plan := range others {
		if r.start(ctx, plan, cloudHeading(plan), plan.Changes) {
			started = append(started, plan)
		}
	}
	for _, plan := range started {
		status, err := plan.Delete(ctx)
		printNotes(cmd, clusterWarnings(status)...)
		if r.recordResult(plan, err) {
			r.printLine("logical cloud %s/%s deleted", plan.Project, plan.Cloud)
		}
	}
}

func (r *applyRun) end() error {
	if r.flags.Form != kit.OutputTable {
		return errors.Join(r.failed, r.flags.Print(r.out, r.plans, nil))
	}
	if r.flags.dryRun {
		r.printLine("dry run: nothing was changed")
	}
	return r.failed
}

func (r *applyRun) printLine(format string, args ...any) {
	if r.flags.Form == kit.OutputTable && !r.flags.Quiet {
		fmt.Fprintln(r.out, kit.OneLine(fmt.Sprintf(format, args...)))
	}
}

// documents holds the clouds and pools from the files of "keysteward apply".
type documents struct {
	clouds []*cloudfile.Cloud
	pools  []*poolfile.Pool
}

func parseDocuments(text []byte) (file documents, err error) {
	err = document.Read(text, func(doc document.Document) error {
		if doc.Kind == document.KindPool {
			pool, err := poolfile.Decode(doc)
			file.pools = append(file.pools, pool)
			return err
		}
		cloud, err := cloudfile.Decode(doc)
		file.clouds = append(file.clouds, cloud)
		return err
	})
	return file, err
}

// readDocuments reads all files before anything is sent.
func readDocuments(cmd *cobra.Command, paths []string) (*documents, error) {
	if err := kit.RequireFlags(cmd, "file"); err != nil {
		return nil, err
	}
	names, err := expandFolders(paths)
	if err != nil {
		return nil, kit.Usagef("--file: %w", err)
	}
	all := &documents{}
	source := map[string]string{}
	for _, name := range names {
		text, err := readInput(cmd, name)
		if err != nil {
			return nil, kit.Usagef("--file: %w", err)
		}
		file, err := parseDocuments(text)
		if err != nil {
			return nil, kit.Usagef("--file %s: %w", name, err)
		}
		clouds := kit.Each(file.clouds, func(c *cloudfile.Cloud) string { return "logical cloud " + c.Path() })
		pools := kit.Each(file.pools, func(p *poolfile.Pool) string { return "pool " + p.Metadata.Name })
		for _, object := range slices.Concat(clouds, pools) {
			if other, found := source[object]; found {
				return nil, kit.Usagef("duplicate %s, in %s and %s: remove one", object, other, name)
			}
			source[object] = name
		}
		all.clouds = append(all.clouds, file.clouds...)
		all.pools = append(all.pools, file.pools...)
	}
	return all, nil
}

// expandFolders expands each folder in paths to the files in it, and skips hidden files. It must
// include subfolders, because "apply --prune --all" deletes logical clouds whose definitions it has
// not read.
func expandFolders(paths []string) (names []string, err error) {
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.IsDir() {
			names = append(names, path)
			continue
		}
		found, err := filesBelow(path)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			return nil, fmt.Errorf("folder %s has no .yaml, .yml or .json file", path)
		}
		names = append(names, found...)
	}
	return names, nil
}

// filesBelow returns the YAML and JSON files in a folder and its subfolders. It follows symbolic
// links; if they form a loop, the operating system returns an error.
func filesBelow(folder string) (names []string, err error) {
	entries, err := os.ReadDir(folder)
	for _, entry := range entries {
		name := filepath.Join(folder, entry.Name())
		switch info, err := os.Stat(name); {
		case strings.HasPrefix(entry.Name(), "."):
		case err != nil:
			return nil, err
		case info.IsDir():
			inner, err := filesBelow(name)
			if err != nil {
				return nil, err
			}
			names = append(names, inner...)
		case slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(name))):
			names = append(names, name)
		}
	}
	return names, err
}
