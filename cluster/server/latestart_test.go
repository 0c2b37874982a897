package server

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/node/test/porttest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

// requireRestart requires a failure after which systemd starts the service again.
func requireRestart(t *testing.T, flags []string, says string) {
	t.Helper()
	code, stderr := runServer(t, flags)
	require.Contains(t, stderr, says)
	require.Equal(t, cli.ExitFailure, code, stderr)
}

func TestStartCanBeRetriedForALateFile(t *testing.T) {
	t.Parallel()
	service := porttest.Reserve(t).String()
	for _, line := range []string{
		"--network hoodi --execution-rpc " +
			"http://SERVICE --bls-withdrawal --funding-keystore FILE --funding-password-file FILE",
		"--network hoodi --execution-rpc http://SERVICE --deposits off --execution-rpc-headers-file FILE",
		"--network hoodi --beacon-api http://SERVICE --beacon-api-headers-file FILE",
		"--network custom --beacon-api http://SERVICE --beacon-api-headers-file FILE",
		"--backup-every 1h --backup-to s3://b --backup-s3-endpoint " +
			"https://SERVICE --backup-s3-credentials-file FILE --backup-s3-ca-file FILE",
	} {
		t.Run(line[strings.LastIndex(line, "--"):], func(t *testing.T) {
			t.Parallel()
			for _, file := range []string{filepath.Join(t.TempDir(), "missing"), texttest.File(t, "half written")} {
				more := strings.Fields(line)
				for i, word := range more {
					more[i] = strings.NewReplacer("SERVICE", service, "FILE", file).Replace(word)
				}
				flags, dataDir := flagsOf(t, more...)
				requireRestart(t, flags, file)
				require.NoDirExists(t, dataDir)
			}
		})
	}
}

func TestStartCanBeRetriedForALateSignerAddress(t *testing.T) {
	t.Parallel()
	other := porttest.NewServer(t, http.NotFoundHandler())
	t.Cleanup(other.Close)
	flags, _ := flagsOf(t, "--network", "hoodi", "--signer-addr", other.Listener.Addr().String())
	requireRestart(t, flags, "--signer-addr")
}

func TestStartCanBeRetriedForALateHostName(t *testing.T) {
	t.Parallel()
	host, err := os.Hostname()
	require.NoError(t, err)
	flags, _ := flagsOf(t)
	flags[slices.Index(flags, "--peers")+1] = "not-" + host + "=" + porttest.Reserve(t).String()
	name := slices.Index(flags, "--name")
	requireRestart(t, slices.Delete(flags, name, name+2), "--peers does not include this node")
}

func TestStartCanBeRetriedAfterABeaconNodeMismatch(t *testing.T) {
	t.Parallel()
	flags, _ := flagsOf(t, "--network", "custom", "--beacon-api", minimalBeaconNode(t).URL, "--chain-id", "5")
	requireRestart(t, flags, "but the beacon node reports")
}
