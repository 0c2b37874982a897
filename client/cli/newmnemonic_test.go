package cli

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

func TestInitWarnsOfDepositsOnlyForAnOldMnemonic(t *testing.T) {
	t.Parallel()
	for flag, file := range map[string]string{
		"--mnemonic-file": writeFile(t, words),
		"--mnemonic-out":  filepath.Join(t.TempDir(), "words"),
	} {
		cluster := clienttest.Start(t, 1)
		cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
			answer := httptest.NewRecorder()
			cluster.Serve(node, answer, r)
			maps.Copy(w.Header(), answer.Header())
			w.Header().Del("Content-Length")
			w.WriteHeader(answer.Code)
			const unseen = `"depositsUnseen":true,"installed"`
			body := strings.Replace(answer.Body.String(), `"installed"`, unseen, 1)
			_, _ = io.WriteString(w, body)
			return true
		}
		got := at(cluster).run(t, "init", flag, file)
		require.Zero(t, got.code, got.err)
		warns := strings.Contains(got.err, "no execution client")
		require.Equal(t, flag == "--mnemonic-file", warns, flag)
	}
}
