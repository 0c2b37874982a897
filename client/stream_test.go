package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/test/porttest"
)

// streams returns a client with a short request timeout.
func streams(t *testing.T, answer http.HandlerFunc) *Client {
	t.Helper()
	server := porttest.NewServer(t, answer)
	t.Cleanup(server.Close)
	c, err := New(Config{
		Servers:        []string{server.URL},
		RequestTimeout: 300 * time.Millisecond,
		BackoffMin:     time.Millisecond,
		BackoffMax:     time.Millisecond,
		RetryFor:       20 * time.Second,
		Dial:           porttest.Dialer(t),
	})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// pace waits a moment, or until the request ends.
func pace(r *http.Request, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-r.Context().Done():
	}
}

// A stream has no time limit while data moves.
func TestSlowStreamHasNoTimeLimit(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		var asked atomic.Int32
		c := streams(t, func(w http.ResponseWriter, r *http.Request) {
			asked.Add(1)
			w.Header().Set("Content-Type", backup.MediaType)
			for range 12 {
				_, _ = w.Write([]byte("x"))
				_ = http.NewResponseController(w).Flush()
				pace(r, 60*time.Millisecond)
			}
		})
		var got bytes.Buffer
		require.NoError(t, c.Backup(t.Context(), false, func(string) (io.Writer, error) {
			got.Reset()
			return &got, nil
		}))
		require.Equal(t, "xxxxxxxxxxxx", got.String())
		require.Equal(t, int32(1), asked.Load())
	})
}

// A stalled stream starts over.
func TestStalledStreamStartsOver(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		var asked atomic.Int32
		c := streams(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", backup.MediaType)
			_, _ = w.Write([]byte("x"))
			_ = http.NewResponseController(w).Flush()
			if asked.Add(1) == 1 {
				pace(r, time.Minute)
			}
		})
		var got bytes.Buffer
		begun := 0
		require.NoError(t, c.Backup(t.Context(), true, func(string) (io.Writer, error) {
			begun++
			got.Reset()
			return &got, nil
		}))
		require.Equal(t, "x", got.String())
		require.Equal(t, 2, begun)
	})
}

func TestStreamWithOtherContent(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		c := streams(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("<html>")) })
		err := c.Backup(t.Context(), false, func(string) (io.Writer, error) { return io.Discard, nil })
		require.ErrorIs(t, err, ErrAnswer)
	})
}

var errDisk = errors.New("the disk is full")

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errDisk }

// A local error ends the call at once, and is returned unchanged.
func TestStreamToFullDisk(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		var asked atomic.Int32
		c := streams(t, func(w http.ResponseWriter, _ *http.Request) {
			asked.Add(1)
			w.Header().Set("Content-Type", backup.MediaType)
			_, _ = w.Write([]byte("x"))
		})
		require.ErrorIs(t, c.Backup(t.Context(), false, func(string) (io.Writer, error) {
			return fullDisk{}, nil
		}), errDisk)
		require.ErrorIs(t, c.Backup(t.Context(), false, func(string) (io.Writer, error) {
			return nil, errDisk
		}), errDisk)
		require.Equal(t, int32(2), asked.Load())
		_, err := c.RestoreBackup(t.Context(), RestoreOptions{}, func() (io.ReadCloser, int64, error) {
			return nil, 0, errDisk
		})
		require.ErrorIs(t, err, errDisk)
		require.Equal(t, int32(2), asked.Load())
	})
}

// The time limit for restoring begins when the body is sent.
func TestRestoreOutlastsRequestTimeout(t *testing.T) {
	t.Parallel()
	porttest.InVirtualTime(t, func(t *testing.T) {
		stuck := atomic.Bool{}
		finished := make(chan struct{})
		c := streams(t, func(w http.ResponseWriter, r *http.Request) {
			if stuck.Load() {
				<-finished // a handler that does not read is not notified
				return
			}
			_, _ = io.Copy(io.Discard, r.Body)
			pace(r, 700*time.Millisecond)
			_, _ = w.Write([]byte(`{"number":4}`))
		})
		defer close(finished)
		content := bytes.Repeat([]byte("x"), 8<<20) // more than buffers hold
		open := func() (io.ReadCloser, int64, error) {
			return io.NopCloser(bytes.NewReader(content)), int64(len(content)), nil
		}
		done, err := c.RestoreBackup(t.Context(), RestoreOptions{}, open)
		require.NoError(t, err)
		require.Equal(t, int64(4), done.Number)
		stuck.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		_, err = c.RestoreBackup(ctx, RestoreOptions{}, open)
		require.ErrorIs(t, err, ErrOutcomeUnknown)
		require.NoError(t, ctx.Err(), "the call ends before the context")
	})
}
