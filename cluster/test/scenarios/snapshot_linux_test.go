//go:build integration

package scenarios

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/seal"
)

// snapshot searches a snapshot of a node's state, because nodes write one only after far more
// entries. It also requires that the snapshot can be restored.
func (r *secretSearch) snapshot(p places, s *searcher, i int) {
	r.t.Helper()
	machine := replay(r.t, r.Path(nodeName(i), "data"), func(*fsm.View) {})
	w := s.stream()
	whole := new(bytes.Buffer)
	_, err := machine.View().WriteTo(io.MultiWriter(w, whole))
	require.NoError(r.t, err)
	p["snapshot of "+nodeName(i)] = w
	require.NoError(r.t, fsm.New().Restore(whole))
}

// keyring has the fields of package seal's record that this test needs.
type keyring struct {
	Wraps map[string]struct {
		Root    []byte `json:"root"`
		Public  string `json:"public"`
		Version string `json:"version"`
	} `json:"wraps"`
	Keys    []byte   `json:"keys"`
	Removed []string `json:"removed"`
}

// addKeyringSecrets decrypts all keyrings in the log, and adds their root keys and data keys to the
// search.
func (r *secretSearch) addKeyringSecrets() {
	t := r.t
	t.Helper()
	kek, err := seal.ParseKEK("file:" + r.Path("next-kek"))
	require.NoError(t, err)
	var last []byte
	keys := map[string]string{}
	replay(t, r.Path("n1", "data"), func(view *fsm.View) {
		record := view.Secret(fsm.SecretKeyring).GetSealed()
		cluster := view.Meta().GetClusterId()
		if bytes.Equal(record, last) {
			return
		}
		last = record
		var ring keyring
		require.NoError(t, json.Unmarshal(record, &ring))
		identity, err := kek.Identify(t.Context(), cluster)
		require.NoError(t, err)
		root, err := kek.Unwrap(t.Context(), cluster, ring.Wraps[identity.ID].Root,
			lengthPrefixed("root-key", cluster, identity.ID))
		require.NoError(t, err)
		keys[string(root)] = "root key"
		var parts []string
		for _, id := range slices.Sorted(maps.Keys(ring.Wraps)) {
			parts = append(parts, id, ring.Wraps[id].Public, ring.Wraps[id].Version)
		}
		parts = append(append(parts, "removed"), ring.Removed...)
		sum := sha256.Sum256(lengthPrefixed(parts...))
		plain := openGCM(t, root, ring.Keys, lengthPrefixed("data-keys", cluster, string(sum[:])))
		for entry := range slices.Chunk(plain[4:], 4+seal.KeySize) {
			keys[string(entry[4:])] = "data key"
		}
	})
	kinds := strings.Join(slices.Collect(maps.Values(keys)), ",")
	require.Equal(t, 2, strings.Count(kinds, "root key"), "one removal of a key-encryption key")
	require.Equal(t, 3, strings.Count(kinds, "data key"), "one rotation, and one by the removal")
	for key, name := range keys {
		r.add(secretBytes(name, []byte(key)))
	}
}

// lengthPrefixed concatenates the parts, each after its length.
func lengthPrefixed(parts ...string) (b []byte) {
	for _, part := range parts {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(part))), part...)
	}
	return b
}

func openGCM(t *testing.T, key, ciphertext, additional []byte) []byte {
	t.Helper()
	block, err := aes.NewCipher(key)
	require.NoError(t, err)
	aead, err := cipher.NewGCMWithRandomNonce(block)
	require.NoError(t, err)
	plain, err := aead.Open(nil, nil, ciphertext, additional)
	require.NoError(t, err)
	return plain
}
