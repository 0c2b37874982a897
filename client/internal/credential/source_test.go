package credential

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// start is in whole seconds, as in certificates.
var start = time.Unix(1_800_000_000, 0).UTC()

func issue(t testing.TB, from time.Time, life time.Duration) Credential {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "alice"}, NotBefore: from, NotAfter: from.Add(life),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	raw, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	c, err := newCredential(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw}), "")
	require.NoError(t, err)
	return c
}

var (
	errUnreachable = errors.New("no server answers")
	errPending     = errors.New("there is none yet")
	errGone        = errors.New("it is terminated")
	errMistake     = errors.New("no token file")
)

// bench is a source with a fake cluster and clock.
type bench struct {
	*Source

	now        time.Time
	gives      Credential
	currentErr error // at what is the newest
	fails      error // without waiting
	awaits     error // with waiting
	asked      []bool
	looked     int // whether there is another one
	warned     []error
}

func newBench(t *testing.T) *bench {
	t.Helper()
	cache, err := OpenCache(filepath.Join(t.TempDir(), "credentials"), "alice")
	require.NoError(t, err)
	b := &bench{now: start, gives: issue(t, start.Add(-time.Minute), time.Hour)}
	b.Source = &Source{
		Cache: cache, For: 5 * time.Minute, Now: func() time.Time { return b.now },
		Warn: func(err error) { b.warned = append(b.warned, err) },
		Means: func(err error) Meaning {
			return map[error]Meaning{errUnreachable: Away, errPending: Pending, errGone: Gone}[err]
		},
		Current: func(_ context.Context, c Credential) (bool, error) {
			b.looked++
			return bytes.Equal(c.Key, b.gives.Key), b.currentErr
		},
		Fetch: func(_ context.Context, wait bool) (Credential, error) {
			b.asked = append(b.asked, wait)
			if err := map[bool]error{false: b.fails, true: b.awaits}[wait]; err != nil {
				return Credential{}, err
			}
			return b.gives, nil
		},
	}
	return b
}

func (b *bench) get(t *testing.T) (Credential, time.Time) {
	t.Helper()
	c, until, err := b.Get(t.Context())
	require.NoError(t, err)
	require.True(t, until.After(b.now), "or client-go would ask with every request")
	require.True(t, until.Before(c.NotAfter))
	return c, until
}

func TestCachedCredentialIsUsed(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	first, until := b.get(t)
	require.Equal(t, start.Add(5*time.Minute), until)
	b.gives = issue(t, start, time.Hour)
	b.now = start.Add(5*time.Minute - minReportedLifetime)
	again, until := b.get(t)
	require.Equal(t, first, again)
	require.Equal(t, start.Add(5*time.Minute), until, "of the first")
	require.Equal(t, []int{1, 0}, []int{len(b.asked), b.looked})

	b.now = start.Add(5 * time.Minute)
	again, until = b.get(t)
	require.Equal(t, b.gives, again, "a rotated key is picked up")
	require.Equal(t, start.Add(10*time.Minute), until)
	require.Equal(t, []bool{true, false}, b.asked)
}

// The newest certificate is not disclosed again.
func TestUnchangedCertificateIsFetchedOnce(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	first, _ := b.get(t)
	for i := range 3 {
		b.now = b.now.Add(5 * time.Minute)
		again, until := b.get(t)
		require.Equal(t, first, again)
		require.Equal(t, b.now.Add(5*time.Minute), until)
		require.Equal(t, []int{1, i + 1}, []int{len(b.asked), b.looked})
	}
}

func TestRequestsWhenRenewalIsDue(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.For = time.Hour
	b.gives = issue(t, start, 30*time.Minute)
	_, until := b.get(t)
	require.Equal(t, start.Add(20*time.Minute), until, "two thirds of its life")

	b.now = until
	_, until = b.get(t)
	require.Equal(t, 1, b.looked)
	require.Equal(t, b.now.Add(time.Minute), until, "it is not renewed yet")
	b.now = start.Add(29*time.Minute + 40*time.Second)
	_, until = b.get(t)
	require.Equal(t, start.Add(30*time.Minute-expiryMargin), until)
}

func TestCacheIsUsedWhileClusterIsUnreachable(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	first, _ := b.get(t)
	b.currentErr = errUnreachable
	b.awaits = errUnreachable
	b.now = start.Add(6 * time.Minute)
	kept, until := b.get(t)
	require.Equal(t, first, kept)
	require.Equal(t, b.now.Add(30*time.Second), until)
	require.Equal(t, []error{errUnreachable}, b.warned)
	b.now = b.now.Add(29 * time.Second)
	_, _ = b.get(t)
	require.Equal(t, 1, b.looked, "it is left alone for a while")
	b.now = b.now.Add(time.Second)
	_, _ = b.get(t)
	require.Equal(t, 2, b.looked)

	b.now = first.NotAfter
	_, _, err := b.Get(t.Context())
	require.ErrorIs(t, err, errUnreachable)
	require.Equal(t, []bool{true, true}, b.asked, "there is nothing to serve, so it waits")
}

func TestRejectionsAndLocalErrors(t *testing.T) {
	t.Parallel()
	tests := []struct {
		name    string
		fails   error
		removed bool
		asks    int
	}{
		{"terminated", errGone, true, 2},
		{"a new generation that has none yet", errPending, true, 3},
		{"no token file", errMistake, false, 2},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			b := newBench(t)
			_, _ = b.get(t)
			b.now = start.Add(6 * time.Minute)
			b.fails = test.fails
			b.awaits = test.fails
			b.gives = issue(t, start, time.Hour)
			c, _, err := b.Get(t.Context())
			require.ErrorIs(t, err, test.fails)
			require.Zero(t, c)
			require.Len(t, b.asked, test.asks)
			_, exists := b.Cache.load()
			require.NotEqual(t, test.removed, exists)
		})
	}
}

func TestWaitsForTheNewGeneration(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	_, _ = b.get(t)
	b.now = start.Add(6 * time.Minute)
	b.fails = errPending
	b.gives = issue(t, start.Add(6*time.Minute), time.Hour)
	c, _ := b.get(t)
	require.Equal(t, b.gives, c)
	require.Equal(t, []bool{true, false, true}, b.asked)
}

func TestWithoutACache(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	b.Cache = nil
	b.For = 0
	for range 2 {
		_, until, err := b.Get(t.Context())
		require.NoError(t, err)
		require.Equal(t, start.Add(minReportedLifetime), until)
	}
	require.Equal(t, []bool{true, true}, b.asked)
}

func TestClockThatWentBack(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	_, _ = b.get(t)
	b.now = start.Add(-time.Second)
	_, _ = b.get(t)
	require.Equal(t, 1, b.looked)
}

// Concurrent kubectls send one request.
func TestConcurrentCallsSendOneRequest(t *testing.T) {
	t.Parallel()
	var asked atomic.Int32
	folder := filepath.Join(t.TempDir(), "c")
	gives := issue(t, time.Now().Add(-time.Minute), time.Hour)
	var wait sync.WaitGroup
	for range 16 {
		wait.Go(func() {
			cache, err := OpenCache(folder, "alice")
			if err != nil {
				panic(err)
			}
			s := &Source{Cache: cache, For: time.Minute, Fetch: func(context.Context, bool) (Credential, error) {
				asked.Add(1)
				return gives, nil
			}}
			if c, _, err := s.Get(t.Context()); err != nil || !bytes.Equal(c.Key, gives.Key) {
				panic(fmt.Sprint(c, err))
			}
		})
	}
	wait.Wait()
	require.EqualValues(t, 1, asked.Load())
}

func TestLockedCacheIsBypassed(t *testing.T) {
	t.Parallel()
	b := newBench(t)
	unlock, err := b.Cache.lock(t.Context())
	require.NoError(t, err)
	defer unlock()
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, _, err = b.Get(ctx)
	require.NoError(t, err, "the cache is optional")
	require.Len(t, b.warned, 1)
	require.ErrorIs(t, b.warned[0], ErrCache)
}

func TestExecInfoIsParsed(t *testing.T) {
	t.Parallel()
	tests := map[string]string{
		"": "",
		`{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","spec":{"interactive":false}}`: "",

		`{"apiVersion":"client.authentication.k8s.io/v1beta1","kind":"ExecCredential"}`: "v1beta1",
		`{"apiVersion":"client.authentication.k8s.io/v1","kind":"TokenReview"}`:         "TokenReview",
		`{}`: "set apiVersion: client.authentication.k8s.io/v1",
		`x`:  "invalid JSON",
	}
	for text, says := range tests {
		err := CheckExecInfo(text)
		if says == "" {
			require.NoError(t, err)
			continue
		}
		require.ErrorIs(t, err, ErrExecInfo)
		require.ErrorContains(t, err, says)
	}
}

func TestKubeconfigsWithoutACertificate(t *testing.T) {
	t.Parallel()
	const rest = `,"contexts":[{"name":"a",` +
		`"context":{"cluster":"a","user":"a"}}],"users":[{"name":"a","user":{"token":"t"}}]}`
	for _, text := range []string{"", "{", "a", `{"current-context":"b"` + rest, `{"current-context":"a"` + rest} {
		_, err := FromKubeconfig([]byte(text))
		require.ErrorIs(t, err, ErrKubeconfig, text)
	}
}

func TestCredentialIsRedacted(t *testing.T) {
	t.Parallel()
	c := issue(t, start, time.Hour)
	var log bytes.Buffer
	slog.New(slog.NewTextHandler(&log, nil)).Info("x", "c", c)
	text, err := json.Marshal(map[string]any{"c": c})
	require.NoError(t, err)
	for _, shown := range []string{
		fmt.Sprintf("%v %+v %#v %s %x", c, c, c, c, c), fmt.Sprint([]Credential{c}), log.String(), string(text),
	} {
		require.Contains(t, shown, "[redacted]")
		require.NotContains(t, shown, "PRIVATE")
	}
}
