package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

func (a *app) sealCommand() *cobra.Command {
	status, verify := &listing{}, &listing{}
	statusCommand := status.command(a, "status", "Show key-encryption keys and data key versions", noArguments, status.seal)
	verifyCommand := verify.command(a, "verify", "Test the key-encryption keys of every node", noArguments, verify.verifySeal)
	verifyCommand.Long = `Test the key-encryption keys (--seal) of every node, as after a restart. Exit code 1 if a
node has no usable key, or is unreachable. Run this before you remove a key or restart
nodes.`
	return group("seal", "Manage key-encryption keys",
		statusCommand, verifyCommand, a.sealRotateCommand(), a.sealAddCommand(), a.sealRemoveCommand())
}

// newest returns the answer with the highest revision.
func newest(nodes []client.NodeSeal) wire.Seal {
	var best wire.Seal
	for _, n := range nodes {
		if n.Err == nil && (best.Node == "" || n.Seal.Revision > best.Revision) {
			best = n.Seal
		}
	}
	return best
}

// sealState is the JSON output of seal status.
type sealState struct {
	wire.Seal

	Nodes []sealNode `json:"nodes"`
}

type sealNode struct {
	Node string `json:"node"`
	// State is unknown if the node is unreachable.
	State  string              `json:"state"`
	Reason string              `json:"reason,omitempty"`
	Keys   []wire.SealVerified `json:"keys,omitempty"`
}

// States of a node.
const (
	nodeUnsealed = "unsealed"
	nodeSealed   = "sealed"
	nodeUnknown  = "unknown"
)

func sealNodeOf(n client.NodeSeal, unsealed bool, reason string) sealNode {
	one := sealNode{Node: n.Node, State: nodeSealed, Reason: reason, Keys: n.Verified}
	switch {
	case n.Err != nil:
		one.State, one.Reason = nodeUnknown, n.Err.Error()
	case unsealed:
		one.State = nodeUnsealed
	}
	return one
}

// answered returns all errors if no node answered.
func answered(nodes []client.NodeSeal) error {
	var failures []error
	for _, n := range nodes {
		if n.Err == nil {
			return nil
		}
		failures = append(failures, fmt.Errorf("%s: %w", n.Node, n.Err))
	}
	return errors.Join(failures...)
}

func (l *listing) seal(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	nodes, err := c.Seal(ctx)
	if err == nil {
		err = answered(nodes)
	}
	if err != nil {
		return err
	}
	state := sealState{Seal: newest(nodes)}
	for _, n := range nodes {
		state.Nodes = append(state.Nodes, sealNodeOf(n, !n.Seal.Sealed, n.Seal.Reason))
	}
	return l.print(cmd.OutOrStdout(), state, func(g *grid) {
		sealTable(g, state)
	})
}

func sealTable(g *grid, state sealState) {
	g.header("KEY-ENCRYPTION KEY", "USABLE", "NODES")
	for _, k := range state.Keys {
		opens := "yes"
		switch {
		case k.Removed:
			opens = "no: removed, delete it from the nodes' flags"
		case !k.Wraps:
			opens = "no: run keysteward seal add " + k.ID
		}
		g.row(k.ID, opens, strings.Join(k.Nodes, ", "))
	}
	g.note("")
	g.header("DATA KEY VERSION", "ENCRYPTS", "USES", "")
	for _, t := range state.Terms {
		now := ""
		if t.Term == state.CurrentTerm {
			now = "current since " + state.Since.Format(time.RFC3339)
		}
		what := plural(int(t.ImportedKeys), "imported key")
		if t.Seed {
			what = "the seed, " + what
		}
		g.row(t.Term, what, t.Uses, now)
	}
	g.note("")
	g.header("NODE", "STATE", "REASON")
	for _, n := range state.Nodes {
		g.row(n.Node, n.State, n.Reason)
	}
}

func (l *listing) verifySeal(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	nodes, err := c.VerifySeal(ctx)
	if err == nil {
		err = answered(nodes)
	}
	if err != nil {
		return err
	}
	var list []sealNode
	var failed []string
	for _, n := range nodes {
		one := sealNodeOf(n, slices.ContainsFunc(n.Verified, func(k wire.SealVerified) bool { return k.Ok }), "")
		if one.State != nodeUnsealed {
			failed = append(failed, n.Node)
		}
		list = append(list, one)
	}
	err = l.print(cmd.OutOrStdout(), list, func(g *grid) {
		g.header("NODE", "KEY-ENCRYPTION KEY", "USABLE", "REASON")
		for _, n := range list {
			if n.State == nodeUnknown {
				g.row(n.Node, "", nodeUnknown, n.Reason)
			}
			for _, k := range n.Keys {
				g.row(n.Node, k.ID, map[bool]string{true: "yes", false: "no"}[k.Ok], k.Detail)
			}
		}
	})
	if err == nil && len(failed) > 0 {
		err = fmt.Errorf("no usable key-encryption key found on %s", strings.Join(failed, ", "))
	}
	return err
}

type sealFlags struct {
	connection

	force bool
}

func (f *sealFlags) done(cmd *cobra.Command, format string, args ...any) {
	if !f.quiet {
		fmt.Fprintln(cmd.OutOrStdout(), oneLine(fmt.Sprintf(format, args...)))
	}
}

func (a *app) sealRotateCommand() *cobra.Command {
	f := &sealFlags{}
	cmd := &cobra.Command{
		Use:   "rotate",
		Short: "Rotate the data key",
		Long: `Rotate the data key: a new version encrypts all new secrets. Existing secrets are
re-encrypted in the background; keysteward seal status shows the progress. The cluster
rotates the key automatically every 90 days.

` + exitHelp,
		Args: noArguments,
		RunE: f.with(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
			if err := c.RotateSeal(ctx); err != nil {
				return err
			}
			f.done(cmd, "data key rotated")
			return nil
		}),
	}
	f.addTo(cmd, defaultTimeout)
	return cmd
}

func (a *app) sealAddCommand() *cobra.Command {
	f := &sealFlags{}
	cmd := &cobra.Command{
		Use:   "add ID",
		Short: "Add a key-encryption key",
		Long: `Add a key-encryption key that a node was given with --seal, and that keysteward seal status
shows as not usable.

The holder of an added key can decrypt every secret. For a TPM, first compare the ID with
the output of
  keysteward server seal-id --seal tpm:DEVICE
on the machine that has the TPM.

` + exitHelp,
		Args: oneArgument("ID of a key-encryption key"),
		RunE: f.with(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			if err := c.AddSealKey(ctx, args[0], f.force); err != nil {
				return err
			}
			f.done(cmd, "%s added", args[0])
			return nil
		}),
	}
	f.addTo(cmd, defaultTimeout)
	cmd.Flags().BoolVar(&f.force, "force", false, "add the key even if it was removed before")
	return cmd
}

func (a *app) sealRemoveCommand() *cobra.Command {
	f := &sealFlags{}
	cmd := &cobra.Command{
		Use:   "remove ID",
		Short: "Remove a key-encryption key",
		Long: `Remove a key-encryption key. The root key and the data key are replaced, and all secrets
are re-encrypted. The removed key cannot decrypt anything encrypted from then on, not even
together with an old backup.

The removed key still decrypts older data: old backups and, for days, the log, snapshots
and freed disk blocks of the nodes. They contain the seed. If another party may have the
key and any of these, all secrets are compromised: exit the validators. Wipe old disks.

Backups from before another key was added cannot be restored without the removed one. The
command lists the scheduled ones: keep the key until they are deleted.

The last key cannot be removed. If a node has no other usable key, removal needs --force,
and that node is sealed from then on.

` + exitHelp,
		Args: oneArgument("ID of a key-encryption key"),
		RunE: f.with(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			err := c.RemoveSealKey(ctx, args[0], f.force)
			if err != nil {
				return err
			}
			f.done(cmd, "%s removed; secrets are being re-encrypted (keysteward seal status). The key still decrypts existing backups and old data on disks", args[0])
			if f.quiet {
				return nil
			}
			return new(output).print(cmd.OutOrStdout(), nil, func(g *grid) { removedKeyNotes(ctx, g, c, args[0]) })
		}),
	}
	f.addTo(cmd, defaultTimeout)
	cmd.Flags().BoolVar(&f.force, "force", false, "remove the key even if nodes stay sealed without it")
	return cmd
}
