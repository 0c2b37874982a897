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

// podListing has the flags of the commands that list pods or their keys.
type podListing struct {
	kit.Listing

	app         *kit.App
	consistency string
	health      string
}

func AssignmentsCommand(a *kit.App) *cobra.Command {
	l := &podListing{app: a}
	return l.command("List the public keys that each pod serves", l.assignments)
}

func (l *podListing) command(
	short string, run func(context.Context, *cobra.Command, *client.Client, []string) error,
) *cobra.Command {
	cmd := l.List(l.app, "assignments [POD]", short, kit.OptionalArgument("pod"), run)
	stale := string(wire.ConsistencyStale)
	cmd.Flags().StringVar(&l.consistency, "consistency", stale,
		"read consistency: stale (any node answers, and the data's age is shown) or linearizable (the leader answers)")
	kit.Complete(cmd, "consistency", stale, string(wire.ConsistencyLinearizable))
	return l.ByState(l.ByPod(l.ByPool(cmd)), assignmentStates)
}

func (l *podListing) read(ctx context.Context, c *client.Client) (wire.Assignments, error) {
	if !wire.Consistency(l.consistency).Valid() {
		return wire.Assignments{}, kit.Usagef("--consistency %q: choose one of stale, linearizable", l.consistency)
	}
	if l.health != "" && !slices.Contains(healthStates, l.health) {
		choices := strings.Join(healthStates, ", ")
		return wire.Assignments{}, kit.Usagef("--health %q: choose one of %s", l.health, choices)
	}
	return c.Pool(l.OnlyPool).Assignments(ctx, wire.Consistency(l.consistency))
}

func (l *podListing) filtered(list []wire.Allocation) []wire.Allocation {
	return slices.DeleteFunc(list, func(a wire.Allocation) bool {
		return !l.HasPod(a.Namespace, a.Pod) || !l.HasState(assignmentState(a))
	})
}

func (l *podListing) assignments(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	list, err := l.read(ctx, c)
	if err != nil {
		return err
	}
	list.Assignments, err = kit.Named(list.Assignments, args, "pod", podNames)
	if err != nil {
		return err
	}
	list.Assignments, err = l.withWantedHealth(ctx, c, l.filtered(list.Assignments))
	if err != nil {
		return err
	}
	return l.Print(cmd.OutOrStdout(), list, func(g *kit.Grid) {
		assignmentsTable(g, list, l.health != "")
		if len(args) > 0 {
			podNotes(g, list.Assignments)
		}
	})
}

func podNames(a wire.Allocation) []string { return []string{a.Pod, format.PodName(a.Namespace, a.Pod)} }

var assignmentStates = []string{string(wire.KeyStateHeld), string(wire.KeyStateShared), string(wire.KeyStateResting)}

// assignmentState returns the state of a pod's keys, under the name that the command "keys list"
// shows for it.
func assignmentState(a wire.Allocation) string {
	if a.Shared {
		return string(wire.KeyStateShared)
	}
	return string(a.State)
}

// assignmentsTable prints one row for each key and pod. The column SIGNER appears only if a pod
// uses the remote signer. withKeyless adds a row for each pod without keys, such as a dead pod of a
// shared pool.
func assignmentsTable(g *kit.Grid, list wire.Assignments, withKeyless bool) {
	g.HeaderWithPool("NAMESPACE", "POD", "UID", "STATE", "FENCE", "PUBLIC KEY", "SIGNER")
	g.OmitIfAll("SIGNER", "keystore")
	g.NameCells = 2
	keys := map[string]bool{}
	for _, a := range list.Assignments {
		signer := "keystore"
		if a.RemoteSigner {
			signer = "remote"
		}
		row := func(key string) {
			g.Row(a.Namespace, a.Pod, a.PodUID, assignmentState(a), kit.BlankIfZero(a.Fence), key,
				signer, kit.PoolName(a.Pool))
		}
		for _, key := range a.Keys {
			row(key)
			keys[key] = true
		}
		if withKeyless && len(a.Keys) == 0 {
			row("")
		}
	}
	g.Note("%s of %s, at index %d, %d ms old",
		format.Plural(len(keys), "key"), format.Plural(len(list.Assignments), "pod"), list.AppliedIndex, list.AgeMs)
}

// podNotes adds notes with the details of each pod for which the table has no column.
func podNotes(g *kit.Grid, pods []wire.Allocation) {
	for _, a := range pods {
		note := func(label, text string) {
			if text != "" {
				g.Note("%s/%s: %s %s", a.Namespace, a.Pod, label, text)
			}
		}
		if !a.Since.IsZero() {
			note("last changed at", kit.TimeText(a.Since))
		}
		note("on Kubernetes node", a.Node)
		note("fee recipient", a.FeeRecipient)
		note("still holds its keys:", a.Holder.Detail)
		note("keys are quarantined until", a.RestsUntil)
	}
}
