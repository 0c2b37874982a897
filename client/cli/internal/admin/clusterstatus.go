package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

// laggingEntries is how many log entries a member may be behind the leader before it is shown as
// lagging. Even a busy cluster commits fewer entries than this between two status reports from a
// healthy member.
const laggingEntries = 5000

// diskCheck is the name of a readiness check.
const diskCheck = "disk"

// listing has the flags of the commands that only print something. Its methods run those commands.
type listing struct{ kit.Listing }

func ClusterCommand(a *kit.App) *cobra.Command {
	l := &listing{}
	status := l.List(a, "status [NODE]", "Show members, leader and lag", kit.OptionalArgument("node"), l.clusterStatus)
	status.Aliases = []string{"list", "ls"}
	status.Long = `Show members, leader and lag. Exit code 1 if the cluster has no leader or no quorum.

STATE is "ready" for a healthy member, else one or more of:
  unreachable  it does not answer the leader
  no-answer    it does not answer this command, and no leader reports on it
  sealed       it has no usable key-encryption key
  disk-full    its free space is below --min-free-disk
  disk-hangs   its disk does not answer
  lagging      it lacks more than ` + strconv.Itoa(laggingEntries) + ` log entries
  not-ready    the reason is shown below the table

AGE is the time since the leader last heard from the member, and therefore the
age of STATE and LAG. If a follower answers this command, AGE is the time since
that follower heard from a leader. The lines below the table come from each
member directly. --output wide adds the lines that report no problem: free disk
space, and a complete deposit index.

` + kit.ExitHelp
	return kit.Group("cluster", "Manage cluster members",
		status, joinCommand(a), removeMemberCommand(a), promoteCommand(a), transferCommand(a), setNetworkCommand(a))
}

// clusterState is the JSON output of cluster status.
type clusterState struct {
	wire.Cluster

	// Readiness maps a member's ID to the result of its readiness checks. It has only the members
	// that this command could reach.
	Readiness map[string]wire.Readiness `json:"readiness,omitempty"`
}

func (l *listing) clusterStatus(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
	cluster, err := c.ClusterOfAll(ctx)
	if err != nil {
		return err
	}
	s := clusterState{cluster, c.ReadinessOfAll(ctx, cluster)}
	shown := s
	shown.Nodes, err = kit.Named(s.Nodes, args, "member", memberNames)
	if err != nil {
		return err
	}
	return cmp.Or(l.Print(cmd.OutOrStdout(), shown, func(g *kit.Grid) { s.table(g, shown.Nodes, l.Wide) }), s.check())
}

var (
	errNoLeader = errors.New("the cluster has no leader: see \"No leader\" in the runbook")
	errRemoved  = errors.New("this server was removed from the cluster: give the remaining members in --server")
)

// check returns an error if the cluster has no leader or no quorum. A member is not counted as down
// just because this command cannot reach it: the command may run behind a port-forward.
func (s clusterState) check() error {
	if s.Removed {
		return errRemoved
	}
	if s.Leader == "" {
		return errNoLeader
	}
	if voters, silent := s.voters(); silent > (voters-1)/2 {
		return fmt.Errorf("the cluster has no quorum: %d of %d voters do not answer the leader", silent, voters)
	}
	return nil
}

func (s clusterState) voters() (all, silent int) {
	for _, node := range s.Nodes {
		if node.Voter {
			all++
		}
		if node.Voter && node.Silent {
			silent++
		}
	}
	return all, silent
}

func (s clusterState) table(g *kit.Grid, rows []wire.Node, wide bool) {
	g.Header("NODE", "ROLE", "STATE", "LAG", "API", "RAFT", "AGE")
	for _, node := range rows {
		g.Row(node.ID, s.role(node), s.state(node), lagText(node), node.API, node.Raft, reportAge(node))
	}
	s.summary(g)
	for _, link := range s.BrokenLinks {
		g.Note("WARNING: %s cannot reach %s", link.From, link.To)
	}
	for _, node := range s.Nodes {
		if node.Waiting != "" {
			g.Note("%s does not vote yet: %s", node.ID, node.Waiting)
		}
		for _, check := range s.Readiness[node.ID].Checks {
			if !check.Ok || (wide && check.Name == diskCheck) {
				g.Note("%s: %s: %s", node.ID, check.Name, check.Detail)
			}
		}
	}
	if s.Restore.Open {
		restoreNotes(g, s.Restore)
		g.Note("next: keysteward restore status")
	}
	indexNotes(g, s.Cluster, wide)
	settingsNotes(g, s.Cluster)
}

func (s clusterState) summary(g *kit.Grid) {
	name := "this server has not joined a cluster"
	if s.ClusterID != "" {
		name = "cluster " + s.ClusterID
	}
	// Only the leader knows the lag of the members, and which of them are reachable.
	fromLeader := slices.ContainsFunc(s.Nodes, func(n wire.Node) bool { return n.Lag >= 0 })
	switch voters, _ := s.voters(); {
	case s.Removed:
		g.Note("%s, term %d, as last seen by a removed node", name, s.Term)
	case s.Leader == "":
		g.Note("%s, term %d", name, s.Term)
		g.Note("NO LEADER: changes are not possible")
	case s.check() != nil:
		g.Note("%s, term %d", name, s.Term)
		g.Note("NO QUORUM: changes are not possible")
	case !fromLeader:
		g.Note("%s, term %d, according to a follower: this command cannot reach the leader", name, s.Term)
	default:
		g.Note("%s, term %d; tolerates the loss of %s", name, s.Term, format.Plural(s.FailureTolerance, "voter"))
		if s.FailureTolerance == 0 && voters > 1 {
			g.Note("WARNING: the cluster stops if one more of its %d voters is lost", voters)
		}
	}
}

func (s clusterState) role(node wire.Node) string {
	switch {
	case node.ID == s.Leader:
		return "leader"
	case node.Voter:
		return "voter"
	default:
		return string(wire.NodeRoleNonvoter)
	}
}

// state returns the STATE column of a member, from the leader's report and the member's own answer.
// The text has no spaces.
func (s clusterState) state(node wire.Node) string {
	own, answered := s.Readiness[node.ID]
	failed := map[string]string{}
	for _, check := range own.Checks {
		if !check.Ok {
			failed[check.Name] = check.Detail
		}
	}
	disk := cmp.Or(own.Disk, &wire.DiskState{})
	var states []string
	add := func(state string, is bool) {
		if is {
			states = append(states, state)
		}
	}
	add("unreachable", node.Silent)
	add("no-answer", !answered && !node.Silent && node.Lag < 0 && node.AgeMs == 0)
	add(NodeSealed, node.Sealed || failed[NodeUnsealed] != "")
	add("disk-full", node.LowDisk || disk.Low)
	add("disk-hangs", disk.Hangs)
	add("lagging", node.Lag > laggingEntries)
	add("not-ready", answered && !own.Ready && len(states) == 0)
	return cmp.Or(strings.Join(states, ","), "ready")
}

func lagText(node wire.Node) string {
	if node.Lag < 0 {
		return NodeUnknown
	}
	return strconv.FormatInt(node.Lag, 10)
}

func reportAge(node wire.Node) string {
	if node.AgeMs == 0 {
		return NodeUnknown
	}
	return (time.Duration(node.AgeMs) * time.Millisecond).Round(100 * time.Millisecond).String()
}

// indexNotes prints the state of each member's deposit index, its local copy of the deposit
// contract's events. It omits an index that is up to date, unless all is set.
func indexNotes(g *kit.Grid, cluster wire.Cluster, all bool) {
	for _, node := range cluster.Nodes {
		e := node.DepositEvents
		isHealthy := e.Complete && e.Waiting.Code == ""
		if e != (wire.DepositEvents{}) && (all || !isHealthy) {
			g.Note("%s: %s", node.ID, indexText(e))
		}
	}
}

func indexText(e wire.DepositEvents) string {
	events := format.Plural(e.Events, "event")
	text := fmt.Sprintf("deposit index at block %d of %d (%d %%), %s",
		e.NextBlock, e.Head, 100*e.NextBlock/(e.Head+1), events)
	if e.Complete {
		text = fmt.Sprintf("deposit index up to date at block %d, %s", e.Head, events)
	}
	if e.Waiting.Code != "" {
		text += fmt.Sprintf("; waiting: %s (%s)", e.Waiting.Detail, e.Waiting.Code)
	}
	return text
}

// settingsNotes prints the deposit settings of all members, but only if the members do not all have
// the same settings.
func settingsNotes(g *kit.Grid, cluster wire.Cluster) {
	first := ""
	differ := false
	for _, node := range cluster.Nodes {
		hasOtherSettings := first != "" && node.Terms != "" && node.Terms != first
		differ = differ || hasOtherSettings
		first = cmp.Or(first, node.Terms)
	}
	for _, node := range cluster.Nodes {
		if differ && node.Terms != "" {
			g.Note("members have different deposit settings; %s has: %s", node.ID, node.Terms)
		}
	}
}
