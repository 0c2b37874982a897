package admin

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/sso"
	"github.com/keysteward/keysteward/client/contexts"
	"github.com/keysteward/keysteward/node/textfile"
)

type loginFlags struct {
	kit.Connection

	force          bool
	kubernetes     bool
	release        contexts.Kubernetes
	sso            bool
	browser        sso.Browser
	preferredCloud string
}

func LoginCommand(a *kit.App) *cobra.Command {
	f := &loginFlags{}
	cmd := &cobra.Command{
		Use:   "login [CONTEXT] {--server URL | --kubernetes}",
		Short: "Save servers and credentials as the current context",
		Long: `Check credentials, and save them with the servers as the current context. Its
name is CONTEXT, or the first server's host. Without --server, the command
replaces the credentials of CONTEXT, or of the current context.

For --token-file, --client-cert, --client-key and --ca-file, only the paths are saved.
Without these flags, the token comes from KEYSTEWARD_TOKEN, a prompt, or standard input, and
is stored unencrypted, in a file that only you can read.

With --sso you sign in with your company's account, in a browser ($BROWSER, or the system's
default). This gives access only to the kubeconfigs of your logical clouds, whatever your
role. Later logins to this context use --sso too. The context keeps a copy of --ca-file, so
you can delete that file.

With --kubernetes, commands reach the members through the Kubernetes API, with your
kubeconfig. Unless you give credentials, they read the administrator's certificate from the
Secret RELEASE-admin each time, and no secret is stored. The context's name is then CONTEXT,
or the name of the release.

` + kit.ExitHelp,
		Example: `  keysteward login prod --server https://node-1:8200 --ca-file ca.pem
  keysteward login --sso --server https://keys.example.org
  keysteward login --kubernetes --namespace keysteward
  pass show keysteward | keysteward login prod`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, a, args) },
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	cmd.Flags().BoolVar(&f.force, "force", false,
		"replace a context that has different servers or, with --sso, different credentials")
	cmd.Flags().BoolVar(&f.sso, "sso", false, "sign in with your company's account, to get your own kubeconfigs")
	cmd.Flags().StringVar(&f.preferredCloud, "prefer-cloud", "",
		"with --sso: PROJECT/CLOUD whose groups take priority if you have too many groups for one session "+
			"(default: unchanged)")
	f.browser.AddTo(cmd)
	f.addKubernetesFlags(cmd)
	return cmd
}

func (f *loginFlags) run(cmd *cobra.Command, a *kit.App, args []string) error {
	if err := f.checkSSO(cmd); err != nil {
		return err
	}
	name, err := f.target(cmd, a, cmp.Or(args...))
	if err != nil {
		return err
	}
	switch {
	case f.wantsSSO(cmd):
		err = f.signIn(cmd, a)
	case kit.OnCommandLine(cmd, "prefer-cloud"):
		err = kit.Usagef("--prefer-cloud needs --sso")
	case !f.Saved.Kubernetes.IsSet() || f.TokenFile != "":
		err = f.readToken(cmd, a)
	}
	if err != nil {
		return err
	}
	return f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, _ []string) error {
		session, err := c.Session(ctx)
		if err != nil {
			return err
		}
		if err := f.save(ctx, a, name); err != nil {
			return err
		}
		kit.SetResult(cmd, identity{Session: session, Context: name, Servers: f.Servers})
		if f.Quiet {
			return nil
		}
		who := fmt.Sprintf("%s (%s)", session.Name, session.Role)
		fmt.Fprintf(cmd.OutOrStdout(), "logged in as %s; current context: %s\n", kit.OneLine(who), name)
		if f.sso {
			printOwnClouds(ctx, cmd, c)
		}
		warnIfContextOverridden(a, cmd)
		return nil
	})(cmd, args)
}

// target returns the name of the context to save, and sets f.Servers. It runs before the user is
// asked for a token, so that its errors appear early.
func (f *loginFlags) target(cmd *cobra.Command, a *kit.App, name string) (string, error) {
	switch {
	case strings.HasPrefix(name, "kst_"):
		return "", kit.Usagef("this is a token, not a context name: enter tokens at the prompt. Revoke this token, " +
			"because other users can read command lines")
	case strings.Contains(name, "://"):
		return "", kit.Usagef("this is a URL, not a context name: give it as --server")
	}
	file, err := a.ReadContexts()
	if err != nil {
		return "", err
	}
	if err := f.checkKubernetesFlags(cmd); err != nil {
		return "", err
	}
	if f.kubernetes {
		return f.kubernetesTarget(cmd, a, file, name)
	}
	if !cmd.Flags().Changed("server") {
		selected, _ := a.LookupEnv(kit.EnvName(kit.FlagContext))
		old, found := file.Get(cmp.Or(name, selected, file.Current))
		if !found {
			return "", kit.Usagef(
				"a new context needs --server, such as https://node-1:8200, or --kubernetes")
		}
		name = old.Name
		f.Servers = old.Servers
	}
	servers, _, err := client.Config{Servers: f.Servers, CAFile: f.CAFile}.Connect()
	if err != nil {
		return "", err
	}
	name = cmp.Or(name, hostAsName(servers[0]))
	if err := contexts.CheckName(name); err != nil {
		return "", kit.UsageError(err)
	}
	switch old, found := file.Get(name); {
	case slices.Equal(old.Servers, f.Servers):
		f.Saved = old
		f.CAFile = cmp.Or(f.CAFile, old.CAFile)
	case found && !f.force:
		return "", fmt.Errorf("context %s has different servers (%s): choose another name, or replace it with --force",
			name, strings.Join(old.Servers, ","))
	}
	return name, nil
}

func hostAsName(server *url.URL) string {
	return strings.Trim(strings.ReplaceAll(server.Hostname(), ":", "-"), "-")
}

func (f *loginFlags) save(ctx context.Context, a *kit.App, name string) (err error) {
	for _, path := range f.Files() {
		if *path == "" {
			continue
		}
		*path, err = filepath.Abs(*path)
		if err != nil {
			return err
		}
	}
	c := f.Saved
	c.Name = name
	c.Servers = f.Servers
	c.CAFile = f.CAFile
	c.TokenFile = f.TokenFile
	c.ClientCert = f.Cert
	c.ClientKey = f.Key
	c.SSO = f.sso
	kit.CopyCA(&c)
	path := contexts.Path(a.LookupEnv)
	sso.Saved{Path: path, Name: name}.ForgetFailures()
	return contexts.Update(ctx, path, func(file *contexts.File) error {
		if f.Token != "" {
			if err := file.StoreToken(&c, string(f.Token)); err != nil {
				return err
			}
		}
		file.Set(c)
		file.Current = name
		return nil
	})
}

var cloudPath = regexp.MustCompile(`^[\w.-]+/[\w.-]+$`)

func (f *loginFlags) checkSSO(cmd *cobra.Command) error {
	for _, flag := range []string{"kubernetes", "token-file", "client-cert", "client-key"} {
		if f.sso && cmd.Flags().Changed(flag) {
			return kit.Usagef("--sso cannot be used with --%s or its variable %s", flag, kit.EnvName(flag))
		}
	}
	if f.preferredCloud != "" && !cloudPath.MatchString(f.preferredCloud) {
		return kit.Usagef("--prefer-cloud %s: expected PROJECT/CLOUD", textfile.Quote(f.preferredCloud))
	}
	return nil
}

func (f *loginFlags) wantsSSO(cmd *cobra.Command) bool {
	keepsSSO := f.Saved.SSO && !f.HasCredentials() && !cmd.Flags().Changed("sso")
	return f.sso || keepsSSO
}

// signIn signs the user in through a browser, and sets f.Token to the session that login will
// store.
func (f *loginFlags) signIn(cmd *cobra.Command, a *kit.App) (err error) {
	old := f.Saved
	hasOtherCredentials := !old.SSO && old.TokenFile+old.ClientCert != ""
	switch {
	case old.Kubernetes.IsSet():
		return kit.Usagef(
			"context %s reaches its servers through Kubernetes, but a browser needs their address: give --server",
			old.Name)
	case hasOtherCredentials && !f.force:
		// The stored token may be an admin's only copy.
		return fmt.Errorf("context %s has other credentials: choose another name, "+
			"as in keysteward login me --sso --server %s, or replace them with --force",
			old.Name, strings.Join(f.Servers, ","))
	}
	f.sso = true
	if cmd.Flags().Changed("prefer-cloud") {
		f.Saved.PreferredCloud = f.preferredCloud
	}
	f.Token, err = f.browser.SignIn(cmd.Context(), cmd, a, &f.Connection)
	if errors.Is(err, sso.ErrNoAnswer) {
		return fmt.Errorf("%w: check the browser for a reason, and repeat the command", err)
	}
	return err
}

func printOwnClouds(ctx context.Context, cmd *cobra.Command, c *client.Client) {
	own, err := c.OwnClouds(ctx)
	if err == nil {
		sso.WarnOfOmittedGroups(cmd, own)
		err = sso.RequireClouds(own)
	}
	if err != nil {
		kit.Warn(cmd, err.Error())
		return
	}
	names := slices.Compact(kit.Each(own.Clouds, func(c wire.OwnCloud) string { return c.Project + "/" + c.Cloud }))
	fmt.Fprintf(cmd.OutOrStdout(), "your clouds: %s\nto use them with kubectl: keysteward kubeconfig get --merge\n",
		kit.OneLine(strings.Join(names, ", ")))
}

// maxTokenInput limits a token on standard input, in bytes. Token files have the same limit.
const maxTokenInput = 64 << 10

// readToken reads the token that login will store. It reads no token if the credentials are in
// regular files, because later commands can read those files themselves.
func (f *loginFlags) readToken(cmd *cobra.Command, a *kit.App) (err error) {
	info, statErr := os.Stat(f.TokenFile)
	if statErr == nil && (!info.Mode().IsRegular() || f.TokenFile == os.Stdin.Name()) {
		f.Token, err = client.ReadToken(f.TokenFile)
		f.TokenFile = ""
		kit.Annotate(cmd, kit.CredentialsFrom, "the input")
		return err
	}
	if err := f.Resolve(cmd, a); err != nil || f.HasCredentials() {
		return err
	}
	kit.Annotate(cmd, kit.CredentialsFrom, "the input")
	var line string
	if in, ok := cmd.InOrStdin().(*os.File); ok && kit.IsTerminal(in) {
		line, err = askHidden(cmd.Context(), in, cmd.ErrOrStderr(), kit.OneLine("Access token for "+f.Servers[0]+": "))
	} else {
		input := textfile.NewReader(io.LimitReader(cmd.InOrStdin(), maxTokenInput))
		line, err = kit.ReadLine(cmd.Context(), bufio.NewReader(input))
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read token: %w", err)
	}
	f.Token = client.Token(strings.TrimSpace(line))
	if f.Token == "" {
		return kit.Usagef("no token given: enter one, or use --token-file or --client-cert")
	}
	return nil
}

// askHidden reads a line without showing it. Ctrl-C returns io.EOF.
func askHidden(ctx context.Context, in *os.File, out io.Writer, prompt string) (string, error) {
	state, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return "", err
	}
	restore := func() { _ = term.Restore(int(in.Fd()), state) }
	defer restore()
	// The terminal is restored as soon as the first signal arrives, because a second signal ends
	// the process without cleanup.
	defer context.AfterFunc(ctx, restore)()
	line, err := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{in, out}, "").ReadPassword(prompt)
	if err != nil {
		fmt.Fprint(out, "\r\n")
	}
	return line, cmp.Or(ctx.Err(), err)
}
