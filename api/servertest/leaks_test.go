package servertest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/node/backup/restore"
	"github.com/keysteward/keysteward/node/ethereum/pqcache/pqcachetest"
	"github.com/keysteward/keysteward/node/textfile/texttest"
)

func TestBrokenBodyLeaksNoSecretOnAnyRoute(t *testing.T) {
	t.Parallel()
	h := withHistory(t)
	h.change(func(c *api.Config) {
		c.Operation.Restorer = restore.New(t.TempDir(), nil)
		c.Operation.Members = &fakeMembers{}
	})
	h.withCloud()
	h.node.RaiseFeatureLevel()
	ofPath := pqcachetest.Small(1)
	require.NoError(t, ofPath.PublicKey.UnmarshalText([]byte(fillPath("{publicKey}"))))
	h.addCacheKey("", ofPath)
	broken := texttest.Broken()
	delete(broken, "JSON name") // a problem names an unknown field
	for path, item := range theContract().doc.Paths.Map() {
		for method, operation := range item.Operations() {
			if operation.RequestBody == nil {
				continue
			}
			parsed := !strings.HasPrefix(path, "/v") // any text is a valid form of the page
			for media := range operation.RequestBody.Value.Content {
				for name, body := range broken {
					contentType := media
					if media == "multipart/form-data" {
						contentType = media + "; boundary=x"
						body = clusterFormStart + body + "\r\n--x--\r\n"
					}
					w := h.do(access.RoleAdmin, method, fillPath(path), body, header("Content-Type", contentType))
					require.False(t, texttest.Leaks(fmt.Sprint(w.Header(), w.Body)), "%s %s, %s: %s",
						method, path, name, w.Body)
					parsed = parsed || w.Code == http.StatusBadRequest || w.Code == http.StatusUnprocessableEntity
				}
			}
			require.True(t, parsed, "%s %s did not read a body", method, path)
		}
	}
	require.False(t, texttest.Leaks(h.log.String()), h.log)
}

func TestBodiesInAllEncodings(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.withCloud()
	metadata := texttest.Forms(t, `{"name":"one"}`)
	allocations := texttest.Forms(t, body(nil))
	for name, saved := range texttest.Forms(t, testKubeconfig()) {
		form := strings.Replace(clusterFormStart, `{"name":"one"}`, metadata[name], 1) + saved + "\r\n--x--\r\n"
		w := h.do(access.RoleAdmin, http.MethodPut, "/v2/cluster-providers/cp/clusters/one", form,
			header("Content-Type", "multipart/form-data; boundary=x"))
		require.Equal(t, http.StatusOK, w.Code, "%s: %s", name, w.Body)
		w = h.do(access.RoleAdmin, http.MethodPost, "/v1/allocations", allocations[name])
		require.Equal(t, http.StatusAccepted, w.Code, "%s: %s", name, w.Body)
	}
}
