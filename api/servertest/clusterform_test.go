package servertest

import (
	"bytes"
	"encoding/base64"
	"iter"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

const clustersPath = "/v2/cluster-providers/cp/clusters"

func TestRegisteringAKubernetesCluster(t *testing.T) {
	t.Parallel()
	wrapped := goodForm("x")
	encoded := base64.StdEncoding.EncodeToString([]byte(testKubeconfig()))
	for name, parts := range map[string][]formPart{
		"as it is":  wrapped,
		"in base64": {wrapped[0], {"file", "", encoded}},
		"in lines of base64": {
			wrapped[0], {"file", "text/plain", strings.Join(slices.Collect(chunks(encoded, 76)), "\n")},
		},
		"file first":             {wrapped[1], wrapped[0]},
		"metadata without shell": {{"metadata", "text/plain", `{"name":"x","description":"a cluster"}`}, wrapped[1]},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHarness(t)
			h.createAsAdmin("/v2/cluster-providers", `{"metadata":{"name":"cp"}}`)
			w := h.form(access.RoleOperator, http.MethodPost, clustersPath, parts)
			require.Equal(t, http.StatusCreated, w.Code, w.Body)
			const shown = `{"metadata":{"name":"x","description":"a cluster"},"status":{"server":"` + testServer +
				`","authority":true,"state":"unknown"}}`
			require.JSONEq(t, shown, w.Body.String())
			created := regexp.MustCompile(`"created":"[^"]+",`)
			require.JSONEq(t, shown, created.ReplaceAllString(h.get(clustersPath+"/x").Body.String(), ""))
			require.JSONEq(t, "["+shown+"]", created.ReplaceAllString(h.get(clustersPath).Body.String(), ""))
			kept, err := clientcmd.Load([]byte(h.storedKubeconfig("cp", "x")))
			require.NoError(t, err)
			require.Equal(t, testToken, kept.AuthInfos["registered"].Token, "the canonical kubeconfig is encrypted")
			require.Equal(t, string(testCA()), h.node.View().KubernetesCluster("cp", "x").GetAuthority())
			require.Equal(t, "the-operator", h.lastCaller().GetName())

			requireProblem(t, h.form(access.RoleAdmin, http.MethodPost, clustersPath, parts),
				http.StatusConflict, problem.Exists, "")
			other := []formPart{
				{"metadata", "", `{"metadata":{"name":"x"}}`},
				{"file", "", strings.Replace(testKubeconfig(), testToken, "another", 1)},
			}
			w = h.form(access.RoleAdmin, http.MethodPut, clustersPath+"/x", other)
			require.Equal(t, http.StatusOK, w.Code, w.Body)
			require.Contains(t, h.storedKubeconfig("cp", "x"), "another")
			requireProblem(t, h.form(access.RoleAdmin, http.MethodPut, clustersPath+"/y", other),
				http.StatusBadRequest, problem.InvalidField, "metadata.name")
			require.Equal(t, http.StatusNoContent,
				h.do(access.RoleAdmin, http.MethodDelete, clustersPath+"/x", "").Code)
			requireProblem(t, h.form(access.RoleAdmin, http.MethodPut, clustersPath+"/x", other),
				http.StatusNotFound, problem.NotFound, "")
			require.NotContains(t, h.log.String(), testToken)
		})
	}
}

// chunks splits a text.
func chunks(text string, n int) iter.Seq[string] {
	return func(yield func(string) bool) {
		for piece := range slices.Chunk([]byte(text), n) {
			if !yield(string(piece)) {
				return
			}
		}
	}
}

func TestInvalidClusterFormsAreRejected(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.createAsAdmin("/v2/cluster-providers", `{"metadata":{"name":"cp"}}`)
	before := h.node.View().Hash()
	good := goodForm("x")
	file := func(old, change string) []formPart {
		require.Contains(t, testKubeconfig(), old)
		return []formPart{good[0], {"file", "", strings.Replace(testKubeconfig(), old, change, 1)}}
	}
	metadata := func(text string) []formPart { return []formPart{{"metadata", "", text}, good[1]} }
	for name, c := range map[string]struct {
		parts []formPart
		code  int
		kind  problem.Kind
		field string
	}{
		"no parts":     {nil, http.StatusBadRequest, problem.InvalidField, "metadata"},
		"no metadata":  {good[1:], http.StatusBadRequest, problem.InvalidField, "metadata"},
		"no file":      {good[:1], http.StatusBadRequest, problem.InvalidField, "file"},
		"two files":    {append(good[:2:2], good[1]), http.StatusBadRequest, problem.InvalidField, "file"},
		"two metadata": {append(good[:2:2], good[0]), http.StatusBadRequest, problem.InvalidField, "metadata"},
		"another part": {
			append(good[:2:2], formPart{"certificate", "", "x"}), http.StatusBadRequest,
			problem.InvalidField, "certificate",
		},
		"a part without a name": {
			append(good[:2:2], formPart{"", "", "x"}), http.StatusBadRequest, problem.InvalidField, "",
		},
		"empty metadata":        {metadata(""), http.StatusBadRequest, problem.MalformedBody, ""},
		"metadata of YAML":      {metadata("name: x"), http.StatusUnprocessableEntity, problem.MalformedJSON, ""},
		"metadata without name": {metadata("{}"), http.StatusBadRequest, problem.InvalidField, "metadata.name"},
		"unknown in metadata": {
			metadata(`{"metadata":{"name":"x"},"other":{}}`), http.StatusBadRequest, problem.InvalidField, "other",
		},
		"unknown beside name": {
			metadata(`{"name":"x","color":1}`), http.StatusBadRequest, problem.InvalidField, "metadata.color",
		},
		"large metadata": {
			metadata(`{"name":"x","description":"` + strings.Repeat("d", 32<<10) + `"}`),
			http.StatusRequestEntityTooLarge, problem.BodyTooLarge, "metadata",
		},
		"empty file": {[]formPart{good[0], {"file", "", ""}}, http.StatusBadRequest, problem.InvalidField, "file"},
		"no kubeconfig": {
			[]formPart{good[0], {"file", "", "hello: there"}},
			http.StatusBadRequest,
			problem.InvalidField,
			"file",
		},
		"binary": {
			[]formPart{good[0], {"file", "", "\x00\xff"}},
			http.StatusBadRequest,
			problem.InvalidField,
			"file",
		},
		"large file": {
			[]formPart{good[0], {"file", "", strings.Repeat("#", kubeconfig.MaxSize*3/2+1)}},
			http.StatusRequestEntityTooLarge,
			problem.BodyTooLarge, "file",
		},
		"large in all": {
			[]formPart{good[0], {"file", "", strings.Repeat("#", bodyLimit)}},
			http.StatusRequestEntityTooLarge,
			problem.BodyTooLarge,
			"file",
		},
		"exec plug-in": {
			file("token: "+testToken,
				"exec:\n      apiVersion: client.authentication.k8s.io/v1\n      command: /bin/sh"),
			http.StatusBadRequest, problem.InvalidField, "file",
		},
		"file of the server": {
			file("token: "+testToken, "tokenFile: /etc/passwd"), http.StatusBadRequest, problem.InvalidField, "file",
		},
		"plain HTTP": {
			file(testServer, "http://kube.example"), http.StatusBadRequest, problem.InvalidField, "file",
		},
		"points nowhere": {
			file("current-context: x", "current-context: y"), http.StatusBadRequest, problem.InvalidField, "file",
		},
	} {
		w := h.form(access.RoleAdmin, http.MethodPost, clustersPath, c.parts)
		require.Equal(t, c.code, w.Code, "%s: %s", name, w.Body)
		requireProblem(t, w, c.code, c.kind, c.field)
		require.NotContains(t, w.Body.String(), testToken)
	}
	const json = `{"metadata":{"name":"x"}}`
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, clustersPath, json),
		http.StatusUnsupportedMediaType, problem.UnsupportedMedia, "Content-Type")
	requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, clustersPath, ""),
		http.StatusBadRequest, problem.MalformedBody, "")
	for media, field := range map[string]string{
		"multipart/form-data":             "Content-Type",
		"multipart/form-data; boundary=x": "",
	} {
		require.Equal(t, http.StatusBadRequest,
			h.do(access.RoleAdmin, http.MethodPost, clustersPath, json, header("Content-Type", media)).Code,
			field)
	}
	require.Equal(t, before, h.node.View().Hash())
	require.NotContains(t, h.log.String(), testToken)

	h.sealer.seal("no key")
	requireProblem(t, h.form(access.RoleAdmin, http.MethodPost, clustersPath, good),
		http.StatusServiceUnavailable, problem.Sealed, "")
	h.requireNone("/v2/cluster-providers/none/clusters")
}

// Answers to any form conform to openapi.yaml.
func FuzzClusterForm(f *testing.F) {
	for _, body := range []string{
		"--x\r\nContent-Disposition: form-data; name=\"metadata\"\r\n\r\n" +
			"{\"name\":\"x\"}\r\n--x\r\nContent-Disposition: form-data; name=\"file\"\r\n\r\n" +
			testKubeconfig() + "\r\n--x--\r\n",
		"--x\r\nContent-Disposition: form-data; name=\"file\"\r\n" +
			"Content-Transfer-Encoding: quoted-printable\r\n\r\n=\r\n--x--",
		"--x--", "--x\r\n\r\n",
	} {
		f.Add([]byte(body), "x")
	}
	f.Fuzz(func(t *testing.T, body []byte, boundary string) {
		if strings.ContainsFunc(boundary, func(r rune) bool { return r < ' ' || r > '~' }) {
			return
		}
		h := newHarness(t)
		h.createAsAdmin("/v2/cluster-providers", `{"metadata":{"name":"cp"}}`)
		w := h.do(access.RoleAdmin, http.MethodPost, clustersPath, string(bytes.Clone(body)),
			header("Content-Type", "multipart/form-data; boundary="+boundary))
		require.Contains(t, []int{
			http.StatusCreated, http.StatusBadRequest, http.StatusRequestEntityTooLarge,
			http.StatusUnsupportedMediaType, http.StatusUnprocessableEntity,
		}, w.Code, w.Body)
		if w.Code == http.StatusCreated {
			require.NotEmpty(t, read[wire.KubernetesCluster](t, w).Status.Server)
		}
	})
}
