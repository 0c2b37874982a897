package seal

import (
	"context"
	"encoding/hex"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/textfile/texttest"
)

const (
	composed   = "zw\u00f6lf B\u00e4ume stehen am Weg"
	decomposed = "zwo\u0308lf Ba\u0308ume stehen am Weg"
)

func phraseKEK(t *testing.T, content string) KEK {
	t.Helper()
	return parsed(t, "passphrase:"+kekFile(t, content, 0o600))
}

// earlierKEK is a passphrase key as earlier versions derived it: from the bytes of the file.
type earlierKEK struct {
	KEK
	id string
}

func (e earlierKEK) Identify(context.Context, string) (Identity, error) {
	return Identity{ID: e.id}, nil
}

func earlier(t *testing.T, content string) earlierKEK {
	t.Helper()
	var d derivedKeys
	require.NoError(t, d.derive([]byte(content), testCluster))
	return earlierKEK{kekOf(t, hex.EncodeToString(bytesOf(t, d.wrap))), d.id}
}

func TestAllFormsOfAFileAreOneKey(t *testing.T) {
	t.Parallel()
	for name, saved := range texttest.Forms(t, keyOf("a")) {
		require.Equal(t, idIn(t, kekOf(t, keyOf("a")), testCluster), idIn(t, kekOf(t, saved), testCluster), name)
	}
	path := kekFile(t, "", 0o600)
	kek := parsed(t, "passphrase:"+path)
	want := earlier(t, composed).id
	for name, saved := range texttest.Forms(t, decomposed) {
		require.NoError(t, os.WriteFile(path, []byte(saved), 0o600))
		require.Equal(t, want, idIn(t, kek, testCluster), name)
	}
}

func TestPassphraseOfEarlierVersionKeepsItsKey(t *testing.T) {
	t.Parallel()
	const mixed = "\ufeffzwo\u0308lf B\u00e4ume stehen am Weg"
	for name, c := range map[string]struct{ then, now string }{
		"same file":        {mixed, mixed + "\r\n"},
		"typed again":      {decomposed, composed},
		"without its mark": {"\ufeff" + testPhrase, testPhrase},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			old := earlier(t, c.then)
			other := kekOf(t, keyOf("a"))
			s, _ := newSolo(t, old, other)
			s.announce("old-member", old)
			upgraded := openSealer(t, s.View(), phraseKEK(t, c.now))
			intact(t, s.View(), upgraded)
			verified, err := upgraded.Verify(t.Context(), s.View())
			require.NoError(t, err)
			require.Equal(t, []Verified{{ID: old.id}}, verified)

			// This wraps a new root key, which the old member must open.
			require.NoError(t, upgraded.Remove(t.Context(), s, Requester{}, idIn(t, other, testCluster), false))
			require.Equal(t, []Identity{{ID: old.id}}, upgraded.Identities())
			intact(t, s.View(), openSealer(t, s.View(), old))
		})
	}
}

func TestRemovedPassphraseGetsNoNewID(t *testing.T) {
	t.Parallel()
	old := earlier(t, decomposed)
	other := kekOf(t, keyOf("a"))
	s, v := newSolo(t, old, other)
	require.NoError(t, v.Remove(t.Context(), s, Requester{}, old.id, false))
	upgraded := NewSealer(nil, other, phraseKEK(t, decomposed))
	upgraded.identify(t.Context(), s.View())
	require.ErrorIs(t, upgraded.Add(t.Context(), s, Requester{}, upgraded.Identities()[1].ID, false), ErrRemoved)
}
