package scenarios

import (
	"crypto/tls"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// signingPod is a pod whose keys stay in the cluster.
type signingPod struct {
	t          *testing.T
	file       local.ClusterFile
	tls        *tls.Config
	name, user string
	token      string
	keys       []string
}

// newSigningPod allocates two keys to a new pod, and waits until every node lists them.
func newSigningPod(t *testing.T, dir, name string) *signingPod {
	t.Helper()
	file, err := local.ReadClusterFile(dir)
	require.NoError(t, err)
	pod, err := local.NewValidatorPod(t.Context(), file, name)
	require.NoError(t, err)
	p := &signingPod{t: t, file: file, name: name, user: defaultNamespace + "/" + name + "/" + pod.UID, keys: pod.Keys}
	p.tls, err = p.file.TLSConfig()
	require.NoError(t, err)
	token, err := os.ReadFile(p.file.AdminTokenFile)
	require.NoError(t, err)
	p.token = strings.TrimSpace(string(token))
	for node := range file.Nodes {
		client := p.client(node)
		defer client.Close()
		require.Eventually(t, func() bool { // once it has applied the allocation
			keys, err := client.PublicKeys(t.Context())
			return err == nil && slices.Equal(keys, p.keys)
		}, patience, 10*time.Millisecond, "%s does not list the keys", nodeName(node))
	}
	return p
}

// client asks one node, from 0.
func (p *signingPod) client(node int) *duties.Client {
	return duties.New([]string{p.file.Nodes[node].Signer}, p.user, p.token, p.tls)
}

// signs checks the signature of a node.
func (p *signingPod) signs(node int, key string, request []byte) {
	p.t.Helper()
	client := p.client(node)
	defer client.Close()
	signature, err := client.Sign(p.t.Context(), key, request)
	require.NoError(p.t, err, "%s at %s", p.name, nodeName(node))
	requireSignature(p.t, key, request, signature)
}

// refused returns the message with which a node refuses to sign.
func (p *signingPod) refused(node int, key string, request []byte, status int) string {
	p.t.Helper()
	client := p.client(node)
	defer client.Close()
	_, err := client.Sign(p.t.Context(), key, request)
	refused := new(duties.Refused)
	require.ErrorAs(p.t, err, &refused, "%s at %s", p.name, nodeName(node))
	require.Equal(p.t, status, refused.Status, refused.Message)
	return refused.Message
}

func requireSignature(t *testing.T, key string, request []byte, signature string) {
	t.Helper()
	m, err := message.Parse(request, message.Network{SlotsPerEpoch: 32})
	require.NoError(t, err)
	pubkey, err := validator.ParsePublicKey(key)
	require.NoError(t, err)
	raw, err := hexutil.Decode(signature)
	require.NoError(t, err)
	require.True(t, validator.Signature(raw).Verify(pubkey, m.Root), "the signature %s is not valid", signature)
}
