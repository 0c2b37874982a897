//go:build devnet

package devnet

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client"
)

// checkForkVersions requires that Prysm has crossed the fork without a refusal for its version, and
// that the check was active. It then asks through Prysm's proxy as a client would that has missed
// the fork.
func (g *forkTransition) checkForkVersions(t *testing.T) {
	t.Helper()
	g.assertNoVersionRefused(t)
	g.alarms.May("client-outdated") // The request with the former version counts as the pod's.
	assert.Equal(t, slices.Repeat([]string{strconv.Itoa(gloasEpoch)}, 3), g.metric(t, "keysteward_enforced_fork_epoch"))
	status, text := g.signWithFormerVersion(t, g.FirstSlot(gloasEpoch)-1)
	assert.Equal(t, http.StatusOK, status, text)
	status, text = g.signWithFormerVersion(t, g.FirstSlot(gloasEpoch))
	g.logf(t, "the former version gets %d: %s", status, text)
	assert.Equal(t, http.StatusPreconditionFailed, status)
	assert.Contains(t, g.metric(t, versionRefusals), "1")
}

const versionRefusals = `keysteward_signatures_refused_total{reason="fork-version"}`

func (g *forkTransition) assertNoVersionRefused(t *testing.T) {
	t.Helper()
	assert.Equal(t, []string{"0", "0", "0"}, g.metric(t, versionRefusals))
}

func (g *forkTransition) signWithFormerVersion(t *testing.T, slot uint64) (status int, text string) {
	t.Helper()
	fork, err := Ask[map[string]string](t.Context(), g.Devnet, "/eth/v1/beacon/states/head/fork", "")
	require.NoError(t, err)
	genesis, err := Ask[map[string]string](t.Context(), g.Devnet, "/eth/v1/beacon/genesis", "")
	require.NoError(t, err)
	body := fmt.Sprintf(`{"type":"AGGREGATION_SLOT",`+
		`"aggregation_slot":{"slot":"%d"},"fork_info":{"genesis_validators_root":%q,`+
		`"fork":{"previous_version":%[3]q,"current_version":%[3]q,"epoch":"0"}}}`,
		slot, genesis["genesis_validators_root"], fork["previous_version"])
	url := "http://" + g.remote.listen + "/api/v1/eth2/sign/" + g.keys[0]
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
	require.NoError(t, err)
	request.Header.Set("Content-Type", "application/json")
	return exchange(t, http.DefaultClient, request)
}

// metric returns the value of a series on each node that has it.
func (w *devnetTest) metric(t *testing.T, series string) (values []string) {
	t.Helper()
	ca, err := os.ReadFile(w.Nodes.CA())
	require.NoError(t, err)
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(ca))
	token, err := client.ReadToken(w.Nodes.AdminToken())
	require.NoError(t, err)
	scraper := &http.Client{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}},
		Timeout:   w.EpochTime(),
	}
	defer scraper.CloseIdleConnections()
	for _, api := range w.Nodes.APIs() {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, api+"/metrics", nil)
		require.NoError(t, err)
		request.Header.Set("Authorization", "Bearer "+string(token))
		_, page := exchange(t, scraper, request)
		for line := range strings.Lines(page) {
			if value, found := strings.CutPrefix(line, series+" "); found {
				values = append(values, strings.TrimSpace(value))
			}
		}
	}
	return values
}

func exchange(t *testing.T, c *http.Client, request *http.Request) (status int, text string) {
	t.Helper()
	response, err := c.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return response.StatusCode, string(body)
}
