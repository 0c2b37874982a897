package secrets

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestNoSecondCAIsCreated(t *testing.T) {
	t.Parallel()
	for moved, want := range map[string]error{
		"ks-api-ca ks-admin":            nil,
		"ks-api-ca ks-raft-ca ks-admin": nil,
		"ks-api-ca ks-raft-ca":          nil,
		"ks-api-ca ks-api-tls":          ErrMissing,
	} {
		in := install(t, plan())
		for name := range strings.FieldsSeq(moved) {
			require.NoError(t, in.Delete(t.Context(), name, metav1.DeleteOptions{}))
		}
		before := all(t, in.SecretInterface)
		said, err := ensure(t, in.SecretInterface, in.plan)
		require.ErrorIs(t, err, want, moved)
		require.Equal(t, before, all(t, in.SecretInterface), moved)
		require.Equal(t, strings.Contains(moved, "ks-admin"), strings.Contains(said, "skipped ks-admin"), said)
	}
}

func TestAdminIsIssuedAgainOnceItsCAIsBack(t *testing.T) {
	t.Parallel()
	in := install(t, plan())
	authority := all(t, in.SecretInterface)["ks-api-ca"]
	for _, name := range []string{authority.Name, "ks-admin"} {
		require.NoError(t, in.Delete(t.Context(), name, metav1.DeleteOptions{}))
	}
	_, err := ensure(t, in.SecretInterface, in.plan)
	require.NoError(t, err)
	_, err = in.Create(t.Context(), &authority, metav1.CreateOptions{})
	require.NoError(t, err)
	_, err = ensure(t, in.SecretInterface, in.plan)
	require.NoError(t, err)
	require.Equal(t, authority.Data["tls.crt"], all(t, in.SecretInterface)["ks-admin"].Data["ca.crt"])
}

func TestMissingCertificateGetsNoNames(t *testing.T) {
	t.Parallel()
	in := install(t, plan())
	require.NoError(t, in.Delete(t.Context(), in.plan.RaftTLS, metav1.DeleteOptions{}))
	in.plan.Hosts = []string{correctedHost}
	require.NoError(t, AddNodeHosts(t.Context(), in, in.plan, now, io.Discard))
	require.NotContains(t, all(t, in.SecretInterface), in.plan.RaftTLS)
	in.requireValid(t, in.plan.APITLS, correctedHost, 0)
}

func TestCertificateKeepsItsNamesIfItsCAIsLostOrReplaced(t *testing.T) {
	t.Parallel()
	const authority = "ks-raft-ca"
	for name, isReplaced := range map[string]bool{"lost": false, "replaced": true} {
		in := install(t, plan())
		require.NoError(t, in.Delete(t.Context(), authority, metav1.DeleteOptions{}))
		if isReplaced {
			other := all(t, install(t, plan()).SecretInterface)[authority]
			_, err := in.Create(t.Context(), &other, metav1.CreateOptions{})
			require.NoError(t, err)
		}
		before := all(t, in.SecretInterface)[in.plan.RaftTLS]
		in.plan.Hosts = []string{correctedHost}
		var out strings.Builder
		require.NoError(t, AddNodeHosts(t.Context(), in, in.plan, now, &out), name)
		require.Contains(t, out.String(), "NOTE: cannot add the nodes' names to ks-raft-tls", name)
		require.Equal(t, before, all(t, in.SecretInterface)[in.plan.RaftTLS], name)
	}
}
