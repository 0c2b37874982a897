package deploy

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDebianServiceCanOpenATPM(t *testing.T) {
	t.Parallel()
	users, err := os.ReadFile("debian/sysusers.conf")
	require.NoError(t, err)
	require.Regexp(t, "(?m)^m keysteward tss$", string(users))
	service, err := os.ReadFile("debian/keysteward.service")
	require.NoError(t, err)
	require.NotRegexp(t, "(?m)^(ProtectClock|PrivateDevices|PrivateUsers|DevicePolicy|DeviceAllow)=",
		string(service), "it can close the TPM")
	require.Regexp(t, "(?m)^CapabilityBoundingSet=$", string(service),
		"only this keeps the service from setting the clock")
}

func TestDebianProxyRunsAsAUserOfItsOwn(t *testing.T) {
	t.Parallel()
	users, err := os.ReadFile("debian/sysusers.conf")
	require.NoError(t, err)
	require.Regexp(t, "(?m)^u keysteward-proxy ", string(users))
	service, err := os.ReadFile("debian/keysteward-signer-proxy@.service")
	require.NoError(t, err)
	require.Regexp(t, "(?m)^User=keysteward-proxy$", string(service))
}
