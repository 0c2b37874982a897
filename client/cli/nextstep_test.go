package cli

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/pki"
)

func TestErrorsSuggestTheNextStep(t *testing.T) {
	t.Parallel()
	folder, err := pki.InitFolder(t.TempDir(), nil, 72*time.Hour, time.Now().Add(-48*time.Hour))
	require.NoError(t, err)
	alice, err := folder.IssueCaller(pki.Caller{Name: "alice", Role: "viewer"}, time.Hour)
	require.NoError(t, err)
	expired := []string{"--client-cert", alice + ".crt", "--client-key", alice + ".key"}
	alert := &net.OpError{Op: "remote error", Err: errors.New("tls: expired certificate")}
	tests := map[string]struct {
		err      error
		flags    []string
		wantText string
	}{
		"usage": {kit.Usagef("x"), nil, "see keysteward keys list --help"},
		"no credentials": {
			&client.Problem{Type: client.TypeUnauthenticated}, nil, "give an access token with --token-file",
		},
		"no token":       {client.ErrToken, nil, "must be a file that contains only an access token"},
		"no certificate": {client.ErrCertificate, nil, "give a PEM certificate as --client-cert"},
		"wrong token": {
			&client.Problem{Type: client.TypeUnauthenticated},
			[]string{"--token-file", "t"},
			"check --token-file t: the token may be wrong, expired or revoked",
		},
		"expired certificate": {alert, expired, "alice.crt expired at "},
		"other certificate": {
			alert,
			[]string{"--client-cert", "x", "--client-key", "y"},
			"check --client-cert x: it must be issued by the CA",
		},
		"forbidden": {&client.Problem{Type: client.TypeForbidden}, nil, "use credentials with another role"},
		"no leader": {
			fmt.Errorf("%w: %w", client.ErrUnavailable, &client.Problem{Type: client.TypeNoLeader}),
			nil, "see keysteward cluster status",
		},
		"server's expired": {
			x509.CertificateInvalidError{Cert: &x509.Certificate{}, Reason: x509.Expired},
			nil,
			"renew the server's certificate",
		},
		"no CA":      {x509.UnknownAuthorityError{}, nil, "give the CA of the server's certificate with --ca-file"},
		"wrong CA":   {x509.UnknownAuthorityError{}, []string{"--ca-file", "c"}, "check --ca-file c"},
		"wrong host": {x509.HostnameError{}, nil, "use a name from the server's certificate"},
		"no TLS":     {tls.RecordHeaderError{}, nil, "this port does not use TLS"},
		"no server": {
			client.ErrUnavailable,
			[]string{"--server", "https://a,https://b"},
			"that --server https://a,https://b is right",
		},
		"no access": {
			&fs.PathError{Op: "open", Path: "t", Err: os.ErrPermission}, nil, "change the file's owner or mode",
		},
		"says it itself": {errors.New("x"), nil, ""},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cmd, _, err := New("test").Find([]string{"keys", "list"})
			require.NoError(t, err)
			require.NoError(t, cmd.ParseFlags(test.flags))
			step := nextStep(cmd, fmt.Errorf("wrapped: %w", test.err))
			if test.wantText == "" {
				require.Empty(t, step)
			}
			require.Contains(t, step, test.wantText)
		})
	}
}
