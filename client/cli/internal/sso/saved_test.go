package sso

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/contexts"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func savedAs(t *testing.T, c contexts.Context) Saved {
	t.Helper()
	s := Saved{Path: filepath.Join(t.TempDir(), "config"), Name: "work", Servers: []string{"https://a"}}
	require.NoError(t, contexts.Update(t.Context(), s.Path, func(f *contexts.File) error {
		err := f.StoreToken(&c, "ended")
		f.Set(c)
		return err
	}))
	return s
}

func TestTenCommandsShareOneSignIn(t *testing.T) {
	t.Parallel()
	for _, outcome := range []error{nil, errors.New("canceled")} {
		s := savedAs(t, contexts.Context{Name: "work", Servers: []string{"https://a"}, SSO: true})
		results := make([]error, 10)
		var arrived, commands sync.WaitGroup
		arrived.Add(len(results))
		var browsers atomic.Int32
		signIn := func() (client.Token, error) {
			browsers.Add(1)
			arrived.Done()
			arrived.Wait()
			return "new", outcome
		}
		for i := range results {
			commands.Go(func() { results[i] = s.Renew(t.Context(), "ended", signIn, arrived.Done) })
		}
		commands.Wait()
		for _, err := range results {
			require.Equal(t, outcome == nil, err == nil, err)
		}
		if outcome == nil {
			require.NoError(t, s.Renew(t.Context(), "ended", signIn, nil), "a command that comes late")
		}
		require.EqualValues(t, 1, browsers.Load())
	}
}

func TestReplacedContextIsNeitherUsedNorOverwritten(t *testing.T) {
	t.Parallel()
	for _, c := range []contexts.Context{
		{Name: "work", Servers: []string{"https://a"}},
		{Name: "work", Servers: []string{"https://b"}, SSO: true},
		{Name: "other", Servers: []string{"https://a"}, SSO: true},
	} {
		s := savedAs(t, c)
		_, token, err := s.Read()
		require.ErrorContains(t, err, "run keysteward login work --sso --server https://a")
		require.Empty(t, token)
		require.Error(t, s.store(t.Context(), "new"))
	}
}

func TestFailedSignInOpensNoFurtherBrowser(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		s := savedAs(t, contexts.Context{Name: "work", Servers: []string{"https://a"}, SSO: true})
		opens := func(ctx context.Context, program int) (opened bool) {
			s.Program = program
			err := s.Renew(ctx, "ended", func() (client.Token, error) {
				opened = true
				return "", client.ErrSignInCanceled
			}, nil)
			require.ErrorContains(t, err, "canceled in the browser")
			return opened
		}
		interrupted, interrupt := context.WithCancel(t.Context())
		interrupt()
		require.True(t, opens(interrupted, 1))
		require.True(t, opens(t.Context(), 1), "Ctrl-C is no failure")
		require.False(t, opens(t.Context(), 1))
		require.False(t, opens(t.Context(), 2), "the next command of a script")
		time.Sleep(signInCooldown) //nolint:forbidigo // virtual time
		require.False(t, opens(t.Context(), 1), "a program that keeps trying")
		require.True(t, opens(t.Context(), 2))
		s.ForgetFailures()
		require.True(t, opens(t.Context(), 2))
	})
}

func TestSignInFailureIsSharedOnlyByEqualRequests(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		s := savedAs(t, contexts.Context{Name: "work", Servers: []string{"https://a"}, SSO: true})
		s.RememberFailure("eu", errors.New("no route"))
		require.Equal(t, "no route", s.RecentFailure("eu"))
		require.Empty(t, s.RecentFailure("us"))
		other := s
		other.Program++
		require.Empty(t, other.RecentFailure("eu"))
		time.Sleep(credentialCooldown) //nolint:forbidigo // virtual time
		require.Empty(t, s.RecentFailure("eu"))
	})
}
