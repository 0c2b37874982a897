package cli

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

func TestInitWarnsThatTheSearchNeedsAnExecutionClient(t *testing.T) {
	t.Parallel()
	for _, unseen := range []bool{true, false} {
		cluster := clienttest.Start(t, 1)
		status := wire.SeedStatus{
			ClusterID: "c", Installed: true, Fingerprint: fingerprint(t, words, ""), DepositsUnseen: unseen,
		}
		cluster.Intercept = func(_ int, w http.ResponseWriter, _ *http.Request) bool {
			clienttest.Answer(w, status)
			return true
		}
		got := at(cluster).run(t, "init", "--quiet", "--mnemonic-file", writeFile(t, words))
		require.Zero(t, got.code, got.err)
		require.Equal(t, unseen, strings.Contains(got.err, "no execution client"), got.err)
	}
}
