package keys

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/seal"
)

// soloCluster applies commands immediately, and keeps the bytes of its log.
type soloCluster struct {
	*fsmtest.State
	t   *testing.T
	log bytes.Buffer
}

func newSoloCluster(t *testing.T) *soloCluster {
	t.Helper()
	c := &soloCluster{t: t, State: fsmtest.New("cluster")}
	c.Applied = func(entry []byte) { c.log.Write(entry) }
	return c
}

// kekFile writes a key-encryption key that repeats one byte.
func kekFile(t *testing.T, value byte) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kek")
	require.NoError(t, os.WriteFile(path, []byte(hex.EncodeToString(bytes.Repeat([]byte{value}, seal.KeySize))), 0o600))
	return path
}

func sealerOf(t *testing.T, kekPath string) *seal.Sealer {
	t.Helper()
	kek, err := seal.ParseKEK("file:" + kekPath)
	require.NoError(t, err)
	return seal.NewSealer(nil, kek)
}

// withKeyring creates the cluster's keyring with the sealer's controller, as a leader does.
func (c *soloCluster) withKeyring(sealer *seal.Sealer, record []byte) {
	_, err := c.Propose(c.t.Context(), fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: record}))
	require.NoError(c.t, err)
	require.NoError(c.t, sealer.Open(c.t.Context(), c.View()))
}

var seedBytes = bytes.Repeat([]byte{0x5e, 0xed, 0x07}, 22)[:64]

func testSeed(t *testing.T) *validator.Seed {
	t.Helper()
	seed, err := validator.SeedFromBytes(seedBytes)
	require.NoError(t, err)
	return seed
}

func TestSeedIsInstalledOnceAndEncrypted(t *testing.T) {
	t.Parallel()
	c := newSoloCluster(t)
	sealer := sealerOf(t, kekFile(t, 7))
	seeds := NewStore(sealer, c)
	ctx := t.Context()

	_, err := seeds.Seed(ctx)
	require.ErrorIs(t, err, ErrNoSeed)
	require.ErrorIs(t, seeds.InstallSeed(ctx, testSeed(t), false, nil, ""), node.ErrSealed, "there is no keyring yet")

	record, err := seal.NewKeyring(t.Context(), "cluster", kekFromFile(t, kekFile(t, 7)))
	require.NoError(t, err)
	c.withKeyring(sealer, record)
	require.NoError(t, seeds.InstallSeed(ctx, testSeed(t), false, nil, ""))
	require.NoError(t, seeds.InstallSeed(ctx, testSeed(t), false, nil, ""), "the same seed again changes nothing")
	other, err := validator.SeedFromBytes(bytes.Repeat([]byte{1}, 64))
	require.NoError(t, err)
	require.ErrorIs(t, seeds.InstallSeed(ctx, other, false, nil, ""), fsm.Refused(fsm.SeedExists))

	got, err := seeds.Seed(ctx)
	require.NoError(t, err)
	require.Equal(t, seedBytes, got.Bytes())
	got.Zero() // a copy
	keys, err := seeds.SigningKeys(ctx, []uint64{3, 0})
	require.NoError(t, err)
	for i, index := range []uint64{3, 0} {
		want, err := testSeed(t).SigningKey(index)
		require.NoError(t, err)
		require.Equal(t, want.PublicKey(), keys[i].PublicKey())
	}

	var snapshot bytes.Buffer
	_, err = c.View().WriteTo(&snapshot)
	require.NoError(t, err)
	for what, secret := range map[string][]byte{
		"seed": seedBytes, "signing key": keys[1].Bytes(), "key-encryption key": bytes.Repeat([]byte{7}, seal.KeySize),
	} {
		for where, bytesOf := range map[string][]byte{"log": c.log.Bytes(), "snapshot": snapshot.Bytes()} {
			require.NotContains(t, string(bytesOf), string(secret[:16]), "%s in the %s", what, where)
			require.NotContains(t, string(bytesOf), hex.EncodeToString(secret[:16]), "%s in the %s", what, where)
			require.NotContains(t, string(bytesOf), base64.StdEncoding.EncodeToString(secret)[:20],
				"%s in the %s", what, where)
		}
	}
}

func TestSeedNeedsTheKeyEncryptionKey(t *testing.T) {
	t.Parallel()
	c := newSoloCluster(t)
	right := kekFile(t, 7)
	record, err := seal.NewKeyring(t.Context(), "cluster", kekFromFile(t, right))
	require.NoError(t, err)
	sealer := sealerOf(t, right)
	c.withKeyring(sealer, record)
	require.NoError(t, NewStore(sealer, c).InstallSeed(t.Context(), testSeed(t), false, nil, ""))

	for name, path := range map[string]string{
		"another key": kekFile(t, 8),
		"no key":      filepath.Join(t.TempDir(), "none"),
	} {
		sealer := sealerOf(t, path)
		require.Error(t, sealer.Open(t.Context(), c.View()))
		seeds := NewStore(sealer, c)
		_, err := seeds.Seed(t.Context())
		require.ErrorIs(t, err, node.ErrSealed, name)
		_, err = seeds.SigningKeys(t.Context(), []uint64{0})
		require.ErrorIs(t, err, ErrSealed, name)
		reason, sealed := seeds.Sealed()
		require.True(t, sealed, name)
		require.NotEmpty(t, reason, name)
	}
}

func kekFromFile(t *testing.T, path string) seal.KEK {
	t.Helper()
	kek, err := seal.ParseKEK("file:" + path)
	require.NoError(t, err)
	return kek
}
