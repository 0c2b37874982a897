package clouds

import (
	"crypto/tls"
	"fmt"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/internal/credential"
)

func TestRedirectToAnotherServerCountsAsAnOutage(t *testing.T) {
	t.Parallel()
	err := fmt.Errorf("kubeconfig: %w", client.ErrRedirect)
	require.Equal(t, credential.Away, classifyError(err))
}

func TestRefusedClientCertificateIsNoOutage(t *testing.T) {
	t.Parallel()
	// These are the alerts bad_certificate, certificate_revoked, certificate_expired, unknown_ca
	// and certificate_required of RFC 8446.
	for _, alert := range []tls.AlertError{42, 44, 45, 48, 116} {
		err := &net.OpError{Op: "remote error", Err: alert}
		require.Equal(t, credential.Failed, classifyError(err), "%v", err)
	}
}
