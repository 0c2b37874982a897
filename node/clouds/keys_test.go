package clouds

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/clouds/certificate"
)

const nowhere = `
clusters: [{name: c, cluster: {server: "https://127.0.0.1:1"}}]
users: [{name: u, user: {token: t}}]
contexts: [{name: c, context: {cluster: c, user: u}}]
current-context: c
`

// awaitKey waits for the key of a cloud's generation. It checks that the key can be decrypted, and
// that the cloud has requests for its clusters.
func (s *scene) awaitKey(name string, clusters ...int) (spki []byte) {
	s.t.Helper()
	s.eventually(func() bool { return s.get(name).GetKey() != nil }, name, "the controller generates the key")
	c := s.get(name)
	der, err := s.secrets.CloudKey(s.t.Context(), c)
	require.NoError(s.t, err)
	key, err := certificate.ParseKey(der)
	require.NoError(s.t, err)
	require.Equal(s.t, key.SPKI(), c.GetKey().GetPublicKey())
	who := certificate.Owner{ClusterID: s.id(), Project: project, Cloud: name, Generation: c.GetGeneration()}
	require.Equal(s.t, who.CommonName("user"), c.GetKey().GetCommonName())
	for _, k := range clusters {
		row := s.row(name, k)
		require.Equal(s.t, fsmpb.CertificateState_CERTIFICATE_STATE_REQUESTED, row.GetState())
		require.EqualValues(s.t, 1, row.GetRound())
	}
	require.NoError(s.t, s.View().Check())
	return key.SPKI()
}

func TestEachGenerationGetsAKeyWhileClustersAreUnreachable(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	s.registerText(clusterName(0), []byte(nowhere), false)
	s.registerText(clusterName(1), []byte(nowhere), false)
	s.lead()
	for _, algorithm := range []certificate.Algorithm{certificate.ECDSAP256, certificate.Ed25519} {
		name := "with-" + string(algorithm)
		s.cloud(name, []int{0, 1}, func(c *fsmpb.LogicalCloud) { c.Algorithm = string(algorithm) })
		s.instantiate(name)
		first := s.awaitKey(name, 0, 1)
		s.act(name, fsmpb.ActOnCloud_ACTION_ROTATE_KEY)
		require.NotEqual(t, first, s.awaitKey(name, 0, 1))
	}
}
