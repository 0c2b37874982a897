package signer

import (
	"context"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// numberedKeys has the secret i+1 for the key with index i.
type numberedKeys struct{ failure error }

func secretAt(index uint64) (*validator.SecretKey, error) {
	return validator.SecretKeyFromBytes(binary.BigEndian.AppendUint64(make([]byte, 24), index+1))
}

func (n *numberedKeys) Secrets(_ context.Context, keys []*fsmpb.Key) ([]*validator.SecretKey, error) {
	if n.failure != nil {
		return nil, n.failure
	}
	key, err := secretAt(keys[0].GetIndex())
	return []*validator.SecretKey{key}, err
}

func (*numberedKeys) Sealed() (string, bool) { return "", false }

// viewOf is a state with keys of these public keys, from index 0.
func viewOf(t *testing.T, pubkeys ...[]byte) *fsm.View {
	t.Helper()
	return viewAfter(t, fsmpb.NewCommand(&fsmpb.GenerateKeys{Pubkeys: pubkeys}))
}

// viewAfter is a state with a seed, after these commands.
func viewAfter(t *testing.T, commands ...*fsmpb.Command) *fsm.View {
	t.Helper()
	m := fsm.New()
	for i, c := range append([]*fsmpb.Command{
		fsmpb.NewCommand(&fsmpb.BeginSession{NodeId: "n", NewClusterId: "c"}),
		fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("k")}),
		fsmpb.NewCommand(&fsmpb.InstallSeed{Sealed: []byte{0, 0, 0, 1, 1}, Fingerprint: "f"}),
	}, commands...) {
		c.Version = fsm.CommandVersion
		c.Session = 1
		entry, err := proto.Marshal(&fsmpb.Batch{Commands: []*fsmpb.Command{c}})
		require.NoError(t, err)
		results, err := m.Apply(uint64(i+1), 1, entry)
		require.NoError(t, err)
		require.NoError(t, results[0].Err())
	}
	return m.View()
}

func TestSignaturesOfManyKeys(t *testing.T) {
	t.Parallel()
	const keys = secretsPerBlock + 10 // more than a block of memory
	pubkeys := make([][]byte, keys)
	for i := range pubkeys {
		secret, err := secretAt(uint64(i))
		require.NoError(t, err)
		public := secret.PublicKey()
		pubkeys[i] = public[:]
	}
	s := newSecretCache(&numberedKeys{})
	view := viewOf(t, pubkeys...)
	root := [32]byte{7}
	for range 2 { // loaded, then stored
		for _, i := range []int{0, 1, secretsPerBlock - 1, secretsPerBlock, keys - 1} {
			pubkey := validator.PublicKey(pubkeys[i])
			signature, err := s.sign(t.Context(), view, pubkey, root)
			require.NoError(t, err)
			require.True(t, signature.Verify(pubkey, root))
		}
		for _, pubkey := range pubkeys {
			if !s.has(validator.PublicKey(pubkey)) {
				require.NoError(t, s.load(t.Context(), view, validator.PublicKey(pubkey)))
			}
		}
	}
	s.clear()
	require.False(t, s.has(validator.PublicKey(pubkeys[0])))
}

func TestSecretMustMatchItsKey(t *testing.T) {
	t.Parallel()
	other := make([]byte, 48)
	other[0] = 1
	keys := &numberedKeys{}
	s := newSecretCache(keys)
	view := viewOf(t, other)
	_, err := s.sign(t.Context(), view, validator.PublicKey(other), [32]byte{})
	require.ErrorIs(t, err, ErrUnavailable)
	require.ErrorContains(t, err, "index 0")
	keys.failure = errors.New("no seed")
	_, err = s.sign(t.Context(), view, validator.PublicKey(other), [32]byte{})
	require.ErrorContains(t, err, "no seed")
}

func TestErasedSecretLeavesTheMemory(t *testing.T) {
	t.Parallel()
	erased := validator.PublicKey{1}
	kept := validator.PublicKey{2}
	sealed := []byte{0, 0, 0, 1, 1}
	commands := []*fsmpb.Command{
		fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}),
		fsmpb.NewCommand(&fsmpb.ImportKeys{
			Keys: []*fsmpb.ImportedKey{{Pubkey: erased[:], Sealed: sealed}, {Pubkey: kept[:], Sealed: sealed}},
		}),
		fsmpb.NewCommand(&fsmpb.ObserveValidators{
			Validators: []*fsmpb.Validator{{Pubkey: erased[:], Status: "withdrawal_done"}},
		}),
		fsmpb.NewCommand(&fsmpb.RetireKeys{Pubkeys: [][]byte{erased[:]}, Reason: fsm.RetiredWithdrawn}),
	}
	s := newSecretCache(&numberedKeys{})
	defer s.clear()
	before := viewAfter(t, commands...)
	require.NoError(t, s.load(t.Context(), before, erased))
	require.NoError(t, s.load(t.Context(), before, kept))
	memory := s.memory.at(s.positions[erased])

	erase := fsmpb.NewCommand(&fsmpb.EraseKeys{Pubkeys: [][]byte{erased[:]}})
	s.forgetErased(viewAfter(t, append(commands, erase)...))
	require.Equal(t, make([]byte, secretLength), memory)
	require.False(t, s.has(erased))
	require.NotNil(t, s.stored(kept))
}
