package seal

import (
	"context"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const testCluster = "c0ffee"

// keyOf returns a key in hex that repeats one digit.
func keyOf(digit string) string { return strings.Repeat(digit, 2*KeySize) }

// kekFile writes a key file and returns its description.
func kekFile(t testing.TB, content string, mode os.FileMode) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kek")
	require.NoError(t, os.WriteFile(path, []byte(content), mode))
	require.NoError(t, os.Chmod(path, mode))
	return path
}

func kekOf(t testing.TB, content string) KEK {
	t.Helper()
	kek, err := ParseKEK("file:" + kekFile(t, content, 0o600))
	require.NoError(t, err)
	return kek
}

func ringOf(t *testing.T, kek KEK, clusterID string) (*Keyring, []byte) {
	t.Helper()
	encoded, err := NewKeyring(t.Context(), clusterID, kek)
	require.NoError(t, err)
	ring, err := openKeyring(t.Context(), kek, clusterID, encoded)
	require.NoError(t, err)
	return ring, encoded
}

// openKeyring opens a record as a sealer does.
func openKeyring(ctx context.Context, kek KEK, clusterID string, encoded []byte) (*Keyring, error) {
	r, err := decryptKeyring(ctx, clusterID, encoded, []KEK{kek})
	if err != nil {
		return nil, err
	}
	r.zero()
	return &r.Keyring, nil
}

// openSealer returns a sealer that has tried to open the state's keyring.
func openSealer(t *testing.T, view *fsm.View, keks ...KEK) *Sealer {
	t.Helper()
	v := NewSealer(nil, keks...)
	_ = v.Open(t.Context(), view)
	return v
}

// fixedKey returns a data key that begins with this byte.
func fixedKey(first byte) *secretBytes {
	return takeSecret(append([]byte{first}, make([]byte, KeySize-1)...))
}

func bytesOf(t *testing.T, s *secretBytes) (copied []byte) {
	t.Helper()
	require.NoError(t, s.use(func(b []byte) error {
		copied = append(copied, b...)
		return nil
	}))
	return copied
}

func unhex(t *testing.T, digits string) []byte {
	t.Helper()
	b, err := hex.DecodeString(digits)
	require.NoError(t, err)
	return b
}

// stateWith returns a state with this keyring, if it is not nil.
func stateWith(t *testing.T, keyring []byte) *fsm.View {
	t.Helper()
	commands := []*fsmpb.Command{
		{Version: 1, Body: fsmpb.BodyOf(&fsmpb.BeginSession{NodeId: "n1", NewClusterId: testCluster})},
	}
	if keyring != nil {
		commands = append(commands, &fsmpb.Command{
			Version: 1, Session: 1,
			Body: fsmpb.BodyOf(&fsmpb.InstallKeyring{Sealed: keyring}),
		})
	}
	entry, err := proto.Marshal(&fsmpb.Batch{Commands: commands})
	require.NoError(t, err)
	m := fsm.New()
	results, err := m.Apply(1, 1, entry)
	require.NoError(t, err)
	for _, r := range results {
		require.NoError(t, r.Err())
	}
	return m.View()
}
