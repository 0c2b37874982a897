package clouds

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/keysteward/keysteward/node"
)

func TestKubernetesErrorsAreExplained(t *testing.T) {
	t.Parallel()
	pods := schema.GroupResource{Resource: "pods"}
	terminatingStatus := apierrors.NewForbidden(pods, "p", errors.New("the namespace is being terminated"))
	terminatingStatus.ErrStatus.Details.Causes = []metav1.StatusCause{{Type: core.NamespaceTerminatingCause}}
	refused := &net.OpError{
		Op: "dial", Net: "tcp", Source: &net.TCPAddr{IP: net.IPv4(10, 0, 0, 9), Port: 1234},
		Err: os.NewSyscallError("connect", syscall.ECONNREFUSED),
	}
	for name, c := range map[string]struct {
		err          error
		code, detail string
		away         bool
	}{
		"nothing": {nil, "", "", false},
		"ours":    {fmt.Errorf("x: %w", reasonErrorf(CodeClock, "late by %d", 3)), CodeClock, "late by 3", false},
		"sealed":  {fmt.Errorf("open: %w", node.ErrSealed), CodeSealed, "open", false},
		"401":     {apierrors.NewUnauthorized("no"), CodeUnauthorized, "(401)", true},
		"403": {
			apierrors.NewForbidden(pods, "p", errors.New(`User "u" cannot create resource "pods"`)),
			CodeForbidden, `cannot create resource "pods"`, false,
		},
		"terminating": {terminatingStatus, CodeNamespaceTerminating, "being terminated", false},
		"invalid":     {apierrors.NewBadRequest("no such field"), CodeApplyFailed, "no such field", false},
		"503":         {apierrors.NewServiceUnavailable("etcd"), CodeUnreachable, "503", true},
		"429":         {apierrors.NewTooManyRequestsError("slow down"), CodeUnreachable, "429", true},
		"refused": {
			&url.Error{Op: "Post", URL: "https://10.0.0.1:6443/x", Err: refused}, CodeUnreachable,
			"connection refused", true,
		},
		"broke": {errors.New("EOF"), CodeUnreachable, "connection lost", true},
		"authority": {
			&url.Error{Err: &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}},
			CodeAuthority, "CA of the kubeconfig", true,
		},
		"expired server": {
			x509.CertificateInvalidError{Cert: &x509.Certificate{}, Reason: x509.Expired},
			CodeAuthority,
			"expired",
			true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			why := explain(c.err)
			require.Equal(t, c.code, why.code)
			require.Contains(t, why.detail, c.detail)
			require.Equal(t, c.away, why.isUnreachable())
			require.NotContains(t, why.detail, "1234", "it would be logged again each time")
		})
	}
}

func TestReasonsAreBounded(t *testing.T) {
	t.Parallel()
	why := explain(reasonErrorf(CodeApplyFailed, "%s", "a"+strings.Repeat("ä", 2000)))
	require.Len(t, why.detail, maxDetail-1, "it is not cut in the middle of a character")
	require.Equal(t, reason{CodeStuck, CodeForbidden + ": words"}, stuckRemovalReason(reason{CodeForbidden, "words"}))
	require.EqualError(t, reasonErrorf(CodeClock, "words"), "clock: words")
}

// Of several errors, one that concerns the whole cluster is reported.
func TestErrorOfWholeClusterIsPreferred(t *testing.T) {
	t.Parallel()
	forbidden := apierrors.NewForbidden(schema.GroupResource{}, "p", nil)
	unauthorized := apierrors.NewUnauthorized("no")
	require.NoError(t, mainError(nil))
	require.NoError(t, mainError([]error{nil, nil}))
	require.Equal(t, error(forbidden), mainError([]error{nil, forbidden, errors.Join()}))
	require.Equal(t, error(unauthorized), mainError([]error{forbidden, unauthorized}))
}

func TestJoinedErrorsHaveAllTexts(t *testing.T) {
	t.Parallel()
	one := reasonErrorf(CodeNamespaceMissing, "no namespace a")
	two := reasonErrorf(CodeApplyFailed, "no such quota")
	err := joinErrors([]error{nil, one, two, one})
	require.Equal(t, reason{CodeNamespaceMissing, "no namespace a; no such quota"}, explain(err))
	require.ErrorIs(t, err, two)
	require.NoError(t, joinErrors([]error{nil, nil}))
}

func TestEveryReasonIsInTheAPIDocument(t *testing.T) {
	t.Parallel()
	find := func(pattern, text string) (list []string) {
		for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
			list = append(list, match[1])
		}
		return list
	}
	source, err := os.ReadFile("reason.go")
	require.NoError(t, err)
	document, err := os.ReadFile("../../api/openapi.yaml")
	require.NoError(t, err)
	// the API adds the last one
	sent := append(find(`\tCode\w+ = "(.*)"`, string(source)), CodeStuck, "expired")
	described := find(`(?s)\n    WaitReason:(.*?)\n        message:`, string(document))
	require.Len(t, described, 1)
	require.ElementsMatch(t, sent, find("`(.*?)`", described[0]))
}
