package cli

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/contexts"
)

type loginFlags struct {
	connection

	force bool
}

func (a *app) loginCommand() *cobra.Command {
	f := &loginFlags{}
	cmd := &cobra.Command{
		Use:   "login [CONTEXT] --server URL",
		Short: "Save servers and credentials as the current context",
		Long: `Check credentials, and save them with the servers as the current context. Its
name is CONTEXT, or the first server's host. Without --server, the command
replaces the credentials of CONTEXT, or of the current context.

Of --token-file, --client-cert, --client-key and --ca-file the paths are saved.
Without them the token comes from KEYSTEWARD_TOKEN, a prompt, or standard input.
It is stored unencrypted, in a file that only you can read.

` + exitHelp,
		Example: `  keysteward login prod --server https://node-1:8443 --ca-file ca.pem
  pass show keysteward | keysteward login prod`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, a, args) },
	}
	f.addTo(cmd, defaultTimeout)
	cmd.Flags().BoolVar(&f.force, "force", false, "replace a context that has other servers")
	return cmd
}

func (f *loginFlags) run(cmd *cobra.Command, a *app, args []string) error {
	name, err := f.target(cmd, a, cmp.Or(args...))
	if err != nil {
		return err
	}
	if err := f.readToken(cmd, a); err != nil {
		return err
	}
	return f.with(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
		session, err := c.Session(ctx)
		who := fmt.Sprintf(" as %s (%s)", session.Name, session.Role)
		if client.IsType(err, client.TypeNotFound) { // an older server
			who = ""
			_, err = c.Cluster(ctx)
		}
		if err != nil {
			return err
		}
		if err := f.save(ctx, a, name); err != nil || f.quiet {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "logged in%s; current context: %s\n", oneLine(who), name)
		a.warnOfVariables(cmd)
		return nil
	})(cmd, args)
}

// target returns the context's name, and sets the servers. It fails before a token is asked for.
func (f *loginFlags) target(cmd *cobra.Command, a *app, name string) (string, error) {
	switch {
	case strings.HasPrefix(name, "kst_"):
		return "", usagef("this is a token, not a context name: give it at the prompt. Revoke this one, because others can read command lines")
	case strings.Contains(name, "://"):
		return "", usagef("this is a URL, not a context name: give it as --server")
	}
	file, err := a.readContexts()
	if err != nil {
		return "", err
	}
	if !cmd.Flags().Changed("server") {
		selected, _ := a.lookupEnv(EnvName(flagContext))
		old, found := file.Get(cmp.Or(name, selected, file.Current))
		if !found {
			return "", usagef("--server is required for a new context, such as https://node-1:8443")
		}
		name, f.servers = old.Name, old.Servers
	}
	servers, _, err := client.Config{Servers: f.servers, CAFile: f.caFile}.Connect()
	if err != nil {
		return "", err
	}
	name = cmp.Or(name, hostAsName(servers[0]))
	if err := contexts.CheckName(name); err != nil {
		return "", usageError{err}
	}
	switch old, found := file.Get(name); {
	case slices.Equal(old.Servers, f.servers):
		f.saved, f.caFile = old, cmp.Or(f.caFile, old.CAFile)
	case found && !f.force:
		return "", fmt.Errorf("context %s has other servers (%s): choose another name, or replace it with --force", name, strings.Join(old.Servers, ","))
	}
	return name, nil
}

func hostAsName(server *url.URL) string {
	return strings.Trim(strings.ReplaceAll(server.Hostname(), ":", "-"), "-")
}

func (f *loginFlags) save(ctx context.Context, a *app, name string) (err error) {
	for _, path := range f.files() {
		if *path == "" {
			continue
		}
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	c := f.saved
	c.Name, c.Servers, c.CAFile, c.TokenFile, c.ClientCert, c.ClientKey = name, f.servers, f.caFile, f.tokenFile, f.cert, f.key
	return contexts.Update(ctx, contexts.Path(a.lookupEnv), func(file *contexts.File) error {
		if f.token != "" {
			if err := file.StoreToken(&c, string(f.token)); err != nil {
				return err
			}
		}
		file.Set(c)
		file.Current = name
		return nil
	})
}
