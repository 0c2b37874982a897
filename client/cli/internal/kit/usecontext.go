package kit

import (
	"cmp"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/contexts"
	"github.com/keysteward/keysteward/node/textfile"
)

// In this file, a context is a named set of servers and credentials that "keysteward login" has
// saved.

// These annotations of a command record where its connection settings came from, if they did not
// come from flags.
const (
	UsedContext     = "context"
	UsedLocalDir    = "local-dir"
	CredentialsFrom = "source"
	// LoggedOut is set if neither the context nor anything else has credentials.
	LoggedOut = "logged-out"
	// Anonymous is set if the command sends no credentials.
	Anonymous = "anonymous"
	// signedIn is set if the credential is the session of a person.
	signedIn = "signed-in"
)

func Annotate(cmd *cobra.Command, name, value string) {
	if cmd.Annotations == nil {
		cmd.Annotations = make(map[string]string)
	}
	cmd.Annotations[name] = value
}

const (
	FlagContext     = "context"
	FlagKubeContext = "kube-context"
	// TokenVariable can contain an access token. There is no flag for it, because all users of a
	// machine can read command lines.
	TokenVariable = "KEYSTEWARD_TOKEN"
)

// AddContextFlag adds --context to a command that sends requests. If the command already has a flag
// --context that selects a context of a kubeconfig, that flag is renamed to --kube-context.
func AddContextFlag(cmd *cobra.Command) {
	flags := cmd.Flags()
	// The command "hold" has no --context flag, because it kills processes and should only run in a
	// pod.
	if flags.Lookup("server") == nil || cmd.Name() == "login" || cmd.Name() == "hold" {
		return
	}
	var own pflag.FlagSet
	own.String(FlagContext, "", "name of a context, which holds the servers and credentials saved by keysteward "+
		"login (default: the current context)")
	added := own.Lookup(FlagContext)
	existing := flags.Lookup(FlagContext)
	if existing == nil {
		flags.AddFlag(added)
		return
	}
	flags.AddFlag(&pflag.Flag{Name: FlagKubeContext, Value: existing.Value, Usage: existing.Usage})
	existing.Value = added.Value
	existing.Usage = added.Usage + "; if --server is given, this flag is an alias for --kube-context"
}

// KeepKubeContext treats --context as --kube-context if --server is given too. This keeps scripts
// for older releases working, in which --context selected a kubeconfig context and --server was
// required.
func KeepKubeContext(cmd *cobra.Command) error {
	flags := cmd.Flags()
	if flags.Lookup(FlagKubeContext) == nil || flags.Changed(FlagKubeContext) {
		return nil
	}
	if !flags.Changed("server") || !flags.Changed(FlagContext) {
		return nil
	}
	flags.Lookup(FlagContext).Changed = false
	return flags.Set(FlagKubeContext, FlagText(cmd, FlagContext))
}

// Resolve fills in missing connection settings from KEYSTEWARD_TOKEN and the selected context. If
// the servers come from a flag or an environment variable, the context is ignored entirely.
func (n *Connection) Resolve(cmd *cobra.Command, a *App) error {
	if OnCommandLine(cmd, FlagContext) {
		if err := n.ignoreVariables(cmd); err != nil {
			return err
		}
	} else if token, _ := a.LookupEnv(TokenVariable); !n.HasCredentials() {
		n.Token = client.Token(strings.TrimSpace(token))
		if n.Token != "" {
			Annotate(cmd, CredentialsFrom, TokenVariable)
		}
	}
	// Even an empty --server disables the context. Otherwise --server "$URL" with an unset variable
	// would fall back to the current context, which may belong to another cluster.
	if len(n.Servers) > 0 || OnCommandLine(cmd, "server") || cmd.Flags().Lookup(FlagContext) == nil {
		return nil
	}
	file, err := a.ReadContexts()
	if err != nil {
		return err
	}
	name := cmp.Or(FlagText(cmd, FlagContext), file.Current)
	if name == "" {
		return nil
	}
	n.Saved, err = FindContext(file, name)
	if err != nil {
		if cmd.Flags().Lookup(FlagKubeContext) != nil {
			return fmt.Errorf("%w; for a context of a kubeconfig use --kube-context", err)
		}
		return err
	}
	n.useSaved(cmd)
	return nil
}

// ignoreVariables drops the settings that came from environment variables. It is called if
// --context is on the command line, because the variables may belong to another cluster.
func (n *Connection) ignoreVariables(cmd *cobra.Command) error {
	switch {
	case OnCommandLine(cmd, "server"):
		return Usagef("give either --context or --server: a context's credentials are sent only to its own servers")
	case FlagText(cmd, FlagContext) == "":
		return Usagef("--context is empty: omit it for the current context")
	}
	n.Servers = nil
	for flag, value := range n.Files() {
		if !OnCommandLine(cmd, flag) {
			*value = ""
		}
	}
	return nil
}

func (n *Connection) useSaved(cmd *cobra.Command) {
	n.Servers = n.Saved.Servers
	n.CAFile = cmp.Or(n.CAFile, n.Saved.CAFile)
	Annotate(cmd, UsedContext, n.Saved.Name)
	Annotate(cmd, UsedLocalDir, n.Saved.LocalDir)
	if !n.HasCredentials() {
		n.TokenFile = n.Saved.TokenFile
		n.Cert = n.Saved.ClientCert
		n.Key = n.Saved.ClientKey
		Annotate(cmd, CredentialsFrom, FlagContext)
		Annotate(cmd, signedIn, strconv.FormatBool(n.Saved.SSO))
	}
	if !n.HasCredentials() && !n.Saved.Kubernetes.IsSet() {
		Annotate(cmd, LoggedOut, "true")
	}
}

// UsesSSO reports whether a command uses the credentials of "login --sso".
func UsesSSO(cmd *cobra.Command) bool { return cmd.Annotations[signedIn] == "true" }

// Files maps the name of each flag for a file to its field.
func (n *Connection) Files() map[string]*string {
	return map[string]*string{
		"token-file":  &n.TokenFile,
		"ca-file":     &n.CAFile,
		"client-cert": &n.Cert,
		"client-key":  &n.Key,
	}
}

func (n *Connection) HasCredentials() bool {
	return n.Token != "" || n.TokenFile != "" || n.Cert != "" || n.Key != ""
}

func (a *App) ReadContexts() (*contexts.File, error) {
	return contexts.Read(contexts.Path(a.LookupEnv))
}

func FindContext(file *contexts.File, name string) (contexts.Context, error) {
	c, found := file.Get(name)
	switch {
	case found:
		return c, nil
	case len(file.Contexts) == 0:
		return c, Usagef("unknown context %s: create one with keysteward login", textfile.Quote(name))
	}
	return c, Usagef("unknown context %s: choose one of %s",
		textfile.Quote(name), strings.Join(ContextNames(file), ", "))
}

func ContextNames(file *contexts.File) []string {
	return Each(file.Contexts, func(c contexts.Context) string { return c.Name })
}

// maxCACopy keeps a system's whole bundle of CAs out of the contexts file, which has a maximum
// size.
const maxCACopy = 64 << 10

// OnlyCertificates returns the certificates in a PEM file. It leaves out everything else, such as a
// private key.
func OnlyCertificates(file string) (string, error) {
	text, err := textfile.ReadPEM(file)
	var certificates []byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			certificates = append(certificates, pem.EncodeToMemory(block)...)
		}
	}
	return string(certificates), err
}

// CopyCA updates the context's copy of its CA file. Only contexts of "login --sso" have such a
// copy, because their users typically download the file once and delete it later.
func CopyCA(c *contexts.Context) {
	if !c.SSO || c.CAFile == "" {
		c.CACopy = ""
		return
	}
	certificates, err := OnlyCertificates(c.CAFile)
	switch {
	case err != nil:
		// The file is missing or unreadable, so the existing copy is kept.
	case len(certificates) > maxCACopy:
		c.CACopy = ""
	default:
		c.CACopy = certificates
	}
}

// copiedCA returns the context's copy of the CA file if the file is missing, and nil otherwise. A
// file that exists has precedence, so that replacing it still replaces the CA.
func (n *Connection) copiedCA() []byte {
	if n.Saved.CACopy == "" || n.CAFile != n.Saved.CAFile {
		return nil
	}
	if _, err := os.Stat(n.CAFile); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return []byte(n.Saved.CACopy)
}
