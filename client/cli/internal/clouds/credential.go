package clouds

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/sso"
	"github.com/keysteward/keysteward/client/contexts"
	"github.com/keysteward/keysteward/client/internal/credential"
)

const cacheFor = time.Minute

type credentialFlags struct {
	kit.Connection

	project, cloud, reference, user string
	cacheFor                        time.Duration

	ssoContext string
	browser    sso.Browser
}

func CredentialCommand(a *kit.App) *cobra.Command {
	f := &credentialFlags{}
	cmd := &cobra.Command{
		Use:   "credential --project PROJECT --cloud CLOUD --ref REFERENCE",
		Short: "Return a client certificate to kubectl (exec plugin)",
		Long: `Return a client certificate to kubectl (exec plugin). Kubeconfigs from "keysteward
kubeconfig get --exec" make kubectl and other client-go programs run this command (API
client.authentication.k8s.io/v1). It prints the certificate and its PRIVATE KEY on standard
output, or a service-account token if the cluster signs no certificates. The kubeconfig's
access token, in ` + UserTokenVariable + `, overrides all other credentials.

The certificate is cached in a file that only you can read, in
keysteward/credentials under $XDG_CACHE_HOME (or ~/.cache; macOS:
~/Library/Caches; Windows: %LocalAppData%). After --cache-for, the command
checks whether the cluster has a newer one. While the cluster is unreachable or
presents an invalid TLS certificate, the cached certificate is used until it
expires. If the cluster rejects the request, the cached certificate is deleted.

With --sso-context, the only credential is the session of "keysteward login --sso", and the
cache is stored beside that session. If the session has ended, the command signs in again in
a browser. It fails instead if standard error is not a terminal, or if the last sign-in has
just failed or was canceled.

` + kit.ExitHelp,
		Example: "  keysteward credential --project shop --cloud web --ref eu " +
			"--server https://node-1:8200 --token-file token",
		Args: kit.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd, a) },
	}
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error { return f.check(cmd, a) }
	f.AddTo(cmd, kit.DefaultTimeout)
	f.Muted.Store(true)
	flags := cmd.Flags()
	flags.StringVar(&f.project, "project", "", "project of the logical cloud (required)")
	flags.StringVar(&f.cloud, "cloud", "", "logical cloud (required)")
	flags.StringVar(&f.reference, "ref", "", "cluster reference (required)")
	flags.StringVar(&f.user, "user", "", "user of the cloud (default: the token's user, or the cloud's first user)")
	flags.DurationVar(&f.cacheFor, "cache-for", cacheFor,
		"how long to use a cached certificate without checking for a newer one; 0: no cache")
	flags.StringVar(&f.ssoContext, "sso-context", "",
		"name of the context whose keysteward login --sso session is used; the context must have the same --server")
	f.browser.AddTo(cmd)
	kit.WithoutVariable(cmd, "user")
	kit.WithoutVariable(cmd, "sso-context")
	return cmd
}

func (f *credentialFlags) check(cmd *cobra.Command, a *kit.App) error {
	if err := kit.RequireFlags(cmd, "project", "cloud", "ref"); err != nil {
		return err
	}
	if f.cacheFor < 0 {
		return kit.Usagef("--cache-for %s is negative", f.cacheFor)
	}
	info, _ := a.LookupEnv(credential.ExecInfo)
	if err := credential.CheckExecInfo(info); err != nil {
		return kit.UsageError(err)
	}
	return nil
}

// connect returns a client. If the kubeconfig passes an access token, that token replaces the
// caller's own credentials.
func (f *credentialFlags) connect(cmd *cobra.Command, a *kit.App) (*client.Client, error) {
	token, _ := a.LookupEnv(UserTokenVariable)
	if token == "" {
		return f.Open(cmd, a)
	}
	ca, _ := a.LookupEnv(UserCAVariable)
	f.Token = client.Token(token)
	f.TokenFile = ""
	f.Cert = ""
	return client.New(client.Config{
		Servers: f.Servers, Token: f.Token, CA: []byte(ca), RetryFor: -1, Dial: a.Dial, Proxy: f.Proxy(cmd, a),
		Logger: f.Logger(cmd), UserAgent: "keysteward/" + a.Version, Trouble: f.Trouble(cmd),
	})
}

func (f *credentialFlags) run(cmd *cobra.Command, a *kit.App) error {
	if f.ssoContext != "" {
		return f.runSignedIn(cmd, a)
	}
	c, err := f.connect(cmd, a)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := f.Limit(cmd.Context())
	defer cancel()
	err = f.printCredential(ctx, cmd, a, c)
	if token, _ := a.LookupEnv(UserTokenVariable); token != "" && client.IsType(err, client.TypeUnauthenticated) {
		// The error is not wrapped, because that would add the usual advice about --token-file,
		// which is wrong here.
		return errors.New("the access token of this kubeconfig has expired or was revoked: " +
			"ask an operator for a new kubeconfig: " + err.Error())
	}
	return err
}

func (f *credentialFlags) printCredential(ctx context.Context, cmd *cobra.Command, a *kit.App, c *client.Client) error {
	log := f.Logger(cmd)
	source := &credential.Source{
		For: f.cacheFor, Means: classifyError,
		Warn: func(err error) { log.WarnContext(ctx, "continuing after error", "reason", err.Error()) },
		Fetch: func(ctx context.Context, wait bool) (credential.Credential, error) {
			// Print messages about retries only if kubectl is blocked until a retry succeeds. That
			// is the case when there is no cached certificate to fall back on.
			f.Muted.Store(!wait)
			if f.Saved.SSO {
				return f.fetchWithVersion(ctx, c, wait)
			}
			return f.fetch(ctx, c, wait)
		},
		Current: func(ctx context.Context, cached credential.Credential) (bool, error) {
			return f.isCurrent(ctx, c, cached)
		},
	}
	if f.cacheFor > 0 {
		cache, err := f.cache(a)
		if err != nil {
			source.Warn(err)
		}
		source.Cache = cache
	}
	found, until, err := source.Get(ctx)
	if err != nil {
		return err
	}
	defer clear(found.Key)
	var text bytes.Buffer
	if err := credential.Write(&text, found, until); err != nil {
		return err
	}
	defer clear(text.Bytes())
	return kit.PrintDocument(cmd, text.Bytes(), json.RawMessage(text.Bytes()))
}

func (f *credentialFlags) fetch(ctx context.Context, c *client.Client, wait bool) (credential.Credential, error) {
	o := f.options()
	text, err := c.Kubeconfig(ctx, o)
	if wait && classifyError(err) == credential.Pending {
		o.Hold = 0
		text, err = c.AwaitKubeconfig(ctx, o, nil)
	}
	if err != nil {
		return credential.Credential{}, err
	}
	defer clear(text)
	return credential.FromKubeconfig(text)
}

func (f *credentialFlags) options() client.KubeconfigOptions {
	return client.KubeconfigOptions{Project: f.project, Cloud: f.cloud, Reference: f.reference, User: f.user, Hold: -1}
}

// tokenReuse is how long a cached service-account token is used before it is replaced. Tokens are
// reused because each new token costs a request to Kubernetes. They are replaced long before they
// expire for two reasons: the cached token needs enough lifetime left to outlast an outage, and
// only Kubernetes knows whether the token's service account was deleted and recreated.
const tokenReuse = 10 * time.Minute

// isCurrent reports whether the cached credential is still the newest one.
func (f *credentialFlags) isCurrent(ctx context.Context, c *client.Client, cached credential.Credential) (bool, error) {
	reusable := f.Saved.SSO && time.Since(cached.NotBefore) < min(tokenReuse, cached.NotAfter.Sub(cached.NotBefore)/2)
	if cached.Token != "" && !reusable {
		return false, nil
	}
	serial, err := c.CertificateSerial(ctx, f.options())
	if classifyError(err) == credential.Gone {
		// Drop the error, which says neither why the certificate is unavailable nor who has
		// answered. The caller then requests a new certificate, and that answer says both.
		return false, nil
	}
	return serial != "" && serial == cmp.Or(cached.Serial, cached.Version), err
}

// outageReasons are the reasons for which the servers cannot use a Kubernetes cluster at all.
// The plugin does not make kubectl wait until such an outage ends.
var outageReasons = []string{"cluster-unreachable", "cluster-authority", "cluster-unauthorized"}

// classifyError decides what an error of the server means for the cached certificate.
func classifyError(err error) credential.Meaning {
	pending, isPending := errors.AsType[*client.KubeconfigPendingError](err)
	problem, answered := errors.AsType[*client.Problem](err)
	switch {
	case isPending && slices.Contains(outageReasons, pending.Pending.Reason):
		return credential.Away
	case isPending:
		return credential.Pending
	case errors.Is(err, client.ErrUnavailable), errors.Is(err, context.DeadlineExceeded),
		answered && problem.Status >= 500:
		return credential.Away
	case errors.Is(err, client.ErrAnswer), errors.Is(err, client.ErrRedirect), isUnverifiedServer(err):
		// Only Keysteward can refuse, and nothing shows that Keysteward has answered. It may be a
		// gateway with its own page, a redirect, or a bad certificate.
		return credential.Away
	case answered:
		return credential.Gone
	}
	return credential.Failed
}

// isUnverifiedServer reports whether a TLS handshake has failed because the server showed no valid
// certificate. No request was sent then.
func isUnverifiedServer(err error) bool {
	_, invalid := errors.AsType[*tls.CertificateVerificationError](err)
	_, noTLS := errors.AsType[tls.RecordHeaderError](err)
	op, isNetwork := errors.AsType[*net.OpError](err)
	// A gateway without a certificate for the name sends a TLS alert. An alert that mentions a
	// certificate is about the caller's own, which the server has refused.
	isAlert := isNetwork && op.Op == "remote error"
	lacksCertificate := isAlert && !strings.Contains(op.Err.Error(), "certificate")
	return invalid || noTLS || lacksCertificate
}

// cache opens the credential cache for this combination of cloud, cluster and connection.
func (f *credentialFlags) cache(a *kit.App) (*credential.Cache, error) {
	folder, err := f.cacheFolder(a)
	if err != nil {
		return nil, err
	}
	subject := strings.Join([]string{
		strings.Join(slices.Sorted(slices.Values(f.Servers)), ","), f.project, f.cloud, f.reference,
		f.TokenFile, f.Cert,
	}, "\n")
	if f.Token != "" || f.user != "" {
		subject += fmt.Sprintf("\n%s\n%x", f.user, sha256.Sum256([]byte(f.Token)))
	}
	return credential.OpenCache(folder, subject)
}

func (f *credentialFlags) cacheFolder(a *kit.App) (folder string, err error) {
	if f.Saved.SSO && f.Saved.TokenFile != "" {
		return contexts.CacheOf(f.Saved.TokenFile), nil
	}
	folder, _ = a.LookupEnv("XDG_CACHE_HOME")
	if !filepath.IsAbs(folder) {
		folder, err = os.UserCacheDir()
	}
	return filepath.Join(folder, "keysteward", "credentials"), err
}

var errSignedOut = errors.New("you are not signed in")

// completionTimeout limits the wait during shell completion, because the shell accepts no input
// meanwhile.
const completionTimeout = 3 * time.Second

// runSignedIn answers kubectl with a credential that it gets through a person's sign-in session. It
// renews the session if the session has ended.
func (f *credentialFlags) runSignedIn(cmd *cobra.Command, a *kit.App) error {
	saved := sso.Saved{Path: contexts.Path(a.LookupEnv), Name: f.ssoContext, Servers: f.Servers, Program: os.Getppid()}
	info, _ := a.LookupEnv(credential.ExecInfo)
	inShellCompletion := credential.IsInteractive(info) && kit.IsDiscarded(cmd.ErrOrStderr())
	if inShellCompletion && !cmd.Flags().Changed("timeout") {
		f.Timeout = completionTimeout
	}
	err := f.printCredentialWithSession(cmd, a, saved)
	if !errors.Is(err, errSignedOut) {
		return err
	}
	// Standard error shows whether a person is there to sign in. Standard input would mislead: it
	// is a pipe in "cat pod.yaml | kubectl apply -f -", and a terminal during shell completion.
	if !a.Terminal(cmd.ErrOrStderr()) {
		return fmt.Errorf("%w: run %s", err, saved.LoginCommand())
	}
	signIn := func() (client.Token, error) { return f.browser.SignIn(cmd.Context(), cmd, a, &f.Connection) }
	waiting := func() { printNotes(cmd, "waiting for another command to finish signing in") }
	if err := saved.Renew(cmd.Context(), f.Token, signIn, waiting); err != nil {
		return err
	}
	return f.printCredentialWithSession(cmd, a, saved)
}

func (f *credentialFlags) printCredentialWithSession(cmd *cobra.Command, a *kit.App, saved sso.Saved) (err error) {
	f.Saved, f.Token, err = saved.Read()
	if err != nil {
		return err
	}
	f.CAFile = f.Saved.CAFile
	if f.Token == "" {
		return errSignedOut
	}
	subject := strings.Join([]string{f.project, f.cloud, f.reference, f.user}, "/")
	if reason := saved.RecentFailure(subject); reason != "" {
		return errors.New(reason)
	}
	config := f.WithoutCredentials(cmd, a)
	config.Token = f.Token
	c, err := client.New(config)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := f.Limit(cmd.Context())
	defer cancel()
	err = f.printCredential(ctx, cmd, a, c)
	// Refusals are not wrapped, because the usual advice about tokens is wrong here.
	switch refusal, _ := errors.AsType[*client.Problem](err); {
	case client.IsType(err, client.TypeUnauthenticated):
		return fmt.Errorf("%w (%s)", errSignedOut, refusal.Detail)
	case client.IsType(err, client.TypeForbidden):
		return errors.New(refusal.Detail)
	case classifyError(err) == credential.Away, classifyError(err) == credential.Pending:
		saved.RememberFailure(subject, err)
	}
	return err
}

// fetchWithVersion gets a token together with its version, which isCurrent later compares with the
// servers' version. It asks for the version first, so that a change between the two requests makes
// the token look outdated rather than current.
func (f *credentialFlags) fetchWithVersion(
	ctx context.Context, c *client.Client, wait bool,
) (credential.Credential, error) {
	version, err := c.CertificateSerial(ctx, f.options())
	if classifyError(err) == credential.Away {
		return credential.Credential{}, err
	}
	// Other errors are dropped, because they give no reason. The next request reports the failure
	// with its reason.
	found, err := f.fetch(ctx, c, wait)
	found.Version = version
	return found, err
}
