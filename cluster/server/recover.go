package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/user"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/format"
)

const recoverHelp = `Recover a cluster from the data folder of one stopped node, which becomes its only member.

Use this command only in these cases:

  - So many disks are permanently lost that the remaining nodes are not a majority. If a
    majority of the disks still exists, start those nodes instead: then no data is lost.
  - You must start from volume snapshots or other copies of data folders. This is the only
    safe way: a copy that is started directly does not know what was signed after it was
    made, and validators are slashed.
  - A node has stopped because its data folder exists twice. Stop both nodes, and recover
    only one of the folders, marked or not: see docs/runbook.md#a-node-is-a-copy.

WARNING: every change after the node's last log entry is lost, even if it was acknowledged.
This includes key assignments, signed deposits and token revocations. The effect is the
same as restoring a backup from the time of that entry.

Steps:

 1. Stop ALL nodes and prevent them from starting: with their old data, the others could
    form a second cluster. On Kubernetes, scaling down can delete the remaining volumes:
    follow docs/runbook.md#quorum-loss-on-kubernetes.
 2. On each node that still has its disk, run:
      keysteward cluster recover --data-dir FOLDER --inspect
    Choose the node whose last entry has the highest term, and among those the highest
    index. If a backup of the same history has a higher index, restore the backup instead.
 3. On the chosen node, run this as the owner of the data folder. Other users, including
    root, are rejected.
      keysteward cluster recover --data-dir FOLDER --yes
    It first copies the data to a subfolder (before-recovery-…).
 4. Delete the data folders of ALL other nodes.
 5. Start the chosen node, then the others, which join with new IDs.
 6. Run "keysteward restore status" and follow its steps. Until you confirm the restore,
    all keys are quarantined. A wrong confirmation gets validators slashed.
 7. When everything works, remove the subfolder before-recovery-….

Exit codes: 0 recovered or inspected; 1 failed, or unchanged without --yes; 2 invalid flag.`

// recoverOptions are the flags of `keysteward cluster recover`.
type recoverOptions struct {
	dataDir, advertise string
	inspect, yes       bool
}

// newRecoverCommand returns "cluster recover". The command is not in the client package, because it
// works on a node's data folder.
func newRecoverCommand() *cobra.Command {
	var o recoverOptions
	cmd := &cobra.Command{
		Use:     "recover --data-dir FOLDER",
		Short:   "Recover a cluster that has permanently lost its quorum",
		Long:    recoverHelp,
		Example: "  keysteward cluster recover --data-dir /var/lib/keysteward --inspect",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.dataDir == "" {
				return cli.UsageError(errors.New(
					"--data-dir is required (or the environment variable KEYSTEWARD_DATA_DIR)"))
			}
			log := slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), &slog.HandlerOptions{Level: slog.LevelWarn}))
			if o.inspect || !o.yes {
				return o.show(cmd, log)
			}
			return o.run(cmd, log)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.dataDir, "data-dir", "", "data folder of the stopped node (required)")
	f.StringVar(&o.advertise, "advertise-raft", "",
		"new HOST:PORT at which other members reach this node (default: unchanged)")
	f.BoolVar(&o.inspect, "inspect", false, "show the contents of the data folder without changing it")
	f.BoolVar(&o.yes, "yes", false,
		"recover, and confirm that all other nodes are stopped and will never start with their old data again")
	_ = cmd.MarkFlagDirname("data-dir")
	return cmd
}

// recoverResult is the JSON output. It describes the data folder before a recovery.
type recoverResult struct {
	Node      string `json:"node"`
	ClusterID string `json:"clusterId"`
	LastTerm  uint64 `json:"lastTerm"`
	LastIndex uint64 `json:"lastIndex"`
	// Members maps IDs to Raft addresses.
	Members map[string]string `json:"members"`
	// OutdatedCopy is true if the folder is marked, because another process ran with its node ID.
	OutdatedCopy bool `json:"outdatedCopy,omitempty"`
	// Copy is the folder with the previous data. It is set only by a recovery.
	Copy string `json:"copy,omitempty"`
}

func newRecoverResult(i node.Inspection, copied string) recoverResult {
	members := map[string]string{}
	for _, m := range i.Members {
		members[m.ID] = m.Address
	}
	return recoverResult{
		Node:         i.NodeID,
		ClusterID:    i.ClusterID,
		LastTerm:     i.LastTerm,
		LastIndex:    i.LastIndex,
		Members:      members,
		OutdatedCopy: i.OutdatedCopy,
		Copy:         copied,
	}
}

var errNotDone = errors.New("data folder unchanged: use --yes to recover, or --inspect to only show its contents")

func (o *recoverOptions) show(cmd *cobra.Command, log *slog.Logger) error {
	found, err := node.Inspect(o.dataDir, log)
	if err != nil {
		return fmt.Errorf("inspect: %w", err)
	}
	cli.SetResult(cmd, newRecoverResult(found, ""))
	showInspection(cmd.OutOrStdout(), found)
	if found.OutdatedCopy {
		fmt.Fprint(cmd.OutOrStdout(), twoFolders)
	}
	meta := found.View.Meta()
	fmt.Fprintf(cmd.OutOrStdout(),
		"\nA recovery loses every change after the last entry, including exports and imports. If you have a backup\n"+
			"keysteward-%s-TIME-INDEX with an index above %d, restore that instead.\n",
		backup.Lineage(found.ClusterID, backup.HistoryOf(meta.GetRestore().GetId())), found.LastIndex)
	if o.inspect {
		return nil
	}
	return errNotDone
}

const twoFolders = `
Either folder can lack what the other has signed, so neither may sign again as it is. Stop both
nodes and any other members, and keep them from starting. Then run keysteward cluster recover with
--yes on only one of the folders: its low watermark covers what either has signed. Choose the one
that has your latest changes, which term and index do not show. See docs/runbook.md#a-node-is-a-copy.
`

func (o *recoverOptions) run(cmd *cobra.Command, log *slog.Logger) error {
	done, err := node.Recover(node.Recovery{
		DataDir: o.dataDir, Address: o.advertise, By: operatorName(), Logger: log, Now: time.Now(),
	})
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	cli.SetResult(cmd, newRecoverResult(done.Before, done.Copy))
	out := cmd.OutOrStdout()
	showInspection(out, done.Before)
	fmt.Fprintf(out, "\n%s is the only member of cluster %s now, at %s. It continues at term %d, index %d.\n",
		done.Before.NodeID, done.Before.ClusterID, done.Address, done.Term, done.Index)
	fmt.Fprintf(out, "The previous data is in %s.\n\n", done.Copy)
	others := false
	for _, m := range done.Before.Members {
		if m.ID == done.Before.NodeID {
			continue
		}
		if !others {
			fmt.Fprintln(out,
				"BEFORE you start this node, delete the data folders of all other nodes. With their old data, they "+
					"could form a second cluster:")
		}
		others = true
		showMemberToStop(cmd, m)
	}
	if done.Before.OutdatedCopy {
		twin, _ := node.Configuration{Members: done.Before.Members}.Find(done.Before.NodeID)
		fmt.Fprintln(out, "BEFORE you start this node, stop and disable the other node with its ID, and move that "+
			"node's data folder aside. Otherwise both would sign:")
		showMemberToStop(cmd, twin)
	}
	fmt.Fprint(out, afterRecovery)
	return nil
}

func showMemberToStop(cmd *cobra.Command, m node.Member) {
	warning := ""
	if isListening(cmd.Context(), m.Address) {
		warning = "   WARNING: a process listens there now"
	}
	fmt.Fprintf(cmd.OutOrStdout(), "  %s at %s%s\n", m.ID, m.Address, warning)
}

const afterRecovery = `
Changes that only the lost nodes had stored are lost, even if they were acknowledged, and cannot
be listed. The cluster therefore continues as after a restore: all keys are quarantined, tokens
are suspended, and no deposits or key assignments are made until you confirm. Certificates and
the tokens of --token-hashes still work. Once all nodes run, this command prints the next steps:
  keysteward restore status
`

func isListening(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	_ = c.Close()
	return true
}

// operatorName is the name for the audit record: USER@HOST.
func operatorName() string {
	name := "nobody"
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	if host, err := os.Hostname(); err == nil {
		name += "@" + host
	}
	return name
}

func showInspection(w io.Writer, i node.Inspection) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	row := func(name, format string, args ...any) { fmt.Fprintf(t, "%s\t%s\n", name, fmt.Sprintf(format, args...)) }
	row("node", "%s", i.NodeID)
	row("cluster", "%s", i.ClusterID)
	if i.OutdatedCopy {
		row("marked", "the data folder exists twice: another process ran as this node")
	}
	row("last entry", "term %d, index %d", i.LastTerm, i.LastIndex)
	if !i.LastAt.IsZero() {
		row("time of the last entry", "%s", i.LastAt.UTC().Format(time.RFC3339))
	}
	row("highest known term", "%d", i.CurrentTerm)
	row("snapshot", "term %d, index %d", i.SnapshotTerm, i.SnapshotIndex)
	meta := i.View.Meta()
	row("applied, including the whole log", "index %d", meta.GetAppliedIndex())
	row("state", "%s; audit records up to %d", describeKeyCounts(i.View), meta.GetNextAudit())
	for _, m := range i.Members {
		row("member", "%s at %s%s", m.ID, m.Address, map[bool]string{false: ", non-voting"}[m.Voter])
	}
	_ = t.Flush()
}

func describeKeyCounts(v *fsm.View) string {
	keys := uint64(0)
	byState := v.Meta().GetKeyCounts()
	for _, n := range byState {
		keys += n
	}
	count := func(s fsmpb.KeyState) uint64 {
		if int(s) < len(byState) {
			return byState[s]
		}
		return 0
	}
	return fmt.Sprintf("%s (%d held, %d quarantined, %d free)", format.Plural(keys, "key"),
		count(fsmpb.KeyState_KEY_STATE_HELD), count(fsmpb.KeyState_KEY_STATE_RESTING),
		count(fsmpb.KeyState_KEY_STATE_FREE))
}
