package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func withTokenFunc(token func(context.Context) (Token, error)) func(*Config) {
	return func(config *Config) {
		config.Token = ""
		config.TokenFunc = token
	}
}

func TestWrapperSeesEveryAttempt(t *testing.T) {
	t.Parallel()
	cluster := clienttest.StartTLS(t, 2)
	cluster.Lead(1)
	var seen []string
	c, _ := connect(t, cluster, func(config *Config) {
		config.CAFile = cluster.CAFile()
		config.WrapTransport = func(next http.RoundTripper) http.RoundTripper {
			return roundTripFunc(func(r *http.Request) (*http.Response, error) {
				seen = append(seen, origin(r.URL))
				return next.RoundTrip(r)
			})
		}
	})
	_, err := c.Pools(t.Context())
	require.NoError(t, err)
	require.Equal(t, cluster.URLs(), seen)

	_, err = New(Config{
		Servers: cluster.URLs(), WrapTransport: func(http.RoundTripper) http.RoundTripper { return nil },
	})
	require.ErrorContains(t, err, "WrapTransport returned nil")
}

func TestSlowTokenFuncIsNotBlamedOnTheServer(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 2)
		c, _ := connect(t, cluster, withTokenFunc(func(context.Context) (Token, error) {
			<-time.After(2 * silentAfter)
			return clienttest.Token, nil
		}))
		c.config.Trouble = func(err error) { t.Error(err) }
		_, err := c.Pools(t.Context())
		require.NoError(t, err)
		require.Len(t, cluster.Requests(), 1)
	})
}

func TestFailedTokenFuncEndsTheCall(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		cluster := clienttest.Start(t, 2)
		for want, token := range map[string]func(context.Context) (Token, error){
			"vault is down":     func(context.Context) (Token, error) { return "", errors.New("vault is down") },
			"empty token":       func(context.Context) (Token, error) { return "", nil },
			"character 2":       func(context.Context) (Token, error) { return "a\nb", nil },
			"deadline exceeded": func(ctx context.Context) (Token, error) { <-ctx.Done(); return "", ctx.Err() },
		} {
			c, _ := connect(t, cluster, withTokenFunc(token))
			_, _, err := c.Allocate(t.Context(), ask("a", 1), 0)
			require.ErrorIs(t, err, ErrToken)
			require.ErrorContains(t, err, want)
			require.NotErrorIs(t, err, ErrOutcomeUnknown)

			_, err = New(Config{Servers: cluster.URLs(), Token: "a", TokenFunc: token})
			require.ErrorContains(t, err, "set only one")
		}
		require.Empty(t, cluster.Requests())
	})
}

func TestErrorPageShowsNoTokenThatHasSinceChanged(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		http.Error(w, "no route for "+r.Header.Get("Authorization")[len("Bearer "):], http.StatusNotFound)
		return true
	}
	calls := 0
	c, _ := connect(t, cluster, withTokenFunc(func(context.Context) (Token, error) {
		calls++
		return Token(fmt.Sprintf("rotating-token-%d", calls)), nil
	}))
	_, err := c.Pools(t.Context())
	require.ErrorContains(t, err, "no route for")
	require.NotContains(t, err.Error(), "rotating-token")
}

func TestFakeClusterPaysForAPool(t *testing.T) {
	t.Parallel()
	const owner = "0x1111111111111111111111111111111111111111"
	c, _ := connect(t, clienttest.Start(t, 1))
	_, err := c.Pool("team").Put(t.Context(), wire.PoolSpec{
		Namespaces: []string{"team"}, Payer: wire.PoolSpecPayerPayerCluster, WithdrawalAddress: owner,
	})
	require.NoError(t, err)
	pod := AllocateOptions{Namespace: "team", Pod: "a", PodUID: "uid-a", Keys: 1, Pool: "team"}
	set, err := c.AllocateKeys(t.Context(), pod, nil)
	require.NoError(t, err)
	defer set.Zero()
	var credentials []string
	for deposit, err := range c.Deposits(t.Context(), "") {
		require.NoError(t, err)
		credentials = append(credentials, deposit.WithdrawalCredentials)
	}
	require.Equal(t, []string{"0x010000000000000000000000" + owner[2:]}, credentials)
}
