package wire

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSealedOpensOnlyWithSameInfo(t *testing.T) {
	t.Parallel()
	for _, kem := range []RecipientKem{KEMX25519, KEMMLKEM768X25519} {
		t.Run(fmt.Sprint(kem), func(t *testing.T) {
			t.Parallel()
			private, recipient, err := NewRecipient(kem)
			require.NoError(t, err)
			require.NoError(t, recipient.Check())
			info := AllocationInfo("cluster", "ns", "pod", "uid")
			sealed, err := recipient.Seal(info, []byte("secret"))
			require.NoError(t, err)

			plain, err := sealed.Open(private, info)
			require.NoError(t, err)
			require.Equal(t, "secret", string(plain))

			for name, other := range map[string][]byte{
				"cluster":   AllocationInfo("other", "ns", "pod", "uid"),
				"namespace": AllocationInfo("cluster", "other", "pod", "uid"),
				"pod":       AllocationInfo("cluster", "ns", "other", "uid"),
				"uid":       AllocationInfo("cluster", "ns", "pod", "other"),
				"purpose":   SeedInfo("cluster"),
			} {
				_, err := sealed.Open(private, other)
				require.ErrorIs(t, err, ErrSealed, name)
			}
			stranger, _, err := NewRecipient(kem)
			require.NoError(t, err)
			_, err = sealed.Open(stranger, info)
			require.ErrorIs(t, err, ErrSealed)

			altered := Sealed{Kem: sealed.Kem, Ciphertext: append([]byte{}, sealed.Ciphertext...)}
			altered.Ciphertext[len(altered.Ciphertext)-1] ^= 1
			_, err = altered.Open(private, info)
			require.ErrorIs(t, err, ErrSealed)
			_, err = Sealed{Kem: sealed.Kem + 1, Ciphertext: sealed.Ciphertext}.Open(private, info)
			require.ErrorIs(t, err, ErrSealed)
		})
	}
}

func TestRecipientIsChecked(t *testing.T) {
	t.Parallel()
	_, good, err := NewRecipient(KEMX25519)
	require.NoError(t, err)
	for name, r := range map[string]Recipient{
		"nothing": {}, "unknown KEM": {Kem: 16, Key: good.Key}, "short key": {Kem: KEMX25519, Key: good.Key[1:]},
		"key of the other KEM": {Kem: KEMMLKEM768X25519, Key: good.Key},
	} {
		require.ErrorIs(t, r.Check(), ErrRecipient, name)
		_, err := r.Seal(nil, nil)
		require.ErrorIs(t, err, ErrRecipient, name)
	}
	_, _, err = NewRecipient(16)
	require.ErrorIs(t, err, ErrRecipient)
}

// Unusable keys are found before deposits are made for them.
func TestRecipientOfLowOrder(t *testing.T) {
	t.Parallel()
	for _, point := range [][]byte{make([]byte, 32), append([]byte{1}, make([]byte, 31)...)} {
		_, hybrid, err := NewRecipient(KEMMLKEM768X25519)
		require.NoError(t, err)
		require.NoError(t, hybrid.Check())
		copy(hybrid.Key[len(hybrid.Key)-32:], point)
		for _, r := range []Recipient{{Kem: KEMX25519, Key: point}, hybrid} {
			_, err := r.publicKey()
			require.NoError(t, err, "it can be read")
			require.ErrorIs(t, r.Check(), ErrRecipient)
			_, err = r.Seal(nil, []byte("x"))
			require.Error(t, err)
		}
	}
}

// Different requests never have the same info, even if their names combine to the same text.
func TestInfoIsUnambiguous(t *testing.T) {
	t.Parallel()
	// Every way to cut one text into four names, with the characters that could pass for a
	// separator or a length.
	for _, text := range []string{"abcd", "////", "a\x00b\x00c\x00d", "\x00\x00\x00\x01a\x00\x00\x00\x00"} {
		seen := make(map[string][4]string)
		for i := range len(text) + 1 {
			for j := i; j <= len(text); j++ {
				for k := j; k <= len(text); k++ {
					names := [4]string{text[:i], text[i:j], text[j:k], text[k:]}
					info := string(AllocationInfo(names[0], names[1], names[2], names[3]))
					require.NotContains(t, seen, info, "%q and %q", names, seen[info])
					seen[info] = names
				}
			}
		}
	}
	for _, separator := range []string{"\x00", "/", "\x00\x00\x00\x01"} {
		require.NotEqual(t, AllocationInfo("a"+separator+"b", "c", "d", "e"),
			AllocationInfo("a", "b"+separator+"c", "d", "e"))
	}
}

func TestSecretsAreRedacted(t *testing.T) {
	t.Parallel()
	secrets := AllocationSecrets{Fence: 7, Keys: []KeySecret{{Pubkey: "0xab", Path: "m/1", Secret: []byte("hunter2!")}}}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%x", "%q", "%d"} {
		text := fmt.Sprintf(verb, secrets.Keys[0])
		require.NotContains(t, text, "hunter2!", verb)
		require.NotContains(t, text, "68756e74657232", verb)
	}
	require.NotContains(t, slog.AnyValue(secrets.Keys[0]).Resolve().String(), "hunter2!")

	plain, err := secrets.Encode()
	require.NoError(t, err)
	got, err := DecodeSecrets(plain)
	require.NoError(t, err)
	require.Equal(t, secrets.Keys[0].Secret, got.Keys[0].Secret)
	got.Zero()
	require.Equal(t, make([]byte, 8), got.Keys[0].Secret)

	_, err = DecodeSecrets([]byte("{"))
	require.Error(t, err)
	var syntax *json.SyntaxError
	require.ErrorAs(t, err, &syntax)
}
