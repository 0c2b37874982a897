package admin

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

type memberFlags struct {
	kit.Connection

	force, noWait bool
}

// joinTimeout is long enough to send the whole cluster state to the new member.
const joinTimeout = 10 * time.Minute

func joinCommand(a *kit.App) *cobra.Command {
	f := &memberFlags{}
	cmd := &cobra.Command{
		Use:   "join HOST:PORT",
		Short: "Add a node and wait until it votes",
		Long: `Add a node and wait until it votes. HOST:PORT is the node's --advertise-raft. The
node must be running, with an empty data folder, --peers of this cluster and --invited.

A node joins automatically if its name continues the series of the initial members (ks-3
after ks-2), or if it is a member that lost its disk.

The command prints the updated --peers on standard error. If the node is sealed, it also
names the key to add with keysteward seal add.

` + kit.ExitHelp,
		Example: "  keysteward cluster join node-4:8300",
		Args:    kit.OneArgument("address HOST:PORT"),
		RunE: f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			if host, port, err := net.SplitHostPort(args[0]); err != nil || host == "" || port == "" {
				return kit.Usagef("%q: expected HOST:PORT", args[0])
			}
			m, err := c.AddMember(ctx, args[0])
			if err != nil {
				return err
			}
			if f.noWait || m.Voter {
				f.Done(cmd, kit.Fields{"id": m.ID, "voter": m.Voter},
					"%s is a member and votes %s",
					m.ID, map[bool]string{true: "already", false: "once it has caught up"}[m.Voter])
			} else if err := f.awaitVote(ctx, cmd, a, c, m.ID); err != nil {
				return err
			}
			f.adviseAfterJoin(ctx, cmd, c, m.ID)
			return nil
		}),
	}
	f.AddTo(cmd, joinTimeout)
	cmd.Flags().BoolVar(&f.noWait, "no-wait", false, "do not wait until the node votes")
	return cmd
}

const votePoll = 500 * time.Millisecond

func (f *memberFlags) awaitVote(
	ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client, id string,
) error {
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	line := kit.NewWaiting(cmd.ErrOrStderr(), a.Terminal(cmd.ErrOrStderr()), f.Quiet)
	defer line.End()
	tick := time.NewTicker(votePoll)
	defer tick.Stop()
	for {
		cluster, err := c.ClusterOfLeader(ctx)
		if err != nil {
			return fmt.Errorf("%s is a member and does not vote yet: %w", id, err)
		}
		why := "no longer a member"
		for _, n := range cluster.Nodes {
			if n.ID != id {
				continue
			}
			if n.Voter {
				line.End()
				f.Done(cmd, kit.Fields{"id": id, "voter": true},
					"%s is a member and votes; the cluster tolerates the loss of %s",
					id, format.Plural(cluster.FailureTolerance, "voter"))
				return nil
			}
			why = cmp.Or(n.Waiting, "catching up")
		}
		line.Show(id + " does not vote yet: " + why)
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s is a member and does not vote yet (%s): %w", id, why, ctx.Err())
		case <-tick.C:
		}
	}
}

func removeMemberCommand(a *kit.App) *cobra.Command {
	f := &memberFlags{}
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a member",
		Long: `Remove a member, by ID or name.

Use this command when a machine is lost or no longer needed. In Kubernetes, scale the
StatefulSet instead.

WARNING: the node cannot join again with its data, and the cluster may tolerate fewer
failures afterwards. The removed machine still has the cluster's encrypted secrets, and a
key-encryption key for them.

Steps:
 1. Check with keysteward cluster status that the other members are ready.
 2. Run this command. Stop the node's process before or after.
 3. Disable the node's service, and only then delete its data folder: with an empty folder,
    the node can join again.
 4. Follow the advice that the command prints on standard error: remove the key of an unused
    TPM, and update the proxies' --signer and the members' --peers.

The cluster rejects a removal that would lose the quorum, even with --force. For other
refusals, see "A node is down" in the runbook.

` + kit.ExitHelp,
		Args: kit.OneArgument("node"),
		RunE: f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			cluster, err := c.ClusterOfLeader(ctx)
			if err != nil {
				return err
			}
			id, err := memberID(cluster, args[0])
			if err != nil {
				return err
			}
			if err := c.RemoveMember(ctx, id, f.force); err != nil {
				return err
			}
			f.Done(cmd, kit.Fields{"removed": id},
				"%s removed. Delete its data folder before a node with this name starts again", id)
			f.adviseAfterRemoval(ctx, cmd, c, cluster, id)
			return nil
		}),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().BoolVar(&f.force, "force", false, "remove the member even if the cluster then tolerates fewer failures")
	return cmd
}

func promoteCommand(a *kit.App) *cobra.Command {
	f := &memberFlags{}
	cmd := &cobra.Command{
		Use:   "promote NODE",
		Short: "Promote a non-voting member",
		Long: `Promote a non-voting member, by ID or name, that has caught up. The cluster does this
automatically a moment later; this command reports what the member waits for.

` + kit.ExitHelp,
		Args: kit.OneArgument("node"),
		RunE: f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			id, err := findMember(ctx, c, args[0])
			if err == nil {
				err = c.PromoteMember(ctx, id)
			}
			if err != nil {
				return err
			}
			f.Done(cmd, kit.Fields{"id": id, "voter": true}, "%s votes", id)
			return nil
		}),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	return cmd
}

func transferCommand(a *kit.App) *cobra.Command {
	f := &memberFlags{}
	cmd := &cobra.Command{
		Use:   "transfer [NODE]",
		Short: "Transfer leadership",
		Long: `Transfer leadership to a member, by ID or name, or to any member that can lead.

` + kit.ExitHelp,
		Args: kit.OptionalArgument("node"),
		RunE: f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) (err error) {
			to := ""
			if len(args) > 0 {
				to, err = findMember(ctx, c, args[0])
				if err != nil {
					return err
				}
			}
			leader, err := c.Transfer(ctx, to)
			if err != nil {
				return err
			}
			if leader == "" {
				f.Done(cmd, kit.Fields{"leader": ""},
					"the leader stepped down, and there is no new leader yet: see keysteward cluster status")
				return nil
			}
			f.Done(cmd, kit.Fields{"leader": leader}, "%s is the leader", leader)
			return nil
		}),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	return cmd
}

// findMember returns the ID of the member with this ID or name. If no member matches, it returns
// name unchanged, and leaves it to the cluster to report the error.
func findMember(ctx context.Context, c *client.Client, name string) (string, error) {
	cluster, err := c.ClusterOfLeader(ctx)
	if err != nil {
		return "", err
	}
	return memberID(cluster, name)
}

func memberID(cluster wire.Cluster, name string) (string, error) {
	var found []string
	for _, n := range cluster.Nodes {
		if n.ID == name {
			return name, nil
		}
		if slices.Contains(memberNames(n), name) {
			found = append(found, n.ID)
		}
	}
	switch len(found) {
	case 0:
		return name, nil
	case 1:
		return found[0], nil
	}
	return "", kit.Usagef("%s is the name of %s: give an ID", name, strings.Join(found, " and "))
}

// memberNames returns a member's ID and its name, which is the ID up to the last hyphen.
func memberNames(n wire.Node) []string {
	if i := strings.LastIndexByte(n.ID, '-'); i > 0 {
		return []string{n.ID, n.ID[:i]}
	}
	return []string{n.ID}
}
