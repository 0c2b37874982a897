package sidecars

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

type releaseFlags struct {
	kit.Connection

	namespace, pod, podUID string
	fence                  int64
	confirmStopped         bool
}

func ReleaseCommand(a *kit.App) *cobra.Command {
	f := &releaseFlags{}
	cmd := &cobra.Command{
		Use:   "release POD",
		Short: "Release a pod's keys",
		Long: `Release a pod's keys, so that other pods can get them.

Use this command when a pod no longer needs its keys. Keys that it used through the remote
signer are free at once. Keys that it had as keystores stay in quarantine until there is
proof that the pod can no longer sign. A pod of a shared pool is removed from the pool, but
joins again if it still runs: pause it to keep it from signing.

With --pod-uid, other pods of the same name are not affected, and repeating the command has
no further effect.

WARNING: --confirm-stopped takes the place of that proof. If the pod can still sign, its
keys sign in two places and are slashed.

Steps for --confirm-stopped:
 1. Stop the validator permanently, or switch its machine off.
 2. Look up the UID of the stopped pod in keysteward assignments.
 3. Run this command with --confirm-stopped and that --pod-uid.

` + kit.ExitHelp,
		Example: "  keysteward release staking/validator-0",
		Args:    podArgument,
		RunE:    f.With(a, f.run),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	flags := cmd.Flags()
	flags.StringVar(&f.pod, "pod", "", "pod, in place of the argument: NAME or NAMESPACE/NAME")
	flags.StringVarP(&f.namespace, "namespace", "n", "default", "pod namespace")
	flags.StringVar(&f.podUID, "pod-uid", "", "pod UID (default: the UID of the current pod with that name)")
	flags.Int64Var(&f.fence, flagFence, 0,
		"fencing token of the allocation; 0 withdraws a waiting request (default: the current fencing token)")
	flags.BoolVar(&f.confirmStopped, "confirm-stopped", false, "confirm that the holder is stopped permanently")
	return cmd
}

// podArgument sets --pod to the argument. It runs before environment variables are read, so the
// argument overrides KEYSTEWARD_POD, just as the flag does.
func podArgument(cmd *cobra.Command, args []string) error {
	if err := kit.OptionalArgument("pod")(cmd, args); err != nil || len(args) == 0 {
		return err
	}
	if flag := kit.FlagText(cmd, "pod"); cmd.Flags().Changed("pod") && flag != args[0] {
		return kit.Usagef("release takes one pod, got %q and --pod %q", args[0], flag)
	}
	return cmd.Flags().Set("pod", args[0])
}

const flagFence = "fence"

func (f *releaseFlags) check(cmd *cobra.Command) error {
	if err := kit.RequireFlags(cmd, "pod"); err != nil {
		return fmt.Errorf("release needs a pod: without an argument, %w", err)
	}
	if f.fence < 0 {
		return kit.Usagef("--fence %d is negative", f.fence)
	}
	if f.podUID != "" {
		return client.CheckPodUID(f.podUID)
	}
	if f.confirmStopped {
		return kit.Usagef("--confirm-stopped needs --pod-uid (or the environment variable %s), the UID of the "+
			"stopped pod: `keysteward assignments` shows it. The name alone is not enough, because a new pod "+
			"may have the same name", kit.EnvName("pod-uid"))
	}
	return nil
}

func (f *releaseFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	if err := f.check(cmd); err != nil {
		return err
	}
	before, err := c.Allocation(ctx, f.namespace, f.pod)
	if client.IsType(err, client.TypeNotFound) {
		return f.removeFromPool(ctx, cmd, c)
	}
	if err != nil {
		return err
	}
	o := f.releaseOptions(before, cmd.Flags().Changed(flagFence))
	holdsNoKeys := o.PodUID != before.Allocation.PodUID && o.PodUID != before.Pending.PodUID
	if !holdsNoKeys {
		err = c.Release(ctx, o)
		holdsNoKeys = f.podUID != "" && client.IsType(err, client.TypeNotFound)
		if err != nil && !holdsNoKeys {
			return err
		}
	}
	if holdsNoKeys {
		return f.withoutKeys(ctx, cmd, c)
	}
	f.report(ctx, cmd, c, o, before)
	return nil
}

// removeFromPool removes the pod from its shared pool. It is tried for a pod that has neither an
// allocation nor a waiting request.
func (f *releaseFlags) removeFromPool(ctx context.Context, cmd *cobra.Command, c *client.Client) error {
	err := c.Release(ctx, client.ReleaseOptions{Namespace: f.namespace, Pod: f.pod, PodUID: f.podUID, Fence: f.fence})
	switch {
	case err == nil:
		f.Done(cmd, f.result(f.podUID, "removed", nil),
			"pod %s/%s was removed from its shared pool; stop or pause the pod if it is still running, or it will "+
				"join again",
			f.namespace, f.pod)
	case f.podUID != "" && client.IsType(err, client.TypeNotFound):
		return f.withoutKeys(ctx, cmd, c)
	default:
		return err
	}
	return nil
}

// withoutKeys handles a pod that holds no keys. --confirm-stopped is still sent to the servers,
// because the pod may have keystores of retired keys.
func (f *releaseFlags) withoutKeys(ctx context.Context, cmd *cobra.Command, c *client.Client) error {
	if f.confirmStopped {
		err := c.Release(ctx, client.ReleaseOptions{
			Namespace: f.namespace, Pod: f.pod, PodUID: f.podUID, ConfirmStopped: true,
		})
		if err == nil {
			f.Done(cmd, f.result(f.podUID, "released", nil),
				"pod %s/%s (UID %s) is confirmed to be stopped", f.namespace, f.pod, f.podUID)
		}
		if !client.IsType(err, client.TypeNotFound) {
			return err
		}
	}
	f.Done(cmd, f.result(f.podUID, "unchanged", nil),
		"nothing to do: UID %s of pod %s/%s holds no keys", f.podUID, f.namespace, f.pod)
	return nil
}

// releaseOutput is the JSON output of release.
type releaseOutput struct {
	Namespace string   `json:"namespace"`
	Pod       string   `json:"pod"`
	PodUID    string   `json:"podUid,omitempty"`
	Outcome   string   `json:"outcome"`
	Keys      []string `json:"keys"`
}

func (f *releaseFlags) result(podUID, outcome string, keys []string) releaseOutput {
	return releaseOutput{Namespace: f.namespace, Pod: f.pod, PodUID: podUID, Outcome: outcome, Keys: kit.OrEmpty(keys)}
}

// releaseOptions selects the allocation or waiting request to release. It always sets the UID,
// because another pod may get the same name before the request arrives.
func (f *releaseFlags) releaseOptions(before wire.PodStatus, fenceGiven bool) client.ReleaseOptions {
	o := client.ReleaseOptions{
		Namespace: f.namespace, Pod: f.pod, PodUID: f.podUID, Fence: f.fence, ConfirmStopped: f.confirmStopped,
	}
	holder := before.Allocation.PodUID
	waiter := before.Pending.PodUID
	namesOtherPod := o.PodUID != "" && o.PodUID != holder
	withdraws := waiter != "" && (holder == "" || namesOtherPod)
	if fenceGiven {
		withdraws = waiter != "" && f.fence == 0
	} else if !withdraws {
		o.Fence = before.Allocation.Fence
	}
	if o.PodUID == "" {
		o.PodUID = holder
		if withdraws {
			o.PodUID = waiter
		}
	}
	return o
}

// report describes the state after a successful release.
func (f *releaseFlags) report(
	ctx context.Context, cmd *cobra.Command, c *client.Client, o client.ReleaseOptions, before wire.PodStatus,
) {
	pod := fmt.Sprintf("pod %s/%s (UID %s)", o.Namespace, o.Pod, o.PodUID)
	if o.Fence == 0 {
		f.Done(cmd, f.result(o.PodUID, "withdrawn", nil), "%s no longer waits for keys", pod)
		return
	}
	keys := before.Allocation.Keys
	outcome, text := stateAfterRelease(ctx, c, o)
	f.Done(cmd, f.result(o.PodUID, outcome, keys), "%s of %s: %s", format.Plural(len(keys), "key"), pod, text)
}

func stateAfterRelease(ctx context.Context, c *client.Client, o client.ReleaseOptions) (outcome, text string) {
	after, err := c.Allocation(ctx, o.Namespace, o.Pod)
	switch {
	case client.IsType(err, client.TypeNotFound), err == nil && after.Allocation.PodUID != o.PodUID:
		return "free", "free"
	case err != nil:
		return "released", "released; their state is unknown: " + err.Error()
	case after.Allocation.State == wire.AllocationStateResting:
		return "resting", "quarantined until " +
			cmp.Or(after.Allocation.RestsUntil, "there is proof that the pod is stopped")
	}
	return "released", "released"
}
