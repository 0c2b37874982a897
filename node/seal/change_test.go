package seal

import (
	"context"
	"encoding/hex"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node"
)

// solo is a leader that applies commands immediately.
type solo struct {
	*fsmtest.State
	t      *testing.T
	before func() // called before the next command is applied
}

func (s *solo) Propose(_ context.Context, cmd *fsmpb.Command) (any, error) {
	if before := s.before; before != nil {
		s.before = nil
		before()
	}
	defer func() { require.NoError(s.t, s.View().Check()) }()
	return s.Apply(cmd)
}

func (s *solo) do(cmd *fsmpb.Command) {
	s.t.Helper()
	_, err := s.Propose(s.t.Context(), cmd)
	require.NoError(s.t, err)
}

// newSolo returns a leader with a keyring for these keys, an encrypted seed, two imported keys, and
// a logical cloud.
func newSolo(t *testing.T, keks ...KEK) (*solo, *Sealer) {
	t.Helper()
	s := &solo{t: t, State: &fsmtest.State{Machine: fsm.New()}}
	s.BeginAs("n1-a", testCluster)
	v := NewSealer(nil, keks...)
	_, err := v.maintainOnce(t.Context(), s)
	require.NoError(t, err)
	ring, err := v.Keyring(s.View())
	require.NoError(t, err)
	seed, err := ring.Seal(KindSeed, SeedID, []byte("the seed"))
	require.NoError(t, err)
	s.do(fsmpb.NewCommand(&fsmpb.InstallSeed{Sealed: seed, Fingerprint: "f"}))
	s.bring(ring, 1)
	s.bring(ring, 2)
	s.describe(ring)
	return s, v
}

func pubkeyOf(n byte) []byte { return append(make([]byte, fsm.PubkeyLength-1), n) }

func (s *solo) bring(ring *Keyring, n byte) {
	s.t.Helper()
	sealed, err := ring.Seal(KindKey, hex.EncodeToString(pubkeyOf(n)), []byte{n, n, n})
	require.NoError(s.t, err)
	s.do(&fsmpb.Command{KeyringRestore: RestoreOf(s.View()), Body: fsmpb.BodyOf(&fsmpb.ImportKeys{
		Keys: []*fsmpb.ImportedKey{{Pubkey: pubkeyOf(n), Sealed: sealed}},
	})})
}

// announce records a member's key-encryption keys.
func (s *solo) announce(id string, keks ...KEK) {
	s.t.Helper()
	v := NewSealer(nil, keks...)
	v.identify(s.t.Context(), s.View())
	s.do(fsmpb.NewCommand(&fsmpb.SetMember{
		Member: &fsmpb.Member{NodeId: id, RaftAddress: "r", Keys: v.Announced()},
	}))
}

// intact requires that a sealer can decrypt all secrets in the state.
func intact(t *testing.T, view *fsm.View, v *Sealer) {
	t.Helper()
	require.NoError(t, v.Open(t.Context(), view))
	ring, err := v.Keyring(view)
	require.NoError(t, err)
	plain, err := ring.Open(KindSeed, SeedID, view.Secret(fsm.SecretSeed).GetSealed())
	require.NoError(t, err)
	require.Equal(t, "the seed", string(plain))
	for k := range view.Keys(nil) {
		plain, err := ring.Open(KindKey, hex.EncodeToString(k.GetPubkey()), k.GetSealed())
		require.NoError(t, err)
		require.Equal(t, k.GetPubkey()[fsm.PubkeyLength-1], plain[0])
	}
	requireClouds(t, view, ring)
}

// settle runs the controller's steps until none is necessary.
func settle(t *testing.T, s *solo, v *Sealer) (passes int) {
	t.Helper()
	for more := true; more; passes++ {
		var err error
		more, err = v.maintainOnce(t.Context(), s)
		require.NoError(t, err)
	}
	return passes
}

func idOf(t *testing.T, kek KEK) string {
	t.Helper()
	identity, err := kek.Identify(t.Context(), testCluster)
	require.NoError(t, err)
	return identity.ID
}

// Rotation re-encrypts all secrets with a new data key and deletes the old one.
func TestDataKeyRotation(t *testing.T) {
	t.Parallel()
	kek := kekOf(t, keyOf("a"))
	s, v := newSolo(t, kek)
	old, err := v.Keyring(s.View())
	require.NoError(t, err)
	require.NoError(t, v.Rotate(t.Context(), s, Requester{Caller: &fsmpb.Caller{Name: "ann"}}))
	intact(t, s.View(), v)
	intact(t, s.View(), NewSealer(nil, kek)) // as after a restart, before the re-encryption
	settle(t, s, v)
	seal := s.View().Meta().GetSeal()
	require.EqualValues(t, 2, seal.GetOldestVersion())
	require.EqualValues(t, 6, seal.GetVersions()[0].GetRecords())
	intact(t, s.View(), v)
	intact(t, s.View(), NewSealer(nil, kek))
	_, err = old.Open(KindSeed, SeedID, s.View().Secret(fsm.SecretSeed).GetSealed())
	require.ErrorIs(t, err, ErrOpen)
	require.Equal(t, 1, audits(s.View(), "keyring.rotate"))
	require.Equal(t, 1, audits(s.View(), "keyring.prune"))
	require.Equal(t, 1, audits(s.View(), "keyring.reseal"), "one record for all")
}

// A data key is rotated automatically after its maximum use or age.
func TestDataKeyRotationIsAutomatic(t *testing.T) {
	t.Parallel()
	s, v := newSolo(t, kekOf(t, keyOf("a")))
	require.Equal(t, 1, settle(t, s, v), "there is nothing to do")
	v.maxUses = 7
	require.Equal(t, 1, settle(t, s, v), "6 uses")
	v.maxUses = 6
	_, err := v.maintainOnce(t.Context(), s)
	require.NoError(t, err)
	require.EqualValues(t, 2, s.View().Meta().GetSeal().GetCurrentVersion(), "used up")
	v.maxUses = defaultMaxUses
	settle(t, s, v)

	v.maxAge = time.Minute
	s.do(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 59_000}))
	require.Equal(t, 1, settle(t, s, v))
	s.do(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 1000}))
	settle(t, s, v)
	require.EqualValues(t, 3, s.View().Meta().GetSeal().GetOldestVersion(), "too old")
	intact(t, s.View(), v)
}

func TestKEKIsAdded(t *testing.T) {
	t.Parallel()
	a := kekOf(t, keyOf("a"))
	b := kekOf(t, keyOf("b"))
	c := kekOf(t, keyOf("c"))
	s, _ := newSolo(t, a)
	v := NewSealer(nil, a, b) // after a restart with one more --seal
	require.NoError(t, v.Add(t.Context(), s, Requester{}, idOf(t, b), false))
	require.NoError(t, v.Add(t.Context(), s, Requester{}, idOf(t, b), false), "a repeat changes nothing")
	require.Equal(t, 1, audits(s.View(), "keyring.add"))
	intact(t, s.View(), NewSealer(nil, b))
	intact(t, s.View(), NewSealer(nil, a))

	require.ErrorIs(t, v.Add(t.Context(), s, Requester{}, idOf(t, c), false), ErrUnknownKey)
	s.announce("n2-b", c)
	err := v.Add(t.Context(), s, Requester{}, idOf(t, c), false)
	require.ErrorIs(t, err, ErrCannotWrap, "only another member has it")
	require.ErrorContains(t, err, "--seal of this node")
	err = NewSealer(nil, c).Add(t.Context(), s, Requester{}, idOf(t, c), false)
	require.ErrorIs(t, err, node.ErrSealed, "who is sealed can not let itself in")
}

// A removed key cannot decrypt later secrets, not even together with an old backup.
func TestRemovedKEKDecryptsNoLaterSecret(t *testing.T) {
	t.Parallel()
	a := kekOf(t, keyOf("a"))
	b := kekOf(t, keyOf("b"))
	s, v := newSolo(t, a, b)
	stolen := s.View() // a backup
	oldRoot, err := decryptKeyring(t.Context(), testCluster, stolen.Secret(fsm.SecretKeyring).GetSealed(), []KEK{a})
	require.NoError(t, err)

	require.ErrorIs(t, v.Remove(t.Context(), s, Requester{}, "file:00", false), ErrUnknownKey)
	s.announce("n1-a", a, b)
	s.announce("n2-b", a)
	err = v.Remove(t.Context(), s, Requester{}, idOf(t, a), false)
	require.ErrorIs(t, err, ErrLockedOut)
	require.ErrorContains(t, err, "n2-b")
	require.ErrorIs(t, NewSealer(nil, a).Remove(t.Context(), s, Requester{}, idOf(t, a), true), ErrCannotWrap,
		"who has not the others can not wrap a new root key for them")
	s.announce("n2-b", a, b)
	require.NoError(t, v.Remove(t.Context(), s, Requester{}, idOf(t, a), false))
	settle(t, s, v)
	require.ErrorIs(t, v.Remove(t.Context(), s, Requester{}, idOf(t, b), true), ErrLastKey)

	intact(t, s.View(), v)
	intact(t, s.View(), NewSealer(nil, b))
	require.ErrorIs(t, NewSealer(nil, a).Open(t.Context(), s.View()), ErrNotWrapped)
	now, err := decodeRecord(s.View().Secret(fsm.SecretKeyring).GetSealed())
	require.NoError(t, err)
	_, err = decrypt(oldRoot.root, now.Keys, now.additionalData(testCluster))
	require.ErrorIs(t, err, ErrOpen, "the old root key")
	_, err = decrypt(make([]byte, KeySize), now.Keys, now.additionalData(testCluster))
	require.ErrorIs(t, err, ErrOpen, "a root key that was forgotten instead of made")
	_, err = oldRoot.Open(KindSeed, SeedID, s.View().Secret(fsm.SecretSeed).GetSealed())
	require.ErrorIs(t, err, ErrOpen, "the old data key")
	intact(t, stolen, NewSealer(nil, a)) // an old backup stays readable, as documented

	require.Equal(t, []string{idOf(t, a)}, Removed(s.View()))
	require.ErrorIs(t, v.Add(t.Context(), s, Requester{}, idOf(t, a), false), ErrRemoved, "it may have leaked")
	require.NoError(t, v.Add(t.Context(), s, Requester{}, idOf(t, a), true))
	require.Empty(t, Removed(s.View()))
}

// A member that has not applied a removal yet cannot encrypt for the removed key.
func TestRemovedKEKGetsNoNewSecrets(t *testing.T) {
	t.Parallel()
	a := kekOf(t, keyOf("a"))
	b := kekOf(t, keyOf("b"))
	s, v := newSolo(t, a, b)
	late, err := v.Keyring(s.View())
	require.NoError(t, err)
	require.NoError(t, v.Remove(t.Context(), s, Requester{}, idOf(t, a), true))
	sealed, err := late.Seal(KindKey, hex.EncodeToString(pubkeyOf(9)), []byte{9})
	require.NoError(t, err)
	_, err = s.Propose(t.Context(), fsmpb.NewCommand(&fsmpb.ImportKeys{
		Keys: []*fsmpb.ImportedKey{{Pubkey: pubkeyOf(9), Sealed: sealed}},
	}))
	require.ErrorIs(t, err, fsm.Refused(fsm.StaleSeal))
}

// Concurrent changes do not revert each other.
func TestConcurrentKeyringChangesAreAllKept(t *testing.T) {
	t.Parallel()
	a := kekOf(t, keyOf("a"))
	b := kekOf(t, keyOf("b"))
	s, v := newSolo(t, a)
	other := NewSealer(nil, a, b)
	s.before = func() { require.NoError(t, other.Add(t.Context(), s, Requester{}, idOf(t, b), false)) }
	require.NoError(t, v.Rotate(t.Context(), s, Requester{}))
	intact(t, s.View(), NewSealer(nil, b))
	intact(t, s.View(), v)
	require.EqualValues(t, 2, s.View().Meta().GetSeal().GetCurrentVersion())
	require.EqualValues(t, 3, s.View().Meta().GetSeal().GetRevision())
}

// A leader that changes the keyring never becomes sealed, even if its key is unavailable at that
// moment.
func TestLeaderStaysUnsealedDuringChanges(t *testing.T) {
	t.Parallel()
	kek := &failingKEK{KEK: kekOf(t, keyOf("a"))}
	s, v := newSolo(t, kek)
	used := kek.used()
	s.before = func() { kek.mood(context.DeadlineExceeded, "") }
	require.NoError(t, v.Rotate(t.Context(), s, Requester{}))
	ring, err := v.Keyring(s.View())
	require.NoError(t, err)
	require.EqualValues(t, 2, ring.current)
	require.Equal(t, used+1, kek.used())
	require.ErrorIs(t, v.Rotate(t.Context(), s, Requester{}), node.ErrSealed, "the root key is not kept in memory")
}

// If a key changes but keeps its ID, the root key is wrapped again.
func TestRootKeyIsRewrappedAfterKEKRotation(t *testing.T) {
	t.Parallel()
	kek := &failingKEK{KEK: kekOf(t, keyOf("a")), version: "1"}
	s, v := newSolo(t, kek)
	v.identify(t.Context(), stateWith(t, nil))
	settle(t, s, v)
	require.Zero(t, audits(s.View(), "keyring.rewrap"))
	kek.mood(nil, "2")
	v.identify(t.Context(), stateWith(t, nil))
	settle(t, s, v)
	settle(t, s, v)
	require.Equal(t, 1, audits(s.View(), "keyring.rewrap"))
	require.Equal(t, "2", Wrapping(s.View())[0].Version)
	intact(t, s.View(), NewSealer(nil, kek))
}

func TestVerifyChecksAKEK(t *testing.T) {
	t.Parallel()
	a := kekOf(t, keyOf("a"))
	s, _ := newSolo(t, a)
	results, err := NewSealer(nil, a, kekOf(t, keyOf("b")), kekOf(t, "no key")).Verify(t.Context(), s.View())
	require.NoError(t, err)
	require.Equal(t, Verified{ID: idOf(t, a)}, results[0])
	require.ErrorIs(t, results[1].Err, ErrNotWrapped)
	require.ErrorIs(t, results[2].Err, ErrKEK)
	require.Empty(t, results[2].ID)
	_, err = NewSealer(nil, a).Verify(t.Context(), stateWith(t, nil))
	require.ErrorIs(t, err, node.ErrSealed)
}

// The first change converts a keyring of the first version.
func TestFirstVersionIsChanged(t *testing.T) {
	t.Parallel()
	kek := kekOf(t, keyOf("a"))
	s := &solo{t: t, State: &fsmtest.State{Machine: fsm.New()}}
	s.BeginAs("n1-a", testCluster)
	s.do(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte(knownRecord)}))
	v := NewSealer(nil, kek)
	require.NoError(t, v.Rotate(t.Context(), s, Requester{}))
	require.NoError(t, NewSealer(nil, kek).Open(t.Context(), s.View()))
	ring, err := v.Keyring(s.View())
	require.NoError(t, err)
	plain, err := ring.Open("seed", "seed", unhex(t, knownSecret))
	require.NoError(t, err)
	require.Equal(t, "known answer", string(plain))
}
