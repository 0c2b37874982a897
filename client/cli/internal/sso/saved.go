package sso

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/contexts"
)

const lockRetryDelay = 50 * time.Millisecond

// Saved identifies the sign-in session that is stored in a context, by the name and servers that a
// kubeconfig passes to the plugin.
type Saved struct {
	// Path is the contexts file, and Name is the context's name.
	Path, Name string
	Servers    []string
	// Program is the process ID of the program that runs the plugin.
	Program int
}

// LoginCommand returns what a person runs to get this session.
func (s Saved) LoginCommand() string {
	return "keysteward login " + s.Name + " --sso --server " + strings.Join(s.Servers, ",")
}

// find returns the context. It fails if the context was replaced after the kubeconfig was written,
// because the new credential may be an admin's, or meant for other servers.
func (s Saved) find(file *contexts.File) (contexts.Context, error) {
	c, _ := file.Get(s.Name)
	if !c.SSO || !slices.Equal(c.Servers, s.Servers) {
		return c, fmt.Errorf("this kubeconfig requires you to sign in on this computer: run %s", s.LoginCommand())
	}
	return c, nil
}

// Read returns the context and its session, which is empty if there is none.
func (s Saved) Read() (contexts.Context, client.Token, error) {
	file, err := contexts.Read(s.Path)
	if err != nil {
		return contexts.Context{}, "", err
	}
	c, err := s.find(file)
	if err != nil || c.TokenFile == "" {
		return c, "", err
	}
	token, _ := client.ReadToken(c.TokenFile) // Signing in replaces a missing or damaged file.
	return c, token, nil
}

// Renew replaces a session that has ended. If several processes call Renew at the same time, one
// signs in, and the others wait and share its outcome.
func (s Saved) Renew(
	ctx context.Context, ended client.Token, signIn func() (client.Token, error), waiting func(),
) error {
	lock := flock.New(s.failureFile("sign-in"))
	defer lock.Close()
	first, err := lock.TryLock()
	if err == nil && !first {
		waiting()
		err = awaitLock(ctx, lock)
	}
	if err != nil {
		return fmt.Errorf("lock %s: %w: run %s", lock.Path(), err, s.LoginCommand())
	}
	switch _, token, err := s.Read(); {
	case err != nil:
		return err
	case token != "" && token != ended:
		return nil
	case !first:
		return fmt.Errorf("another command was already signing in, and that sign-in failed: run %s", s.LoginCommand())
	}
	if err := s.failedSignIn(); err != nil {
		return err
	}
	token, err := signIn()
	if err != nil {
		if ctx.Err() == nil { // After Ctrl-C, the person's next command may open the browser again.
			s.saveFailure(signInFailure, "", err)
		}
		return err
	}
	s.ForgetFailures()
	return s.store(ctx, token)
}

// awaitLock waits for the lock with a timeout, because the process that holds the lock may be
// suspended.
func awaitLock(ctx context.Context, lock *flock.Flock) error {
	ctx, cancel := context.WithTimeout(ctx, signInTimeout+time.Minute)
	defer cancel()
	_, err := lock.TryLockContext(ctx, lockRetryDelay)
	return err
}

func (s Saved) store(ctx context.Context, token client.Token) error {
	return contexts.Update(ctx, s.Path, func(file *contexts.File) error {
		c, err := s.find(file)
		if err != nil {
			return err
		}
		if err := file.StoreToken(&c, string(token)); err != nil {
			return err
		}
		kit.CopyCA(&c)
		file.Set(c)
		return nil
	})
}
