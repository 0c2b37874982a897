package local

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/keysteward/keysteward/node/shell"
)

// summary describes the running cluster and suggests commands.
type summary struct {
	ClusterFile

	// Leader is the node ID of the leader.
	Leader string
	Binary string
	// Launcher is the process ID of the launcher.
	Launcher          int
	Dir               string
	OperatorTokenFile string
	// Next is the index of the first example pod that has no keys and no folder.
	Next          int
	HasSharedPool bool
	Context       savedContext
}

// String returns the summary. Its commands can be pasted into any shell, in any folder.
func (s summary) String() string {
	var b strings.Builder
	leader := s.Nodes[0]
	fmt.Fprintf(&b, "\nThe cluster is running.\n\n")
	for _, n := range s.Nodes {
		note := ""
		if n.ID == s.Leader {
			leader = n
			note = "   leader"
		}
		fmt.Fprintf(&b, "  %-12s %s   PID %d%s\n", n.ID, n.API, n.PID, note)
	}
	// Show a follower's web page, because the summary suggests killing the leader.
	pageNode := s.Nodes[0]
	if pageNode.ID == leader.ID {
		pageNode = s.Nodes[len(s.Nodes)-1]
	}
	fmt.Fprintf(&b, "\n  %-12s %s   sign in with the admin token\n", "web page", pageNode.API+"/")
	fmt.Fprintf(&b, "  %-12s %s   chain ID %d\n", "chain RPC", s.Chain.RPC, s.Chain.ChainID)
	if s.Chain.BeaconAPI != "" {
		fmt.Fprintf(&b, "  %-12s %s   simulated, at the Heze fork\n", "beacon node", s.Chain.BeaconAPI)
	}
	fmt.Fprintf(&b, "  %-12s %s\n", "admin token", s.AdminTokenFile)
	if s.CAFile != "" {
		fmt.Fprintf(&b, "  %-12s %s\n", "API CA", s.CAFile)
	}
	fmt.Fprintf(&b, "  %-12s %s\n", "for scripts", filepath.Join(s.Dir, ClusterFileName))
	if s.Context.note != "" {
		fmt.Fprintf(&b, "  %-12s %s\n", "context", s.Context.note)
	}
	fmt.Fprintf(&b, "\nTry in another terminal:\n")
	writeSuggestion(&b, "see what the cluster is doing", shell.Path(s.Binary)+" status --watch "+s.connectionFlags())
	writeSuggestion(&b, "request keys for another pod", s.allocateCommand())
	if s.HasSharedPool {
		writeSuggestion(&b, "add a validator to the shared pool; it takes a share, and returns it on Ctrl-C",
			s.joinPoolCommand())
	}
	if s.Chain.BeaconAPI != "" {
		writeSuggestion(&b, "see which validators lack a post-quantum key",
			shell.Path(s.Binary)+" pq list "+s.connectionFlags())
	}
	writeSuggestion(&b, "kill the leader; the others continue", fmt.Sprintf("kill -9 %d", leader.PID))
	fmt.Fprintf(&b, "\nRestart stopped nodes:\n\n  kill -HUP %d\n", s.Launcher)
	// Scripts wait for a line that begins with "The cluster runs" or "The cluster is running", so
	// those words must stay. The page's address is repeated, because the table has scrolled off a
	// small terminal.
	fmt.Fprintf(&b, "\nThe cluster runs until you stop it. Its web page is %s/\n", pageNode.API)
	fmt.Fprintf(&b, "More to try: %s\n", manualPage(s.Binary, "docs/start/getting-started.md"))
	fmt.Fprintf(&b, "Ctrl-C stops everything and keeps the data in %s.\n", s.Dir)
	return b.String()
}

func (s summary) joinPoolCommand() string {
	return fmt.Sprintf("%s validator --dir %s --pool %s shared-new",
		shell.Path(filepath.Join(filepath.Dir(s.Binary), "keysteward-local")), shell.Path(s.Dir), examplePool)
}

// maxColumns is the line width at which the launcher wraps commands. A single long path or flag can
// exceed it.
const maxColumns = 100

// flagOfCommand finds the " --" that starts each flag of a shell command. It also matches quoted
// text as a whole, so that " --" inside quotes is not mistaken for a flag.
var flagOfCommand = regexp.MustCompile(`'[^']*'|\\'| --`)

// writeSuggestion writes a suggested shell command to b, below its description. It wraps a long
// command between flags.
func writeSuggestion(b *strings.Builder, what, command string) {
	fmt.Fprintf(b, "\n  # %s\n", what)
	marked := flagOfCommand.ReplaceAllStringFunc(command, func(match string) string {
		if match == " --" {
			return "\x00--"
		}
		return match
	})
	line := " "
	for i, part := range strings.Split(marked, "\x00") {
		if i > 0 && len(line+" "+part+` \`) > maxColumns {
			fmt.Fprintf(b, "%s \\\n", line)
			line = "   "
		}
		line += " " + part
	}
	fmt.Fprintln(b, line)
}

func (s summary) allocateCommand() string {
	pod := fmt.Sprintf("validator-%d", s.Next)
	return fmt.Sprintf("%s allocate %s --pod %s --keys 2 --out %s --layout teku",
		shell.Path(s.Binary), s.connectionFlags(), pod, shell.Path(filepath.Join(s.Dir, "pods", pod)))
}

// connectionFlags returns the flags that make a suggested command connect to this cluster. They
// include --context even if this cluster's context is the current one, because the user's other
// terminal may have environment variables that point to a real cluster.
func (s summary) connectionFlags() string {
	if s.Context.name != "" {
		return "--context " + s.Context.name
	}
	urls := make([]string, len(s.Nodes))
	for i, n := range s.Nodes {
		urls[i] = n.API
	}
	access := "--server " + strings.Join(urls, ",") + " --token-file " + shell.Path(s.OperatorTokenFile)
	if s.CAFile != "" {
		access += " --ca-file " + shell.Path(s.CAFile)
	}
	return access
}
