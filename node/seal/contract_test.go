package seal

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

const testPhrase = "correct horse battery staple"

// usableKey is a key-encryption key, with the secret that errors must not contain.
type usableKey struct {
	kek    KEK
	secret string
}

// kindsWithoutTPM returns a key of each kind that needs no installed program.
func kindsWithoutTPM(t testing.TB) map[string]usableKey {
	t.Helper()
	plugin := startPlugin(t)
	return map[string]usableKey{
		"file":       {kekOf(t, keyOf("a")), keyOf("a")},
		"passphrase": {parsed(t, "passphrase:"+kekFile(t, testPhrase+"\n", 0o640)), testPhrase},
		"kms":        {plugin.kek(), hex.EncodeToString(plugin.state.Keys["one"])},
	}
}

// additionalData returns the additional authenticated data of a wrapped root key.
func additionalData(clusterID, id string) []byte {
	return encodeAdditionalData("root-key", clusterID, id)
}

func TestKEKContractWithoutTPM(t *testing.T) {
	t.Parallel()
	for kind, c := range kindsWithoutTPM(t) {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			requireContract(t, kind, c)
		})
	}
}

// requireContract has the requirements for every kind of key-encryption key.
func requireContract(t *testing.T, kind string, c usableKey) {
	t.Helper()
	ctx := t.Context()
	require.NoError(t, c.kek.Check(ctx))
	identity, err := c.kek.Identify(ctx, testCluster)
	require.NoError(t, err)
	require.Equal(t, kind, identity.Kind())
	require.Regexp(t, `^[a-z]+:[0-9a-f]{16,64}$`, identity.ID)
	again, err := c.kek.Identify(ctx, testCluster)
	require.NoError(t, err)
	require.Equal(t, identity, again)

	root := randomKey()
	wrapped, err := c.kek.Wrap(ctx, testCluster, root, additionalData(testCluster, identity.ID))
	require.NoError(t, err)
	require.NotContains(t, string(wrapped), string(root))
	plain, err := c.kek.Unwrap(ctx, testCluster, wrapped, additionalData(testCluster, identity.ID))
	require.NoError(t, err)
	require.Equal(t, root, plain)
	second, err := c.kek.Wrap(ctx, testCluster, root, additionalData(testCluster, identity.ID))
	require.NoError(t, err)
	require.NotEqual(t, wrapped, second, "the same ciphertext tells that the root key is the same")

	for name, id := range map[string]struct{ cluster, id string }{
		"other cluster": {"facade", identity.ID}, "other key's place": {testCluster, "file:0"},
	} {
		_, err = c.kek.Unwrap(ctx, id.cluster, wrapped, additionalData(id.cluster, id.id))
		require.ErrorIs(t, err, ErrOpen, name)
		requireWithoutSecrets(t, err, root, []byte(c.secret))
	}
	requireChangesRejected(t, c.kek, wrapped, additionalData(testCluster, identity.ID))
	requireEndsWithContext(t, c.kek, kind, wrapped)
	bearsMany(t, c.kek, wrapped, root, additionalData(testCluster, identity.ID))
}

// requireWithoutSecrets requires that an error does not contain the secrets: raw, in hex or in
// base64.
func requireWithoutSecrets(t *testing.T, err error, secrets ...[]byte) {
	t.Helper()
	for _, s := range secrets {
		for _, form := range []string{string(s), hex.EncodeToString(s), base64.StdEncoding.EncodeToString(s)} {
			require.NotContains(t, strings.ToLower(err.Error()), strings.ToLower(form))
		}
	}
}

// requireChangesRejected requires that changed, truncated and extended ciphertexts are rejected.
func requireChangesRejected(t *testing.T, kek KEK, wrapped, additional []byte) {
	t.Helper()
	step := max(1, len(wrapped)/24)
	for at := 0; at < len(wrapped); at += step {
		other := bytes.Clone(wrapped)
		other[at] ^= 4
		_, err := kek.Unwrap(t.Context(), testCluster, other, additional)
		require.Error(t, err, "byte %d", at)
		if !strings.HasPrefix(string(wrapped), "{") { // plugins can report other reasons
			require.ErrorIs(t, err, ErrOpen, "byte %d", at)
		}
	}
	for _, other := range [][]byte{nil, {}, wrapped[:1], wrapped[:len(wrapped)-1], append(bytes.Clone(wrapped), 0)} {
		_, err := kek.Unwrap(t.Context(), testCluster, other, additional)
		require.ErrorIs(t, err, ErrOpen, "%d bytes", len(other))
	}
}

// requireEndsWithContext requires that an ended context stops the use of external and expensive
// keys.
func requireEndsWithContext(t *testing.T, kek KEK, kind string, wrapped []byte) {
	t.Helper()
	if kind == "file" {
		return // a file is read immediately
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := kek.Identify(canceled, testCluster)
	require.ErrorIs(t, err, ErrKEK)
	require.ErrorIs(t, err, context.Canceled)
	_, err = kek.Wrap(canceled, testCluster, make([]byte, KeySize), nil)
	require.ErrorIs(t, err, context.Canceled)
	_, err = kek.Unwrap(canceled, testCluster, wrapped, nil)
	require.ErrorIs(t, err, ErrKEK)
	require.ErrorIs(t, err, context.Canceled)
}

func bearsMany(t *testing.T, kek KEK, wrapped, root, additional []byte) {
	t.Helper()
	g, ctx := errgroup.WithContext(t.Context())
	for range 8 {
		g.Go(func() error {
			plain, err := kek.Unwrap(ctx, testCluster, wrapped, additional)
			if err == nil && !bytes.Equal(plain, root) {
				err = ErrOpen
			}
			return err
		})
	}
	require.NoError(t, g.Wait())
}

func TestInvalidKEKDescriptions(t *testing.T) {
	t.Parallel()
	for _, description := range []string{
		"", "file", "file:", "passphrase:", "passphrase:" + testPhrase, "tpm:", "kms:", "vault:x", keyOf("a"),
		"kms:/run/kms.sock", "kms:unix:", "kms:unix:///", "kms:unix://relative",
		"kms:http://127.0.0.1", "kms:tcp://1.2.3.4:1",
		"kms:@unix:///run/kms.sock", "kms:unix:///run/kms.sock?x", "kms:unix:///run/kms.sock#x",
	} {
		_, err := ParseKEK(description)
		require.ErrorIs(t, err, ErrKEK, description)
		if len(description) > len("kms:unix:///") {
			require.NotContains(t, err.Error(), description)
		}
	}
}
