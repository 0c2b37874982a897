package signerproxy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// exchange is a request and its answer, as they were recorded between the proxy and a real
// validator client.
type exchange struct {
	Method, URL string
	Headers     map[string]string
	Request     json.RawMessage
	Status      int
	Answer      string
}

func readExchanges(t *testing.T, name string) (list []exchange) {
	t.Helper()
	file, err := os.ReadFile("testdata/" + name + ".jsonl")
	require.NoError(t, err)
	for line := range bytes.Lines(file) {
		var e exchange
		require.NoError(t, json.Unmarshal(line, &e))
		list = append(list, e)
	}
	require.NotEmpty(t, list)
	return list
}

// The proxy still sends what each client accepted, and understands what the client answered.
func TestRecordedKeymanagerExchanges(t *testing.T) {
	t.Parallel()
	for _, client := range []string{"lodestar-1.39.1", "nimbus-26.3.1", "prysm-7.5.0", "vero-1.3.3"} {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			next := make(chan exchange, 1)
			server := start(t, func(w http.ResponseWriter, r *http.Request) {
				e := <-next
				body, _ := io.ReadAll(r.Body)
				assert.Equal(t, e.Method+" "+e.URL, r.Method+" "+r.URL.Path)
				assert.JSONEq(t, string(e.Request), cmp.Or(string(body), "null"))
				status(e.Status, e.Answer)(w, r)
			})
			k := openKeymanager(t, server.URL, "")
			posted := ""
			for _, e := range readExchanges(t, client+"-keymanager") {
				next <- e
				switch {
				case e.URL == remoteKeysPath:
					e.replayKeys(t, k)
				case e.URL == schedulePath:
					_, err := k.schedule(t.Context())
					require.True(t, lacksRoute(err), err)
				case path.Base(e.URL) == settingNames[builders].route:
					posted = e.replayBuilders(t, k, posted)
				default:
					e.replaySetting(t, k)
				}
			}
		})
	}
}

func (e exchange) replayKeys(t *testing.T, k *httpKeymanager) {
	t.Helper()
	var request struct {
		RemoteKeys []remoteKey `json:"remote_keys"`
		Pubkeys    []string
	}
	require.NoError(t, json.Unmarshal(e.Request, &request))
	keys := request.Pubkeys
	for _, key := range request.RemoteKeys {
		keys = append(keys, key.Pubkey)
		k.signer = key.URL
	}
	switch {
	case e.Method == http.MethodGet:
		listed, err := k.list(t.Context())
		require.NoError(t, err)
		require.Len(t, listed, strings.Count(e.Answer, `"pubkey"`))
		for _, key := range listed {
			require.Contains(t, e.Answer, `"pubkey":"`+key.Pubkey+`","url":"`+key.URL+`"`)
		}
	case e.Method == http.MethodDelete:
		require.NoError(t, k.remove(t.Context(), keys))
	case strings.Contains(e.Answer, "duplicate"):
		require.ErrorContains(t, k.add(t.Context(), keys), "delete that file or restart Nimbus")
	default:
		require.NoError(t, k.add(t.Context(), keys))
	}
}

func (e exchange) replaySetting(t *testing.T, k *httpKeymanager) {
	t.Helper()
	key := path.Base(path.Dir(e.URL))
	s := map[string]setting{"feerecipient": feeRecipient, "gas_limit": gasLimit, "graffiti": graffiti}[path.Base(e.URL)]
	field := settingNames[s].field
	switch e.Method {
	case http.MethodPost:
		var request map[string]string
		require.NoError(t, json.Unmarshal(e.Request, &request))
		require.NoError(t, k.setSetting(t.Context(), key, s, request[field]))
	case http.MethodDelete:
		require.NoError(t, k.deleteSetting(t.Context(), key, s))
	default:
		value, err := k.getSetting(t.Context(), key, s)
		if e.Status != http.StatusOK {
			require.Equal(t, e.Status, statusOf(err))
			return
		}
		require.NoError(t, err)
		require.Contains(t, e.Answer, `"`+field+`":"`+value+`"`)
	}
}

// replayBuilders requires that the client returns the builders that were posted before. It returns
// the builders that the client has afterwards.
func (e exchange) replayBuilders(t *testing.T, k *httpKeymanager, posted string) string {
	t.Helper()
	key := path.Base(path.Dir(e.URL))
	switch e.Method {
	case http.MethodPost:
		require.NoError(t, k.setSetting(t.Context(), key, builders, string(e.Request)))
		return string(e.Request)
	case http.MethodDelete:
		require.NoError(t, k.deleteSetting(t.Context(), key, builders))
		return ""
	}
	value, err := k.getSetting(t.Context(), key, builders)
	require.NoError(t, err)
	require.Equal(t, posted != "", builders.equal(value, posted), value)
	return posted
}

func TestRecordedRefusalsOfRegistrationsAreNoticed(t *testing.T) {
	t.Parallel()
	for _, e := range readExchanges(t, "vero-1.3.3-refused") {
		keys := []string{path.Base(e.URL)}
		p := newPod(t)
		p.leader.signature = status(e.Status, e.Answer)
		proxy, err := newPatient(p.config)
		require.NoError(t, err)
		t.Cleanup(proxy.transport.CloseIdleConnections)
		proxy.reporter.setLoaded(keys)
		require.Regexp(t, "^412 ", p.request(proxy, e.Method, e.URL, string(e.Request)))
		require.Equal(t, keys, proxy.reporter.takeRefusedKeys())
	}
}
