package admin

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/sleep"
)

// After a change of members, lists outside the cluster can be outdated. The advice about them comes
// after the change, and never fails the command. It goes to standard error, because scripts read
// the command's last line.

// adviceTimeout limits each lookup for the advice.
const adviceTimeout = 3 * time.Second

const tpmKind = "tpm"

func advise(cmd *cobra.Command, format string, args ...any) {
	fmt.Fprintln(cmd.ErrOrStderr(), kit.OneLine(fmt.Sprintf(format, args...)))
}

// adviseAfterJoin prints what is left to do after the member id was added.
func (f *memberFlags) adviseAfterJoin(ctx context.Context, cmd *cobra.Command, c *client.Client, id string) {
	if f.Quiet {
		return
	}
	cluster, member, err := f.lookUpMember(ctx, c, id)
	if member.ID == "" {
		advise(cmd, "Cannot list the members (%v). Set --peers on all members to the addresses in keysteward "+
			"cluster status, and check that no member is sealed.", err)
		return
	}
	if member.API != "" {
		adviseOnSeal(ctx, cmd, c, member)
	}
	adviseOnPeers(cmd, cluster)
}

// lookUpMember returns the cluster and one of its members. Unless --no-wait is given, it waits
// briefly until the member has announced itself, and with that its key-encryption keys. After an
// error, it still returns the last answer that had the member.
func (f *memberFlags) lookUpMember(
	ctx context.Context, c *client.Client, id string,
) (cluster wire.Cluster, member wire.Node, err error) {
	ctx, cancel := context.WithTimeout(ctx, adviceTimeout)
	defer cancel()
	for {
		latest, err := c.ClusterOfLeader(ctx)
		if err != nil {
			return cluster, member, err
		}
		if i := slices.IndexFunc(latest.Nodes, func(n wire.Node) bool { return n.ID == id }); i >= 0 {
			cluster = latest
			member = latest.Nodes[i]
		}
		if member.API != "" || (f.noWait && member.ID != "") {
			return cluster, member, nil
		}
		if err := sleep.For(ctx, votePoll); err != nil {
			return cluster, member, err
		}
	}
}

// adviseOnSeal names the command that unseals a new member. It decides by the member's keys,
// because a member with a usable key is also sealed for a moment.
func adviseOnSeal(ctx context.Context, cmd *cobra.Command, c *client.Client, member wire.Node) {
	keys, err := sealKeysForAdvice(ctx, c)
	wraps := func(k wire.SealKey) bool { return k.Wraps }
	if err == nil && !slices.ContainsFunc(keys, wraps) {
		return // The cluster has no keyring yet.
	}
	own := slices.DeleteFunc(keys, func(k wire.SealKey) bool { return !slices.Contains(k.Nodes, member.ID) })
	addable := slices.IndexFunc(own, func(k wire.SealKey) bool { return !k.Removed })
	switch {
	case slices.ContainsFunc(own, wraps):
	case addable >= 0 && own[addable].Kind == tpmKind:
		advise(cmd, "%s is sealed until its key-encryption key is added. Compare the ID with the output of "+
			"keysteward server seal-id on its machine, then run: keysteward seal add %s", member.ID, own[addable].ID)
	case addable >= 0:
		// The leader can add any other kind of key only if it has that key itself.
		advise(cmd, "%s is sealed, because the cluster does not use its key-encryption key. Restart it with the same "+
			"--seal as the other members. Or give its key to all members, then run: keysteward seal add %s",
			member.ID, own[addable].ID)
	case member.Sealed:
		advise(cmd, "%s is sealed. Run keysteward seal status to see why, and whether it needs keysteward seal add.",
			member.ID)
	}
}

// adviseAfterRemoval prints what is left to do after the member id was removed from the cluster.
func (f *memberFlags) adviseAfterRemoval(
	ctx context.Context, cmd *cobra.Command, c *client.Client, cluster wire.Cluster, id string,
) {
	if f.Quiet {
		return
	}
	adviseOnUnusedTPMs(ctx, cmd, c, id)
	cluster.Nodes = slices.DeleteFunc(cluster.Nodes, func(n wire.Node) bool { return n.ID == id })
	if !cluster.StatefulSet {
		advise(cmd, "To retire the machine of %s, disable its service before you delete its data folder: with an "+
			"empty folder, the node can join the cluster again.", id)
		names := kit.Each(cluster.Nodes, nameOfMember)
		slices.Sort(names)
		advise(cmd, "If pods use the remote signer, set --signer of every signer-proxy to the remaining members: "+
			"%s. A proxy does not discover them automatically.",
			strings.Join(names, ", "))
	}
	adviseOnPeers(cmd, cluster)
}

// adviseOnUnusedTPMs names the TPMs that can decrypt the secrets, but belong to no member. Other
// kinds of keys do not leave with a machine.
func adviseOnUnusedTPMs(ctx context.Context, cmd *cobra.Command, c *client.Client, removed string) {
	keys, err := sealKeysForAdvice(ctx, c)
	if err != nil {
		advise(cmd, "If %s had a TPM, check its key with keysteward seal list. This command could not %v.",
			removed, err)
	}
	for _, k := range keys {
		// The node that has answered may not have applied the removal yet.
		isUsed := slices.ContainsFunc(k.Nodes, func(id string) bool { return id != removed })
		if k.Kind == tpmKind && k.Wraps && !isUsed {
			advise(cmd, "No member uses the key-encryption key %s, but its TPM can still decrypt the secrets. "+
				"Unless you keep it for backups, run: keysteward seal remove %[1]s", k.ID)
		}
	}
}

func sealKeysForAdvice(ctx context.Context, c *client.Client) ([]wire.SealKey, error) {
	ctx, cancel := context.WithTimeout(ctx, adviceTimeout)
	defer cancel()
	return c.SealKeys(ctx)
}

func adviseOnPeers(cmd *cobra.Command, cluster wire.Cluster) {
	peers := kit.Each(cluster.Nodes, func(n wire.Node) string { return nameOfMember(n) + "=" + n.Raft })
	slices.Sort(peers)
	lead := "At their next start, give all members"
	if cluster.StatefulSet {
		lead = "The StatefulSet's pods keep their flags. Any other node needs"
	}
	advise(cmd, "%s: --peers %s", lead, strings.Join(peers, ","))
}

func nameOfMember(n wire.Node) string {
	names := memberNames(n)
	return names[len(names)-1]
}
