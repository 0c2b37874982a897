package wire

import (
	"crypto/hpke"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// vector is a test vector for other languages. cluster/test/clients decrypts it with another
// implementation of HPKE.
type vector struct {
	PrivateKey string    `json:"privateKeyHex"`
	Recipient  Recipient `json:"recipient"`
	ClusterID  string    `json:"clusterId"`
	Namespace  string    `json:"namespace"`
	Pod        string    `json:"pod"`
	PodUID     string    `json:"podUid"`
	Info       string    `json:"infoHex"`
	Secrets    Sealed    `json:"secrets"`
	Plaintext  string    `json:"plaintext"`
}

func TestDocumentedVectorsDecrypt(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/hpke-vectors.json")
	require.NoError(t, err)
	var vectors []vector
	require.NoError(t, json.Unmarshal(text, &vectors))
	require.Len(t, vectors, 2)
	for _, v := range vectors {
		kem, err := hpke.NewKEM(uint16(v.Recipient.Kem))
		require.NoError(t, err)
		raw, err := hex.DecodeString(v.PrivateKey)
		require.NoError(t, err)
		private, err := kem.NewPrivateKey(raw)
		require.NoError(t, err)
		require.Equal(t, v.Recipient.Key, private.PublicKey().Bytes())
		info := AllocationInfo(v.ClusterID, v.Namespace, v.Pod, v.PodUID)
		require.Equal(t, v.Info, hex.EncodeToString(info))
		plaintext, err := v.Secrets.Open(private, info)
		require.NoError(t, err)
		require.Equal(t, v.Plaintext, string(plaintext))
		secrets, err := DecodeSecrets(plaintext)
		require.NoError(t, err)
		encoded, err := secrets.Encode()
		require.NoError(t, err)
		require.Equal(t, plaintext, encoded)
	}

	page, err := os.ReadFile("../../docs/reference/http-api.md")
	require.NoError(t, err)
	v := vectors[0]
	inBase64 := base64.StdEncoding.EncodeToString
	for _, value := range []string{
		v.PrivateKey, inBase64(v.Recipient.Key), v.Info, inBase64(v.Secrets.Ciphertext), v.Plaintext,
	} {
		require.Contains(t, strings.Join(strings.Fields(string(page)), ""), value)
	}
}
