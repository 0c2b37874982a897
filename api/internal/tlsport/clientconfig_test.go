package tlsport

import (
	"crypto/tls"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func chooseWithTLS12(chosen *tls.Config, err error) (*tls.Config, error) {
	given := &tls.Config{
		MinVersion:         tls.VersionTLS13,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return chosen, err },
	}
	return withTLS12(given, nil).GetConfigForClient(nil)
}

func TestTLSConfigErrorRefusesTheClient(t *testing.T) {
	t.Parallel()
	failure := errors.New("no usable certificate")
	chosen, err := chooseWithTLS12(&tls.Config{MinVersion: tls.VersionTLS13}, failure)
	require.ErrorIs(t, err, failure)
	require.Nil(t, chosen)
}

func TestTLSConfigDefaultsToThatOfThePort(t *testing.T) {
	t.Parallel()
	chosen, err := chooseWithTLS12(nil, nil)
	require.NoError(t, err)
	require.Nil(t, chosen)
}
