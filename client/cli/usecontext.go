package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/contexts"
	"github.com/keysteward/keysteward/node/textfile"
)

const (
	flagContext     = "context"
	flagKubeContext = "kube-context"
	// tokenVariable has no flag, because all users of a machine can read command lines.
	tokenVariable = "KEYSTEWARD_TOKEN"
)

// addContextFlag adds --context to a command that sends requests. If it has one for a kubeconfig, that
// becomes --kube-context.
func addContextFlag(cmd *cobra.Command) {
	flags := cmd.Flags()
	// hold kills processes, and belongs in a pod.
	if flags.Lookup("server") == nil || cmd.Name() == "login" || cmd.Name() == "hold" {
		return
	}
	var own pflag.FlagSet
	own.String(flagContext, "", "servers and credentials from keysteward login (default: the current context)")
	added := own.Lookup(flagContext)
	released := flags.Lookup(flagContext)
	if released == nil {
		flags.AddFlag(added)
		return
	}
	flags.AddFlag(&pflag.Flag{Name: flagKubeContext, Value: released.Value, Usage: released.Usage})
	released.Value, released.Usage = added.Value, added.Usage+"; with --server: the same as --kube-context"
}

// keepKubeContext gives --context its released meaning in calls with a server, which all released ones were.
func keepKubeContext(cmd *cobra.Command) error {
	flags := cmd.Flags()
	if flags.Lookup(flagKubeContext) == nil || flags.Changed(flagKubeContext) || !flags.Changed("server") || !flags.Changed(flagContext) {
		return nil
	}
	flags.Lookup(flagContext).Changed = false
	return flags.Set(flagKubeContext, flagText(cmd, flagContext))
}

// resolve adds KEYSTEWARD_TOKEN and the context to the flags. Nothing of a context is used for servers
// from a flag or variable.
func (n *connection) resolve(cmd *cobra.Command, a *app) error {
	if onCommandLine(cmd, flagContext) {
		if err := n.ignoreVariables(cmd); err != nil {
			return err
		}
	} else if token, _ := a.lookupEnv(tokenVariable); !n.hasCredentials() {
		if n.token = client.Token(strings.TrimSpace(token)); n.token != "" {
			annotate(cmd, credentialsFrom, tokenVariable)
		}
	}
	// An empty --server, as from an unset shell variable, must not select another cluster.
	if len(n.servers) > 0 || onCommandLine(cmd, "server") || cmd.Flags().Lookup(flagContext) == nil {
		return nil
	}
	file, err := a.readContexts()
	if err != nil {
		return err
	}
	name := cmp.Or(flagText(cmd, flagContext), file.Current)
	if name == "" {
		return nil
	}
	if n.saved, err = findContext(file, name); err != nil {
		if cmd.Flags().Lookup(flagKubeContext) != nil {
			return fmt.Errorf("%w; for a context of a kubeconfig use --kube-context", err)
		}
		return err
	}
	n.useSaved(cmd)
	return nil
}

// ignoreVariables is for --context: the variables may belong to another cluster.
func (n *connection) ignoreVariables(cmd *cobra.Command) error {
	switch {
	case onCommandLine(cmd, "server"):
		return usagef("give either --context or --server: a context's credentials are sent only to its own servers")
	case flagText(cmd, flagContext) == "":
		return usagef("--context is empty: omit it for the current context")
	}
	n.servers = nil
	for flag, value := range n.files() {
		if !onCommandLine(cmd, flag) {
			*value = ""
		}
	}
	return nil
}

func (n *connection) useSaved(cmd *cobra.Command) {
	n.servers, n.caFile = n.saved.Servers, cmp.Or(n.caFile, n.saved.CAFile)
	annotate(cmd, usedContext, n.saved.Name)
	annotate(cmd, usedLocalDir, n.saved.LocalDir)
	if !n.hasCredentials() {
		n.tokenFile, n.cert, n.key = n.saved.TokenFile, n.saved.ClientCert, n.saved.ClientKey
		annotate(cmd, credentialsFrom, flagContext)
	}
}

func (n *connection) files() map[string]*string {
	return map[string]*string{"token-file": &n.tokenFile, "ca-file": &n.caFile, "client-cert": &n.cert, "client-key": &n.key}
}

func (n *connection) hasCredentials() bool {
	return n.token != "" || n.tokenFile != "" || n.cert != "" || n.key != ""
}

func (a *app) readContexts() (*contexts.File, error) {
	return contexts.Read(contexts.Path(a.lookupEnv))
}

func findContext(file *contexts.File, name string) (contexts.Context, error) {
	c, found := file.Get(name)
	switch {
	case found:
		return c, nil
	case len(file.Contexts) == 0:
		return c, usagef("unknown context %s: create one with keysteward login", textfile.Quote(name))
	}
	return c, usagef("unknown context %s: choose one of %s", textfile.Quote(name), strings.Join(contextNames(file), ", "))
}

func contextNames(file *contexts.File) []string {
	return each(file.Contexts, func(c contexts.Context) string { return c.Name })
}
