package local

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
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
	Next       int
	Validators []runningValidator
	Context    savedContext
}

// String returns the summary. Its commands can be pasted into any shell, in any folder.
func (s summary) String() string {
	var b strings.Builder
	page := s.Nodes[0].API + "/assignments"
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
	fmt.Fprintf(&b, "\n  %-12s %s   sign in with the admin token\n", "dashboard", s.Nodes[0].API+"/")
	fmt.Fprintf(&b, "  %-12s %s   chain ID %d\n", "chain RPC", s.Chain.RPC, s.Chain.ChainID)
	fmt.Fprintf(&b, "  %-12s %s\n", "admin token", s.AdminTokenFile)
	if s.CAFile != "" {
		fmt.Fprintf(&b, "  %-12s %s\n", "API CA", s.CAFile)
	}
	fmt.Fprintf(&b, "  %-12s %s\n", "for scripts", filepath.Join(s.Dir, ClusterFileName))
	if s.Context.note != "" {
		fmt.Fprintf(&b, "  %-12s %s\n", "context", s.Context.note)
	}
	fmt.Fprintf(&b, "\nTry in another terminal:\n")
	s.try(&b, "see what the cluster is doing", quote(s.Binary)+" status --watch "+s.access())
	s.try(&b, "keys for another pod", s.allocate())
	s.try(&b, "kill the leader; the others continue", fmt.Sprintf("kill -9 %d", leader.PID))
	s.sharePool(&b)
	s.moveKeys(&b)
	s.try(&b, "compare the deposits with the chain", s.verify())
	s.try(&b, "show the status page as text", s.showPage(page))
	fmt.Fprintf(&b, "\nRestart stopped nodes:\n\n  kill -HUP %d\n", s.Launcher)
	// Scripts wait for a line that begins with "The cluster runs" or "The cluster is running", so those words must stay.
	fmt.Fprintf(&b, "\nThe cluster runs until you stop it.\nCtrl-C stops everything and keeps the data in %s.\n", s.Dir)
	return b.String()
}

// sharePool suggests commands that add a pod to the shared pool and kill one.
func (s summary) sharePool(b *strings.Builder) {
	i := slices.IndexFunc(s.Validators, func(v runningValidator) bool { return v.shared })
	if i < 0 {
		return
	}
	s.try(b, "add a validator to the shared pool; it takes a share, and returns it on Ctrl-C",
		s.startValidator()+"--pool "+examplePool+" shared-new")
	s.try(b, "kill "+s.Validators[i].name+"; the other validators of the pool sign for its keys",
		fmt.Sprintf("kill -9 %d", s.Validators[i].pid()))
}

func (s summary) startValidator() string {
	return quote(filepath.Join(filepath.Dir(s.Binary), "keysteward-local")) + " validator --dir " + quote(s.Dir) + " "
}

// moveKeys suggests commands that move keys from a pod that uses the remote signer to another pod.
func (s summary) moveKeys(b *strings.Builder) {
	if len(s.Validators) == 0 || s.Validators[0].shared {
		return
	}
	start := s.startValidator()
	v := s.Validators[0]
	s.try(b, "follow a validator that signs through the cluster", "tail -f "+quote(v.log))
	s.try(b, "stop it and give its keys to another one, which signs at once",
		fmt.Sprintf("kill %d; %s release %s --pod %s; %s", v.pid(), quote(s.Binary), s.access(), v.name, start+"signer-new"))
	s.try(b, "start the old one again: the signer refuses it", start+v.name)
}

func (s summary) try(b *strings.Builder, what, command string) {
	fmt.Fprintf(b, "\n  # %s\n  %s\n", what, command)
}

func (s summary) allocate() string {
	pod := fmt.Sprintf("validator-%d", s.Next)
	return fmt.Sprintf("%s allocate %s --pod %s --keys 2 --out %s --layout teku",
		quote(s.Binary), s.access(), pod, quote(filepath.Join(s.Dir, "pods", pod)))
}

func (s summary) verify() string {
	return fmt.Sprintf("%s deposits verify %s --execution-rpc %s --deposit-contract %s --fork-version %s",
		quote(s.Binary), s.access(), s.Chain.RPC, s.Chain.DepositContract, s.Chain.ForkVersion)
}

// access returns the flags that make a suggested command connect to this cluster. They include --context even if this
// cluster's context is the current one, because the user's other terminal may have environment variables that point to a
// real cluster.
func (s summary) access() string {
	if s.Context.name != "" {
		return "--context " + s.Context.name
	}
	urls := make([]string, len(s.Nodes))
	for i, n := range s.Nodes {
		urls[i] = n.API
	}
	access := "--server " + strings.Join(urls, ",") + " --token-file " + quote(s.OperatorTokenFile)
	if s.CAFile != "" {
		access += " --ca-file " + quote(s.CAFile)
	}
	return access
}

func (s summary) showPage(page string) string {
	if _, err := exec.LookPath("curl"); err == nil {
		if s.CAFile != "" {
			return "curl -s --cacert " + quote(s.CAFile) + " " + page
		}
		return "curl -s " + page
	}
	return quote(s.Binary) + " assignments " + s.access()
}

// quote returns the path as one shell word.
func quote(path string) string {
	plain := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune("/._-+:@%,=", r)
	}
	if path != "" && strings.IndexFunc(path, func(r rune) bool { return !plain(r) }) < 0 {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
