package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

func SealCommand(a *kit.App) *cobra.Command {
	status := &listing{}
	verify := &listing{}
	statusCommand := status.Command(a, "status",
		"Show key-encryption keys and data key versions", kit.NoArguments, status.seal)
	verifyCommand := verify.Command(a, "verify",
		"Test the key-encryption keys of every node", kit.NoArguments, verify.verifySeal)
	verifyCommand.Long = `Test whether every node could use its key-encryption keys (--seal) after a restart. The exit
code is 1 if a node has no usable key, or is unreachable. Run this before you remove a key
or restart nodes.`
	list := &listing{}
	listCommand := list.List(a, "list", "List key-encryption keys", kit.NoArguments, list.sealKeys)
	return kit.Group("seal", "Manage key-encryption keys",
		statusCommand, listCommand, verifyCommand, sealRotateCommand(a), sealAddCommand(a), sealRemoveCommand(a))
}

// newestSealStatus returns the seal status with the highest revision among the nodes that answered.
func newestSealStatus(nodes []client.NodeSeal) wire.Seal {
	var best wire.Seal
	for _, n := range nodes {
		if n.Err == nil && (best.Node == "" || n.Seal.Revision > best.Revision) {
			best = n.Seal
		}
	}
	return best
}

// SealState is the JSON output of seal status.
type SealState struct {
	wire.Seal

	Nodes []sealNode `json:"nodes"`
}

type sealNode struct {
	Node string `json:"node"`
	// State is NodeUnsealed or NodeSealed, or NodeUnknown if the node is unreachable.
	State  string              `json:"state"`
	Reason string              `json:"reason,omitempty"`
	Keys   []wire.SealVerified `json:"keys,omitempty"`
}

// These are the states of a node in the output of the seal commands.
const (
	NodeUnsealed = "unsealed"
	NodeSealed   = "sealed"
	NodeUnknown  = "unknown"
)

func sealNodeOf(n client.NodeSeal, unsealed bool, reason string) sealNode {
	one := sealNode{Node: n.Node, State: NodeSealed, Reason: reason, Keys: n.Verified}
	switch {
	case n.Err != nil:
		one.Reason = n.Err.Error()
		one.State = NodeUnknown
	case unsealed:
		one.State = NodeUnsealed
	}
	return one
}

// requireAnyAnswer returns nil if at least one node answered, and otherwise the errors of all
// nodes.
func requireAnyAnswer(nodes []client.NodeSeal) error {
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
		err = requireAnyAnswer(nodes)
	}
	if err != nil {
		return err
	}
	state := SealState{Seal: newestSealStatus(nodes)}
	for _, n := range nodes {
		state.Nodes = append(state.Nodes, sealNodeOf(n, !n.Seal.Sealed, n.Seal.Reason))
	}
	return l.Print(cmd.OutOrStdout(), state, func(g *kit.Grid) {
		sealTable(g, state)
	})
}

func (l *listing) sealKeys(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	nodes, err := c.Seal(ctx)
	if err := cmp.Or(err, requireAnyAnswer(nodes)); err != nil {
		return err
	}
	keys := kit.OrEmpty(newestSealStatus(nodes).Keys)
	return l.Print(cmd.OutOrStdout(), keys, func(g *kit.Grid) { sealKeysTable(g, keys) })
}

func sealKeysTable(g *kit.Grid, keys []wire.SealKey) {
	g.Header("KEY-ENCRYPTION KEY", "USABLE", "NODES", "ADDED")
	for _, k := range keys {
		usable := "yes"
		switch {
		case k.Removed:
			usable = "no: removed, delete it from the nodes' flags"
		case !k.Wraps:
			usable = "no: run keysteward seal add " + k.ID
		}
		added := ""
		if k.Wraps {
			added = dateText(k.Added)
		}
		g.Row(k.ID, usable, strings.Join(k.Nodes, ", "), added)
	}
}

func sealTable(g *kit.Grid, state SealState) {
	sealKeysTable(g, state.Keys)
	g.Note("")
	g.Header("DATA KEY VERSION", "ENCRYPTS", "USES", "")
	for _, t := range state.Terms {
		now := ""
		if t.Term == state.CurrentTerm {
			now = "current since " + state.Since.Format(time.RFC3339)
		}
		g.Row(t.Term, encryptedItemsText(t), t.Uses, now)
	}
	g.Note("")
	g.Header("NODE", "STATE", "REASON")
	for _, n := range state.Nodes {
		g.Row(n.Node, n.State, n.Reason)
	}
}

// encryptedItemsText lists what a data key encrypts. Every record that is neither the seed nor an
// imported key counts as a secret of logical clouds: a Kubernetes cluster's credentials, or a
// logical cloud's private key.
func encryptedItemsText(t wire.SealTerm) string {
	var parts []string
	others := t.Records - t.ImportedKeys
	if t.Seed {
		parts = append(parts, "the seed")
		others--
	}
	if t.ImportedKeys > 0 {
		parts = append(parts, format.Plural(t.ImportedKeys, "imported key"))
	}
	if others > 0 {
		parts = append(parts, format.Count(others, "secret of logical clouds", "secrets of logical clouds"))
	}
	if len(parts) == 0 {
		return "nothing"
	}
	return strings.Join(parts, ", ")
}

func (l *listing) verifySeal(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
	nodes, err := c.VerifySeal(ctx)
	if err == nil {
		err = requireAnyAnswer(nodes)
	}
	if err != nil {
		return err
	}
	var list []sealNode
	var failed []string
	for _, n := range nodes {
		one := sealNodeOf(n, slices.ContainsFunc(n.Verified, func(k wire.SealVerified) bool { return k.Ok }), "")
		if one.State != NodeUnsealed {
			failed = append(failed, n.Node)
		}
		list = append(list, one)
	}
	err = l.Print(cmd.OutOrStdout(), list, func(g *kit.Grid) {
		g.Header("NODE", "KEY-ENCRYPTION KEY", "USABLE", "REASON")
		for _, n := range list {
			if n.State == NodeUnknown {
				g.Row(n.Node, "", NodeUnknown, n.Reason)
			}
			for _, k := range n.Keys {
				g.Row(n.Node, k.ID, map[bool]string{true: "yes", false: "no"}[k.Ok], k.Detail)
			}
		}
	})
	if err == nil && len(failed) > 0 {
		err = fmt.Errorf("no usable key-encryption key found on %s", strings.Join(failed, ", "))
	}
	return err
}

type sealFlags struct {
	kit.Connection

	force bool
}

func sealRotateCommand(a *kit.App) *cobra.Command {
	f := &sealFlags{}
	cmd := &cobra.Command{
		Use:   "rotate",
		Short: "Rotate the data key",
		Long: `Rotate the data key: a new version encrypts all new secrets. Existing secrets are
re-encrypted in the background; keysteward seal status shows the progress. The cluster
rotates the key automatically every 90 days.

` + kit.ExitHelp,
		Args: kit.NoArguments,
		RunE: f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
			if err := c.RotateSeal(ctx); err != nil {
				return err
			}
			f.Done(cmd, kit.Fields{"rotated": true}, "data key rotated")
			return nil
		}),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	return cmd
}

func sealAddCommand(a *kit.App) *cobra.Command {
	f := &sealFlags{}
	cmd := &cobra.Command{
		Use:   "add ID",
		Short: "Add a key-encryption key",
		Long: `Add a key-encryption key to the cluster. A node must already have the key in its --seal;
keysteward seal status then shows the key as not usable.

The holder of an added key can decrypt every secret. For a TPM, first compare the ID with
the output of
  keysteward server seal-id --seal tpm:DEVICE
on the machine that has the TPM.

` + kit.ExitHelp,
		Example: `  keysteward seal add "$(keysteward server seal-id --seal file:/etc/keysteward/new-kek)"`,
		Args:    kit.OneArgument("ID of a key-encryption key"),
		RunE: f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			if err := c.AddSealKey(ctx, args[0], f.force); err != nil {
				return err
			}
			f.Done(cmd, kit.Fields{"added": args[0]}, "%s added", args[0])
			return nil
		}),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().BoolVar(&f.force, "force", false, "add the key even if it was removed before")
	return cmd
}

func sealRemoveCommand(a *kit.App) *cobra.Command {
	f := &sealFlags{}
	cmd := &cobra.Command{
		Use:   "remove ID",
		Short: "Remove a key-encryption key",
		Long: `Remove a key-encryption key. The root key and the data key are replaced, and all
secrets are re-encrypted. The removed key cannot decrypt anything that is
encrypted from then on, not even together with an old backup.

Use this command to replace a key, or when a key may have leaked or its machine
is retired.

WARNING: backups that were made before another key was added cannot be restored
without the removed key. The removed key also still decrypts older data, which
contains the seed: old backups and, for days, the nodes' logs, snapshots and
freed disk blocks. If another party may have the key and any of this data, all
secrets are compromised: exit the validators.

Steps:
 1. Give every node another key in --seal, add it with keysteward seal add, and
    check it with keysteward seal verify. The last key cannot be removed. With
    --force, a node that has no other usable key becomes sealed.
 2. Run this command. It lists the scheduled backups that need the removed key.
 3. Take a new backup, and keep the removed key until the older backups are
    deleted.
 4. Remove the key from the nodes' --seal, and wipe old disks.

` + kit.ExitHelp,
		Example: `  keysteward seal remove "$(keysteward server seal-id --seal file:/etc/keysteward/old-kek)"`,
		Args:    kit.OneArgument("ID of a key-encryption key"),
		RunE: f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			err := c.RemoveSealKey(ctx, args[0], f.force)
			if err != nil {
				return err
			}
			f.Done(cmd, kit.Fields{"removed": args[0]},
				"%s removed; secrets are being re-encrypted (keysteward seal status). "+
					"The key still decrypts existing backups and old data on disks", args[0])
			if f.Quiet {
				return nil
			}
			return new(kit.Output).Print(cmd.OutOrStdout(), nil, func(g *kit.Grid) {
				removedKeyNotes(ctx, g, c, args[0])
			})
		}),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().BoolVar(&f.force, "force", false, "remove the key even if that leaves nodes sealed")
	return cmd
}

// backupListTimeout limits the listing of backups, so that an unresponsive backup destination
// cannot block "seal remove".
const backupListTimeout = 30 * time.Second

// removedKeyNotes prints which backups can only be restored with the key-encryption key that was
// removed.
func removedKeyNotes(ctx context.Context, g *kit.Grid, c *client.Client, removed string) {
	ctx, cancel := context.WithTimeout(ctx, backupListTimeout)
	defer cancel()
	if err := scheduledBackupNotes(ctx, g, c, removed); err != nil {
		g.Note("cannot check the scheduled backups: %v; check them with keysteward backup list", err)
	}
	g.Note("Keep %s as long as you keep a backup that needs it. To check other backups, including "+
		"those in the folders of other nodes, run keysteward backup show FILE. Take a new backup now", removed)
}

func scheduledBackupNotes(ctx context.Context, g *kit.Grid, c *client.Client, removed string) error {
	b, err := c.BackupsWithFiles(ctx)
	if err != nil || !b.Scheduled {
		return err
	}
	if b.Files == nil {
		return errors.New(b.FilesError)
	}
	nodes, err := c.Seal(ctx)
	if err == nil {
		err = requireAnyAnswer(nodes)
	}
	if err != nil {
		return err
	}
	keys := newestSealStatus(nodes).Keys
	remains := func(id string) bool {
		return id != removed && slices.ContainsFunc(keys, func(k wire.SealKey) bool { return k.ID == id && k.Wraps })
	}
	var names []string
	for _, f := range *b.Files {
		switch {
		case len(f.Keys) == 0:
			names = append(names, fmt.Sprintf("%s (%s)", f.Name, neededKEKsText(f)))
		case slices.Contains(f.Keys, removed) && !slices.ContainsFunc(f.Keys, remains):
			names = append(names, f.Name)
		}
	}
	g.Note("backups in %s that still need %s: %d of %d", b.To, removed, len(names), len(*b.Files))
	for _, name := range names {
		g.Note("  %s", name)
	}
	return nil
}
