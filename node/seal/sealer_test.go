package seal

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/test/nodetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// failingKEK counts its uses, and fails if configured.
type failingKEK struct {
	KEK

	mu      sync.Mutex
	unwraps int
	broken  error
	version string
}

func (k *failingKEK) mood(broken error, version string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.broken = broken
	k.version = version
}

func (k *failingKEK) used() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.unwraps
}

func (k *failingKEK) Check(ctx context.Context) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return errors.Join(k.broken, k.KEK.Check(ctx))
}

func (k *failingKEK) Identify(ctx context.Context, clusterID string) (Identity, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	identity, err := k.KEK.Identify(ctx, clusterID)
	identity.Version = k.version
	return identity, errors.Join(k.broken, err)
}

func (k *failingKEK) Unwrap(ctx context.Context, clusterID string, wrapped, additional []byte) ([]byte, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.unwraps++
	if k.broken != nil {
		return nil, k.broken
	}
	return k.KEK.Unwrap(ctx, clusterID, wrapped, additional)
}

func TestSealerOpensOnce(t *testing.T) {
	t.Parallel()
	kek := &failingKEK{KEK: kekOf(t, keyOf("a"))}
	_, first := ringOf(t, kek.KEK, testCluster)
	_, second := ringOf(t, kek.KEK, testCluster)
	before := stateWith(t, first)
	v := NewSealer(nil, kek)
	_, err := v.Keyring(before)
	require.ErrorIs(t, err, node.ErrSealed, "whoever asks does not wait for a key-encryption key")
	require.NoError(t, v.Open(t.Context(), before))
	require.NoError(t, v.Open(t.Context(), before))
	ring, err := v.Keyring(before)
	require.NoError(t, err)
	require.Equal(t, 1, kek.used())

	after := stateWith(t, second)
	still, err := v.Keyring(after)
	require.NoError(t, err)
	require.Same(t, ring, still, "until the changed one is open, the one before serves")
	require.NoError(t, v.Open(t.Context(), after))
	other, err := v.Keyring(after)
	require.NoError(t, err)
	require.NotSame(t, ring, other)
	sealed, err := other.Seal("seed", "1", nil)
	require.NoError(t, err)
	_, err = ring.Open("seed", "1", sealed)
	require.ErrorIs(t, err, ErrOpen)
}

// A node that replays its log opens an outdated keyring, with which it could not decrypt current
// secrets. It must not lead until it has opened the latest one.
func TestSealerThatIsBehind(t *testing.T) {
	t.Parallel()
	kek := kekOf(t, keyOf("a"))
	s, leader := newSolo(t, kek)
	behind := NewSealer(nil, kek)
	require.NoError(t, behind.Open(t.Context(), s.View()))
	require.NoError(t, leader.Rotate(t.Context(), s, Requester{}))
	_, usable := behind.Usable(s.View())
	require.True(t, usable, "nothing is sealed again yet")
	settle(t, s, leader)
	reason, usable := behind.Usable(s.View())
	require.False(t, usable)
	require.Contains(t, reason, "is being opened")
	_, err := behind.Keyring(s.View())
	require.ErrorIs(t, err, node.ErrSealed)
	intact(t, s.View(), behind)
}

func TestSealerWithoutAKeyring(t *testing.T) {
	t.Parallel()
	state := stateWith(t, nil)
	v := NewSealer(nil, kekOf(t, keyOf("a")))
	_, ok := v.Usable(state)
	require.False(t, ok, "nobody has looked at the key yet")
	require.NoError(t, v.Open(t.Context(), state))
	_, err := v.Keyring(state)
	require.ErrorIs(t, err, node.ErrSealed)
	reason, ok := v.Usable(state)
	require.True(t, ok, "could make one: %s", reason)

	reason, ok = openSealer(t, state, kekOf(t, "no key")).Usable(state)
	require.False(t, ok)
	require.Contains(t, reason, "64 hex digits")
	reason, ok = openSealer(t, state).Usable(state)
	require.False(t, ok)
	require.Contains(t, reason, "none configured")
	_, ok = openSealer(t, state, kekOf(t, "no key"), kekOf(t, keyOf("a"))).Usable(state)
	require.True(t, ok, "one is enough")
}

// The sealer reports why its key is unavailable, until it is available again.
func TestSealerThatCannotOpen(t *testing.T) {
	t.Parallel()
	_, record := ringOf(t, kekOf(t, keyOf("a")), testCluster)
	state := stateWith(t, record)
	for name, tc := range map[string]struct {
		content *string
		want    error
	}{
		"another key":  {ptr(keyOf("b")), ErrNotWrapped},
		"no key":       {ptr("nonsense"), ErrKEK},
		"missing file": {nil, os.ErrNotExist},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "kek")
			if tc.content != nil {
				require.NoError(t, os.WriteFile(path, []byte(*tc.content), 0o600))
			}
			v := NewSealer(nil, fileKEK{path: path})
			require.ErrorIs(t, v.Open(t.Context(), state), tc.want)
			_, err := v.Keyring(state)
			require.ErrorIs(t, err, node.ErrSealed)
			require.ErrorIs(t, err, tc.want)
			reason, ok := v.Usable(state)
			require.False(t, ok)
			require.Contains(t, reason, "sealed")
			// corrected while running
			require.NoError(t, os.WriteFile(path, []byte(keyOf("a")), 0o600))
			require.NoError(t, v.Open(t.Context(), state))
			_, err = v.Keyring(state)
			require.NoError(t, err)
			require.NoError(t, os.Remove(path))
			require.NoError(t, v.Open(t.Context(), state))
			_, err = v.Keyring(state)
			require.NoError(t, err, "what is open stays open")
		})
	}
}

// One usable key is enough. The error names all keys that fail.
func TestOneUsableKEKIsEnough(t *testing.T) {
	t.Parallel()
	a := kekOf(t, keyOf("a"))
	b := kekOf(t, keyOf("b"))
	record, err := NewKeyring(t.Context(), testCluster, a, kekOf(t, "no key"), b)
	require.NoError(t, err)
	state := stateWith(t, record)
	require.Len(t, Wrapping(state), 2)
	for _, keks := range [][]KEK{{a}, {b}, {kekOf(t, "no key"), b}, {kekOf(t, keyOf("c")), a}} {
		require.NoError(t, NewSealer(nil, keks...).Open(t.Context(), state))
	}
	err = NewSealer(nil, kekOf(t, "no key"), kekOf(t, keyOf("c"))).Open(t.Context(), state)
	require.ErrorIs(t, err, ErrKEK)
	require.ErrorIs(t, err, ErrNotWrapped)
	_, err = NewKeyring(t.Context(), testCluster, kekOf(t, "no key"))
	require.ErrorIs(t, err, ErrKEK, "no keyring that nobody could open")
}

// Run retries automatically, and keeps the opened keyring while the key is unavailable.
func TestSealerRetriesUntilItOpens(t *testing.T) {
	t.Parallel()
	kek := &failingKEK{KEK: kekOf(t, keyOf("a")), broken: errors.New("input/output error")}
	_, record := ringOf(t, kek.KEK, testCluster)
	state := stateWith(t, record)
	v := NewSealer(slog.New(slog.NewTextHandler(t.Output(), nil)), kek)
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	running.Go(func() { _ = v.Run(ctx, func() *fsm.View { return state }) })
	require.Eventually(t, func() bool {
		_, err := v.Keyring(state)
		return errors.Is(err, kek.broken)
	}, 20*time.Second, time.Millisecond)
	require.Empty(t, v.Identities())
	kek.mood(nil, "")
	require.Eventually(t, func() bool {
		_, err := v.Keyring(state)
		return err == nil && len(v.Identities()) == 1 && len(v.Announced()) == 1
	}, 20*time.Second, time.Millisecond)
}

// The controller creates the keyring of a new cluster, once.
func TestControllerCreatesTheKeyring(t *testing.T) {
	t.Parallel()
	v := NewSealer(nil, kekOf(t, keyOf("a")))
	rival := NewSealer(nil, kekOf(t, keyOf("a")))
	// two concurrent controllers, as after a change of leader
	n := lead(t, t.TempDir(), v, v.Controller(), rival.Controller())
	ring, err := v.Keyring(n.View())
	require.NoError(t, err)
	require.NoError(t, rival.Open(t.Context(), n.View()))
	again, err := rival.Keyring(n.View())
	require.NoError(t, err)
	sealed, err := ring.Seal("seed", "1", []byte("x"))
	require.NoError(t, err)
	_, err = again.Open("seed", "1", sealed)
	require.NoError(t, err)
	require.Equal(t, 1, audits(n.View(), "keyring.install"), "installed twice")
}

func audits(view *fsm.View, action string) int {
	n := 0
	for a := range view.Audit(0) {
		if a.GetAction() == action {
			n++
		}
	}
	return n
}

func TestKeyringOutlivesARestart(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	path := kekFile(t, keyOf("a"), 0o600)
	v := NewSealer(nil, fileKEK{path: path})
	n := lead(t, folder, v, v.Controller())
	ring, err := v.Keyring(n.View())
	require.NoError(t, err)
	sealed, err := ring.Seal("seed", "1", []byte("x"))
	require.NoError(t, err)
	key := bytesOf(t, ring.keys[1])
	require.NoError(t, n.Close())

	searched := 0
	require.NoError(t, filepath.WalkDir(folder, func(path string, e fs.DirEntry, err error) error {
		// the keys are encrypted on disk
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		b, err := os.ReadFile(path) //nolint:gosec // the test's own folder
		noKey(t, b, key)
		noKey(t, b, unhex(t, keyOf("a")))
		searched += len(b)
		return err
	}))
	require.Greater(t, searched, 1000)
	v = NewSealer(nil, fileKEK{path: path})
	n = lead(t, folder, v, v.Controller())
	ring, err = v.Keyring(n.View())
	require.NoError(t, err)
	plain, err := ring.Open("seed", "1", sealed)
	require.NoError(t, err)
	require.Equal(t, "x", string(plain))
}

// lead starts a cluster of one on the folder and waits until it has a keyring.
func lead(t *testing.T, folder string, v *Sealer, controllers ...node.Controller) *node.Node {
	t.Helper()
	n := nodetest.Open(t, node.Config{
		DataDir: folder,
		Sealer:  v,
		Logger:  slog.New(slog.NewTextHandler(t.Output(), nil)),
	})
	var running sync.WaitGroup
	running.Go(func() { _ = v.Run(t.Context(), n.View) })
	t.Cleanup(running.Wait)
	n.Start(controllers...)
	if !n.HasState() {
		require.NoError(t, n.Bootstrap([]raft.Server{n.Server}))
	}
	require.Eventually(t, func() bool {
		_, err := v.Keyring(n.View())
		return n.Status().IsLeader && err == nil && n.Barrier(t.Context()) == nil
	}, 20*time.Second, 5*time.Millisecond)
	return n.Node
}

func ptr[T any](v T) *T { return &v }
