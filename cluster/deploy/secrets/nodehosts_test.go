package secrets

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
)

const correctedHost = "ks-0.ks-peers.ns.svc.corp.internal"

func TestNodeCertificatesFollowTheClusterDomain(t *testing.T) {
	t.Parallel()
	in := install(t, plan())
	before := all(t, in.SecretInterface)
	p := plan()
	p.APINames = append(p.APINames, "keys.example.org")
	require.NoError(t, AddNodeHosts(t.Context(), in, p, now.Add(360*day), io.Discard))
	require.Equal(t, before, all(t, in.SecretInterface), "all else is left to the renewal")

	p.Hosts = []string{correctedHost}
	p.Given = []string{p.APITLS}
	require.NoError(t, AddNodeHosts(t.Context(), in, p, now, io.Discard))
	require.Equal(t, before[p.APITLS], all(t, in.SecretInterface)[p.APITLS], "the operator's Secret stays")

	p.Given = nil
	require.NoError(t, AddNodeHosts(t.Context(), in, p, now, io.Discard))
	after := all(t, in.SecretInterface)
	for _, name := range []string{p.APITLS, p.RaftTLS} {
		in.requireValid(t, name, correctedHost, 0)
		in.requireValid(t, name, in.plan.Hosts[0], 0)
		delete(before, name)
		delete(after, name)
	}
	require.Equal(t, before, after)
}

func TestAddingNamesIsRepeatedOnlyIfThatCanHelp(t *testing.T) {
	t.Parallel()
	addWith := func(failure error) (string, error) {
		in := install(t, plan())
		in.api.PrependReactor("patch", "secrets", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, nil, failure
		})
		in.plan.Hosts = []string{correctedHost}
		var out strings.Builder
		err := AddNodeHosts(t.Context(), in, in.plan, now, &out)
		return out.String(), err
	}
	out, err := addWith(apierrors.NewForbidden(corev1.Resource("secrets"), "any", io.EOF))
	require.NoError(t, err)
	require.Contains(t, out, "NOTE: cannot add the nodes' names to ks-raft-tls")
	_, err = addWith(apierrors.NewServiceUnavailable("down"))
	require.Error(t, err)
}

func TestUnreadableCertificateIsNotTakenForAMissingOne(t *testing.T) {
	t.Parallel()
	in := install(t, plan())
	failure := apierrors.NewServiceUnavailable("down")
	in.api.PrependReactor("get", "secrets", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, failure
	})
	require.ErrorIs(t, AddNodeHosts(t.Context(), in, in.plan, now, io.Discard), failure)
}
