package pauses

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/keyarg"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

// keysPerPause is the maximum number of keys that the servers accept in one request to pause or
// resume.
const keysPerPause = 1000

type pauseFlags struct {
	kit.Connection

	all, list, confirmStopped bool
	pools, pods               []string
	namespace, reason         string
}

// PauseCommand returns the command "keysteward pause".
func PauseCommand(a *kit.App) *cobra.Command {
	f := &pauseFlags{}
	cmd := f.command(a, &cobra.Command{
		Use:   "pause (PUBLICKEY… | --pod POD | --pool POOL | --all) --reason TEXT",
		Short: "Pause the remote signer for keys, pods, pools or the whole cluster",
		Long: `Pause the remote signer for keys, pods, pools or the whole cluster. Once the command has
returned, no node allows a further block or attestation for these keys, and no pod gets
their keystores. The keys stay with their pods, and their validators miss duties until you
run keysteward resume.

The pause of a pod applies to every pod with that name, whatever its UID. The pause of a key
follows the key to other pods.

Pods that already have keystores sign without the cluster, so this cannot stop them. The
command then names them and fails: stop these pods.

` + kit.ExitHelp,
		Example: `  keysteward pause --pod staking/validator-0 --reason 'client upgrade'
  keysteward pause --list`,
		RunE: f.With(a, f.pause),
	})
	cmd.Flags().StringVar(&f.reason, "reason", "",
		"reason, shown by keysteward status and kept in the audit log (required)")
	cmd.Flags().BoolVar(&f.list, "list", false, "list the pauses, and change nothing")
	kit.WithoutVariable(cmd, "list")
	return cmd
}

// ResumeCommand returns the command "keysteward resume".
func ResumeCommand(a *kit.App) *cobra.Command {
	f := &pauseFlags{}
	cmd := f.command(a, &cobra.Command{
		Use:   "resume (PUBLICKEY… | --pod POD | --pool POOL | --all)",
		Short: "End a pause of the remote signer",
		Long: `End a pause of the remote signer. Give the same target as to keysteward pause: --all ends
only a pause that was made with --all. The command lists the pauses that have ended, and
those that remain.

Use --confirm-stopped for a key that was paused because it signed outside the cluster. With
--pool, it resumes all such keys of the pool, and ends the pool's own pause. You must still
name a key that was exported or retired, or whose keystore a former pod may have.

WARNING: if the other validator client still has the key, the key signs in two places and is
slashed.

Steps for --confirm-stopped:
 1. Stop the other validator client permanently, and delete its keystores.
 2. Run this command with --confirm-stopped, and the keys or their pool. A free key then
    goes into quarantine, like an imported one.

See also "A key runs elsewhere" in the runbook.

` + kit.ExitHelp,
		Example: `  keysteward resume --pod staking/validator-0
  keysteward resume --pool main --confirm-stopped`,
		RunE: f.With(a, f.resume),
	})
	cmd.Flags().BoolVar(&f.confirmStopped, "confirm-stopped", false, "confirm that the keys no longer run elsewhere")
	kit.WithoutVariable(cmd, "confirm-stopped")
	return cmd
}

func (f *pauseFlags) command(a *kit.App, cmd *cobra.Command) *cobra.Command {
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().BoolVar(&f.all, "all", false, "every key of the cluster")
	cmd.Flags().StringSliceVar(&f.pods, "pod", nil, "pod: NAME or NAMESPACE/NAME (repeatable)")
	cmd.Flags().StringSliceVar(&f.pools, "pool", nil, "pool (repeatable)")
	cmd.Flags().StringVarP(&f.namespace, "namespace", "n", "default", "namespace of --pod")
	for _, flag := range []string{"all", "pod", "pool", "namespace"} {
		kit.WithoutVariable(cmd, flag)
	}
	return keyarg.Take(a, cmd, keyarg.Several)
}

// targets returns the keys, pods and pools that the user has selected. Each element of the list is
// sent in one request.
func (f *pauseFlags) targets(keys []string) (list []wire.PauseTargets, err error) {
	wide := wire.PauseTargets{All: f.all, Pools: f.pools}
	for _, pod := range f.pods {
		namespace, name, err := kit.CutParent(pod, "namespace")
		if err != nil {
			return nil, kit.Usagef("--pod %q: %w", pod, err)
		}
		wide.Pods = append(wide.Pods, cmp.Or(namespace, f.namespace)+"/"+name)
	}
	if wide.All || len(wide.Pools)+len(wide.Pods) > 0 {
		list = append(list, wide)
	}
	for part := range slices.Chunk(keys, keysPerPause) {
		list = append(list, wire.PauseTargets{Pubkeys: part})
	}
	if len(list) == 0 {
		return nil, kit.Usagef("give public keys, --pod, --pool or --all")
	}
	return list, nil
}

func (f *pauseFlags) pause(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	targets, err := f.targets(args)
	switch {
	case f.list && err == nil:
		return kit.Usagef("--list cannot be used with keys, --pod, --pool or --all")
	case f.list:
		pauses, err := c.Pauses(ctx)
		if err != nil {
			return err
		}
		var text bytes.Buffer
		printPauses(&text, pauses)
		return kit.PrintDocument(cmd, text.Bytes(), pauses)
	case err != nil:
		return err
	case strings.TrimSpace(f.reason) == "":
		return kit.Usagef("--reason is required")
	}
	var sum wire.Pauses
	for i, part := range targets {
		answer, err := c.Pause(ctx, wire.PauseRequest{Targets: part, Reason: f.reason})
		if err != nil && i > 0 {
			return fmt.Errorf("%w; earlier targets are paused: see keysteward pause --list", err)
		}
		if err != nil {
			return err
		}
		sum.Pauses = answer.Pauses
		sum.More = answer.More
		sum.KeystoreKeys += answer.KeystoreKeys
		sum.KeystorePods = append(sum.KeystorePods, answer.KeystorePods...)
		sum.PodsWithKeystores = addPods(sum.PodsWithKeystores, answer.PodsWithKeystores)
	}
	kit.SetResult(cmd, &sum)
	if !f.Quiet {
		printPauses(cmd.OutOrStdout(), sum)
	}
	if sum.KeystoreKeys > 0 {
		slices.Sort(sum.KeystorePods)
		sum.KeystorePods = slices.Compact(sum.KeystorePods)
		return fmt.Errorf("the remote signer is paused, but that cannot stop %s in keystores: stop the pods that "+
			"have these keystores, such as %s. If a pod has already stopped, run keysteward release "+
			"--confirm-stopped -n NAMESPACE --pod NAME --pod-uid UID",
			format.Plural(sum.KeystoreKeys, "key"), unstoppedPods(sum))
	}
	return nil
}

// addPods merges the pods of one answer into the sum of the earlier answers.
func addPods(sum, pods []wire.PodWithPausedKeys) []wire.PodWithPausedKeys {
	for _, p := range pods {
		at := slices.IndexFunc(sum, func(q wire.PodWithPausedKeys) bool { return podWithUID(q) == podWithUID(p) })
		if at >= 0 {
			sum[at].Keys += p.Keys
		} else {
			sum = append(sum, p)
		}
	}
	return sum
}

func podWithUID(p wire.PodWithPausedKeys) string {
	return fmt.Sprintf("%s/%s (UID %s)", p.Namespace, p.Pod, p.PodUID)
}

// unstoppedPods names the pods that have keystores.
func unstoppedPods(answer wire.Pauses) string {
	var names []string
	for _, p := range answer.PodsWithKeystores {
		names = append(names, podWithUID(p))
	}
	return strings.Join(names, ", ")
}

func (f *pauseFlags) resume(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	targets, err := f.targets(args)
	if err != nil {
		return err
	}
	before, err := c.Pauses(ctx)
	if err != nil {
		return err
	}
	var remaining wire.Pauses
	for i, part := range targets {
		remaining, err = c.Resume(ctx, wire.ResumeRequest{Targets: part, ConfirmStopped: f.confirmStopped})
		if err != nil && i > 0 {
			return fmt.Errorf("%w; earlier targets are resumed: see keysteward pause --list", err)
		}
		if err != nil {
			return err
		}
	}
	report := newResumeReport(before, remaining)
	kit.SetResult(cmd, report)
	if !f.Quiet {
		report.print(cmd.OutOrStdout())
	}
	return nil
}

// resumeReport is the JSON output of resume: the pauses that remain, and those that have ended.
type resumeReport struct {
	wire.Pauses
	Resumed []wire.Pause `json:"resumed"`
	// MoreResumed counts the ended pauses that are missing in Resumed, because the servers truncate
	// their list.
	MoreResumed int `json:"moreResumed,omitempty"`
}

func newResumeReport(before, remaining wire.Pauses) resumeReport {
	remains := map[string]bool{}
	for _, p := range remaining.Pauses {
		remains[pauseTarget(p)] = true
	}
	resumed := slices.DeleteFunc(kit.OrEmpty(before.Pauses), func(p wire.Pause) bool { return remains[pauseTarget(p)] })
	ended := len(before.Pauses) + before.More - len(remaining.Pauses) - remaining.More
	return resumeReport{Pauses: remaining, Resumed: resumed, MoreResumed: max(0, ended-len(resumed))}
}

func (r resumeReport) print(out io.Writer) {
	for _, p := range r.Resumed {
		fmt.Fprintln(out, kit.OneLine("resumed: "+pauseTarget(p)))
	}
	if r.MoreResumed > 0 {
		fmt.Fprintf(out, "resumed: %s\n", format.Plural(r.MoreResumed, "unlisted pause"))
	} else if len(r.Resumed) == 0 {
		fmt.Fprintln(out, "nothing was resumed: no pause has exactly this target")
	}
	if len(r.Pauses.Pauses) > 0 {
		printPauses(out, r.Pauses)
	}
}

func printPauses(out io.Writer, list wire.Pauses) {
	if len(list.Pauses) == 0 {
		fmt.Fprintln(out, "nothing is paused")
	}
	for _, p := range list.Pauses {
		fmt.Fprintln(out, kit.OneLine("paused: "+Text(p)))
	}
	if list.More > 0 {
		fmt.Fprintf(out, "and %d more\n", list.More)
	}
}

func pauseTarget(p wire.Pause) string {
	target := strings.TrimSpace(p.Scope + " " + p.Name)
	if p.Pool != "" {
		target += " in pool " + p.Pool
	}
	return target
}

func Text(p wire.Pause) string {
	by := cmp.Or(p.By, "the cluster")
	return fmt.Sprintf("%s, since %s, by %s: %s", pauseTarget(p), p.Since.Local().Format(time.DateTime), by, p.Reason)
}
