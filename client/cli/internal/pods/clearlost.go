package pods

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

type clearLostFlags struct {
	kit.Connection

	namespace, pool string
}

func ClearLostCommand(a *kit.App) *cobra.Command {
	f := &clearLostFlags{}
	cmd := &cobra.Command{
		Use:   "clear-lost POD",
		Short: "Let a pod get new keys in place of those that it has lost",
		Long: `Let a pod get new keys in place of those that it has lost.

A pod gets its --keys minus the keys that have exited, or were slashed, exported, moved or
retired while it had them. keysteward describe pod shows that count, and this command
clears it. At its next start the pod gets all the keys that it asks for: free ones first,
and otherwise new ones, each of which costs a deposit. Repeating the command is safe.

` + kit.ExitHelp,
		Example: "  keysteward keys clear-lost staking/validator-0",
		Args:    kit.OneArgument("pod"),
		RunE:    f.With(a, f.run),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().StringVarP(&f.namespace, "namespace", "n", "default", "pod namespace")
	kit.AddPoolFlag(cmd, &f.pool, "pool in which the pod has lost the keys (needed if there are several)")
	return cmd
}

func (f *clearLostFlags) run(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	namespace, pod, qualified := strings.Cut(args[0], "/")
	if !qualified {
		namespace = f.namespace
		pod = args[0]
	}
	if err := client.CheckPod(namespace, pod); err != nil {
		return err
	}
	all, err := c.LostKeys(ctx)
	if err != nil {
		return err
	}
	counts := slices.DeleteFunc(lostKeysOf(all, namespace, pod), func(l wire.LostKeys) bool {
		return f.pool != "" && l.Pool != f.pool
	})
	result := kit.Fields{"namespace": namespace, "pod": pod, "cleared": counts}
	switch len(counts) {
	case 0:
		f.Done(cmd, result, "nothing to do: no lost keys are counted for pod %s/%s", namespace, pod)
		return nil
	case 1:
	default:
		return kit.Usagef("pod %s/%s has lost keys in pools %s and %s: choose one with --pool",
			namespace, pod, counts[0].Pool, counts[1].Pool)
	}
	if err := c.ClearLostKeys(ctx, counts[0]); err != nil {
		return err
	}
	f.Done(cmd, result, "pod %s/%s gets %s more from pool %s at its next start, which can cost deposits",
		namespace, pod, format.Plural(counts[0].Count, "key"), counts[0].Pool)
	return nil
}

// lostKeysOf returns the counts of one pod.
func lostKeysOf(all []wire.LostKeys, namespace, pod string) []wire.LostKeys {
	isOther := func(l wire.LostKeys) bool { return l.Namespace != namespace || l.Pod != pod }
	return slices.DeleteFunc(kit.OrEmpty(all), isOther)
}

// LostKeysText says that a pod gets fewer keys than it asks for, and how to change that.
func LostKeysText(l wire.LostKeys) string {
	command := "keysteward keys clear-lost " + l.Namespace + "/" + l.Pod
	if l.Pool != client.DefaultPool {
		command += " --pool " + l.Pool
	}
	return format.Plural(l.Count, "lost key") + " subtracted from --keys; to order new ones, run " + command
}
