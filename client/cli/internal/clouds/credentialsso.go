package clouds

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/cli/internal/sso"
	"github.com/keysteward/keysteward/client/contexts"
	"github.com/keysteward/keysteward/client/credential"
)

var errSignedOut = errors.New("you are not signed in")

// unseenTimeout limits the wait while a shell completes a word, because the shell then accepts no input.
const unseenTimeout = 3 * time.Second

// runSignedIn answers kubectl with a person's session, and renews the session if it has ended.
func (f *credentialFlags) runSignedIn(cmd *cobra.Command, a *kit.App) error {
	saved := sso.Saved{Path: contexts.Path(a.LookupEnv), Name: f.ssoContext, Servers: f.Servers, Program: os.Getppid()}
	info, _ := a.LookupEnv(credential.ExecInfo)
	completes := credential.IsInteractive(info) && kit.IsDiscarded(cmd.ErrOrStderr())
	if completes && !cmd.Flags().Changed("timeout") {
		f.Timeout = unseenTimeout
	}
	err := f.answerWithSession(cmd, a, saved)
	if !errors.Is(err, errSignedOut) {
		return err
	}
	// The input decides nothing: it is a pipe in "cat pod.yaml | kubectl apply -f -", and a terminal while a shell completes a word.
	if !a.Terminal(cmd.ErrOrStderr()) {
		return fmt.Errorf("%w: run %s", err, saved.LoginCommand())
	}
	signIn := func() (client.Token, error) { return f.browser.SignIn(cmd.Context(), cmd, a, &f.Connection) }
	waiting := func() { printNotes(cmd, "waiting for the sign-in that another command has begun") }
	if err := saved.Renew(cmd.Context(), f.Token, signIn, waiting); err != nil {
		return err
	}
	return f.answerWithSession(cmd, a, saved)
}

func (f *credentialFlags) answerWithSession(cmd *cobra.Command, a *kit.App, saved sso.Saved) (err error) {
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
	err = f.answer(ctx, cmd, a, c)
	// Refusals are not wrapped, because the usual advice about tokens is wrong here.
	switch refusal, _ := errors.AsType[*client.Problem](err); {
	case client.IsType(err, client.TypeUnauthenticated):
		return fmt.Errorf("%w (%s)", errSignedOut, refusal.Detail)
	case client.IsType(err, client.TypeForbidden):
		return errors.New(refusal.Detail)
	case meaning(err) == credential.Away, meaning(err) == credential.Pending:
		saved.RememberFailure(subject, err)
	}
	return err
}

// fetchWithVersion gets a token, and the version by which the plugin later sees whether the token is still right. It asks for the
// version first, so that a change in between makes the token look outdated.
func (f *credentialFlags) fetchWithVersion(ctx context.Context, c *client.Client, wait bool) (credential.Credential, error) {
	version, err := c.CertificateSerial(ctx, f.options())
	if meaning(err) == credential.Away {
		return credential.Credential{}, err
	}
	// Other errors are dropped, because only the answer to the next request has their reason.
	found, err := f.fetch(ctx, c, wait)
	found.Version = version
	return found, err
}
