package signerproxy

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClientIsNamedByItsAttestations(t *testing.T) {
	t.Parallel()
	p := newPod(t, "0xa").start()
	p.awaitReadiness("200 ready")
	nameAfter := func(agent, body string) string {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/api/v1/eth2/sign/0xa",
			strings.NewReader(body))
		r.Header.Set("User-Agent", agent)
		p.ServeHTTP(httptest.NewRecorder(), r)
		p.reporter.mu.Lock()
		defer p.reporter.mu.Unlock()
		return p.reporter.findings.Name
	}
	const attestation = `{"type":"ATTESTATION","attestation":{"slot":"35"}}`
	require.Empty(t, nameAfter("Go-http-client/1.1", `{"type":"VOLUNTARY_EXIT"}`))
	require.Empty(t, nameAfter("curl/8.14.1", attestation))
	for agent, name := range map[string]string{
		"Go-http-client/1.1":                   "Prysm",
		"Grandine/3.0.0-b3b821a4/x86_64-linux": "Grandine",
		"Java-http-client/21.0.4":              "Teku",
		"io.serenita.vero/v1.5.0":              "Vero",
		"nim-presto/0.0.3 (amd64/linux)":       "Nimbus",
		"node":                                 "Lodestar",
	} {
		require.Equal(t, name, nameAfter(agent, attestation))
		require.Equal(t, name, nameAfter("", attestation))
	}
}
