package funding

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/rpc"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// newFunding returns the signer at an endpoint.
func newFunding(t *testing.T, endpoint string) *External {
	t.Helper()
	f, err := FromExternal(endpoint, crypto.PubkeyToAddress(chaintest.AccountKey(1).PublicKey))
	require.NoError(t, err)
	f.RefusalPause = 0
	return f
}

// sign signs a transaction with this nonce.
func sign(ctx context.Context, f *External, nonce uint64) (*types.Transaction, error) {
	chainID := big.NewInt(chaintest.SimulatedChainID)
	return f.SignTx(ctx, types.NewTx(&types.DynamicFeeTx{
		ChainID:   chainID,
		Nonce:     nonce,
		To:        &chaintest.ContractAddress,
		Value:     chaintest.Ether(32),
		Data:      []byte{1, 2, 3},
		Gas:       400_000,
		GasTipCap: big.NewInt(5),
		GasFeeCap: big.NewInt(77),
	}), chainID)
}

func TestFundingFromExternal(t *testing.T) {
	t.Parallel()
	f := newFunding(t, chaintest.ServeSigner(t, &chaintest.Signer{Answer: chaintest.Honest}))
	signed, err := sign(t.Context(), f, 9)
	require.NoError(t, err)
	chain := types.LatestSignerForChainID(big.NewInt(chaintest.SimulatedChainID))
	from, err := types.Sender(chain, signed)
	require.NoError(t, err)
	require.Equal(t, f.Address(), from)
	require.Equal(t, uint64(9), signed.Nonce())
	require.Equal(t, []any{chaintest.Ether(32), big.NewInt(77), big.NewInt(5), []byte{1, 2, 3}},
		[]any{signed.Value(), signed.GasFeeCap(), signed.GasTipCap(), signed.Data()})
}

func TestFundingFromExternalSocket(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "s")
	f := newFunding(t, path)
	_, err := sign(t.Context(), f, 0)
	require.ErrorIs(t, err, ErrUnavailable)
	require.ErrorContains(t, err, path)

	for range 2 { // the signer can be restarted
		listener, server, err := rpc.StartIPCEndpoint(path,
			[]rpc.API{{Namespace: "account", Service: &chaintest.Signer{Answer: chaintest.Honest}}})
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			_, err = sign(t.Context(), f, 0)
			return err == nil
		}, 10*time.Second, time.Millisecond)
		require.NoError(t, listener.Close())
		server.Stop()
		require.Eventually(t, func() bool {
			_, err = sign(t.Context(), f, 0)
			return errors.Is(err, ErrUnavailable)
		}, 10*time.Second, time.Millisecond)
	}
}

func TestFundingFromExternalConfig(t *testing.T) {
	t.Parallel()
	otherAccount := [20]byte{1}
	for _, endpoint := range []string{
		"", "clef.ipc", "127.0.0.1:8550", "ws://u:geheim@h", "ftp://u:geheim@h", "http://",
		"http://u:geheim@h:%zz", "stdio",
	} {
		_, err := FromExternal(endpoint, otherAccount)
		require.ErrorIs(t, err, ErrConfig, endpoint)
		require.NotContains(t, err.Error(), "geheim")
	}
	_, err := FromExternal("http://h", [20]byte{})
	require.ErrorIs(t, err, ErrConfig)
	f, err := FromExternal("https://u:geheim@h/geheim?geheim", otherAccount)
	require.NoError(t, err)
	require.NotContains(t, fmt.Sprintf("%v %+v %#v %s", f, struct{ f any }{f}, f, f), "geheim")
	require.Equal(t, common.Address(otherAccount), f.Address())
}

// The URL's password is sent to the signer, but is in no error.
func TestErrorsDoNotContainThePassword(t *testing.T) {
	t.Parallel()
	server := rpc.NewServer()
	require.NoError(t, server.RegisterName("account", &chaintest.Signer{Answer: chaintest.Honest}))
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch _, password, _ := r.BasicAuth(); {
		case password != "geheim":
			http.Error(w, "who are you", http.StatusUnauthorized)
		case r.URL.Path == "/geheim/down":
			panic(http.ErrAbortHandler)
		case r.URL.Path == "/geheim/page":
			fmt.Fprint(w, "<html>")
		default:
			server.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(front.Close)
	host := strings.TrimPrefix(front.URL, "http://")
	_, err := sign(t.Context(), newFunding(t, "http://u:geheim@"+host+"/geheim"), 0)
	require.NoError(t, err)

	closed := porttest.Reserve(t)
	for url, says := range map[string]string{
		"http://u:geheimer@" + host:                                 "HTTP status 401",
		"http://u:geheim@" + host + "/geheim/down":                  "EOF",
		"http://u:geheim@" + host + "/geheim/page":                  "invalid character",
		"http://u:geheim@" + closed.String() + "/geheim":            "connection refused",
		"https://u:geheim@" + host + "/geheim":                      "HTTP response to HTTPS",
		"http://u:geheim@" + host + "/geheim/down?key=geheim#other": "EOF",
	} {
		_, err := sign(t.Context(), newFunding(t, url), 0)
		require.ErrorIs(t, err, ErrUnavailable, says)
		require.ErrorContains(t, err, says)
		require.NotContains(t, err.Error(), "geheim")
	}
}

func TestExternalSignerErrors(t *testing.T) {
	t.Parallel()
	long := "no\n\x1b[31m" + strings.Repeat("ö", 5_000)
	for name, c := range map[string]struct {
		answer func(context.Context, int, *types.Transaction) (*types.Transaction, error)
		is     error
		says   string
	}{
		"refusal": {
			func(context.Context, int, *types.Transaction) (*types.Transaction, error) {
				return nil, errors.New("request denied")
			}, ErrRefused, `responded "request denied"`,
		},
		"long refusal": {
			func(context.Context, int, *types.Transaction) (*types.Transaction, error) {
				return nil, errors.New(long)
			},
			ErrRefused, `responded "no [31mö`,
		},
		"nothing": {
			func(context.Context, int, *types.Transaction) (*types.Transaction, error) { return nil, nil },
			ErrRefused, "the response has no transaction",
		},
		"out of time": {
			func(context.Context, int, *types.Transaction) (*types.Transaction, error) { return nil, lateError{} },
			ErrUnavailable, "request timed out",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			_, err := sign(t.Context(), newFunding(t, chaintest.ServeSigner(t, &chaintest.Signer{Answer: c.answer})), 0)
			require.ErrorIs(t, err, c.is)
			require.ErrorContains(t, err, c.says)
			require.Less(t, len(err.Error()), 1_000)
			require.True(t, utf8.ValidString(err.Error()))
		})
	}
}

// lateError is the response of go-ethereum's servers after a timeout.
type lateError struct{}

func (lateError) Error() string  { return "request timed out" }
func (lateError) ErrorCode() int { return codeTimedOut }

func TestServerIsNotASigner(t *testing.T) {
	t.Parallel()
	front := httptest.NewServer(rpc.NewServer())
	t.Cleanup(front.Close)
	_, err := sign(t.Context(), newFunding(t, front.URL), 0)
	require.ErrorIs(t, err, ErrRefused)
	require.ErrorContains(t, err, "eth_signTransaction")
}

// While the signer hangs, calls time out and send no further requests.
func TestExternalSignerHangs(t *testing.T) {
	t.Parallel()
	asleep, wake := context.WithCancel(context.Background()) //nolint:usetesting // ends before the server's cleanup
	a := &chaintest.Signer{Answer: func(ctx context.Context, n int, tx *types.Transaction) (*types.Transaction, error) {
		if n == 1 {
			<-asleep.Done()
		}
		return chaintest.Honest(ctx, n, tx)
	}}
	f := newFunding(t, chaintest.ServeSigner(t, a))
	t.Cleanup(wake)
	f.timeout = 50 * time.Millisecond
	require.Eventually(t, func() bool { // a slow machine may not have connected in time
		_, err := sign(t.Context(), f, 0)
		require.ErrorIs(t, err, ErrUnavailable)
		return a.Asked.Load() == 1
	}, 10*time.Second, time.Millisecond)

	f.timeout = time.Hour
	for range 3 {
		_, err := sign(t.Context(), f, 1)
		require.ErrorIs(t, err, ErrUnavailable)
		require.ErrorContains(t, err, "an earlier request is still open")
	}
	require.Equal(t, int32(1), a.Asked.Load())
	wake()
	require.Eventually(t, func() bool {
		signed, err := sign(t.Context(), f, 2)
		return err == nil && signed.Nonce() == 2
	}, 10*time.Second, time.Millisecond)
}

func TestSignTxReturnsWhenTheContextEnds(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	asleep, wake := context.WithCancel(context.Background()) //nolint:usetesting // ends before the server's cleanup
	f := newFunding(t, chaintest.ServeSigner(t,
		&chaintest.Signer{Answer: func(context.Context, int, *types.Transaction) (*types.Transaction, error) {
			cancel()
			<-asleep.Done()
			return nil, errors.New("too late")
		}}))
	t.Cleanup(wake)
	f.timeout = time.Hour
	_, err := sign(ctx, f, 0)
	wake()
	require.ErrorIs(t, err, context.Canceled)
	require.NotErrorIs(t, err, ErrUnavailable)
	_, err = sign(ctx, f, 0)
	require.ErrorIs(t, err, context.Canceled)
}

func TestExternalSignerGetsOneRequestAtATime(t *testing.T) {
	t.Parallel()
	var now, most atomic.Int32
	f := newFunding(t, chaintest.ServeSigner(t,
		&chaintest.Signer{Answer: func(ctx context.Context, n int, tx *types.Transaction) (*types.Transaction, error) {
			most.Store(max(most.Load(), now.Add(1)))
			defer now.Add(-1)
			return chaintest.Honest(ctx, n, tx)
		}}))
	var g errgroup.Group
	for n := range uint64(30) {
		g.Go(func() error {
			signed, err := sign(t.Context(), f, n)
			if err == nil && signed.Nonce() != n {
				return fmt.Errorf("asked for nonce %d, got %d", n, signed.Nonce())
			}
			return err
		})
	}
	require.NoError(t, g.Wait())
	require.Equal(t, int32(1), most.Load())
}

func TestNoRequestsSoonAfterARefusal(t *testing.T) {
	t.Parallel()
	a := &chaintest.Signer{Answer: func(ctx context.Context, n int, tx *types.Transaction) (*types.Transaction, error) {
		if n == 1 {
			return nil, errors.New("not now")
		}
		return chaintest.Honest(ctx, n, tx)
	}}
	f := newFunding(t, chaintest.ServeSigner(t, a))
	f.RefusalPause = time.Hour
	for nonce := range uint64(3) {
		_, err := sign(t.Context(), f, nonce)
		require.ErrorIs(t, err, ErrRefused)
		require.ErrorContains(t, err, "not now")
	}
	require.Equal(t, int32(1), a.Asked.Load())
	f.refusedUntil = time.Now()
	_, err := sign(t.Context(), f, 0)
	require.NoError(t, err)
}
