package servertest

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/getkin/kin-openapi/routers/legacy"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node/backup"
)

type contract struct {
	doc    *openapi3.T
	router routers.Router
}

var theContract = sync.OnceValue(func() contract {
	openapi3filter.RegisterBodyDecoder("text/html", openapi3filter.PlainBodyDecoder)
	openapi3filter.RegisterBodyDecoder("text/event-stream", openapi3filter.PlainBodyDecoder)
	openapi3filter.RegisterBodyDecoder("application/yaml", openapi3filter.PlainBodyDecoder)
	openapi3filter.RegisterBodyDecoder(backup.MediaType, openapi3filter.FileBodyDecoder)
	doc, err := openapi3.NewLoader().LoadFromData(api.Document)
	if err != nil {
		panic(err)
	}
	router, err := legacy.NewRouter(doc)
	if err != nil {
		panic(err)
	}
	return contract{doc, router}
})

// requireConforms checks an answer against openapi.yaml: status, headers, media type and body. For
// unknown routes it must be a problem.
func requireConforms(t *testing.T, r *http.Request, w *httptest.ResponseRecorder) {
	t.Helper()
	require.NotEmpty(t, w.Header().Get("X-Request-Id"), "every answer has X-Request-Id")
	route, params, err := theContract().router.FindRoute(r)
	if err != nil {
		require.Equal(t, "application/problem+json", w.Header().Get("Content-Type"), "%s %s", r.Method, r.URL)
		return
	}
	input := &openapi3filter.ResponseValidationInput{
		RequestValidationInput: &openapi3filter.RequestValidationInput{Request: r, PathParams: params, Route: route},
		Status:                 w.Code, Header: w.Header(),
		Body:    io.NopCloser(bytes.NewReader(w.Body.Bytes())),
		Options: &openapi3filter.Options{IncludeResponseStatus: true, MultiError: true},
	}
	// OpenAPI cannot make a schema depend on a parameter.
	input.Options.ExcludeResponseBody = route.Operation.OperationID == "listKubernetesClusters" &&
		r.URL.Query().Has("label")
	err = openapi3filter.ValidateResponse(context.WithoutCancel(r.Context()), input)
	require.NoError(t, err, "%s %s answered %d against openapi.yaml: %s", r.Method, r.URL, w.Code, w.Body)
}

func TestRoutesMatchTheOpenAPIDocument(t *testing.T) {
	t.Parallel()
	type row struct {
		path, method string
		query        []string
		body         bool
	}
	// All parameters are in the path.
	bodiless := []string{
		"/v1/session", "/v1/seal/verify", "/v1/seal/rotate",
		"/v1/allocations/{namespace}/{pod}/lease", "/v1/tokens/{id}/confirm",
		"/v1/cluster/members/{id}/promote", "/v1/backups/{name}/restore", "/v1/pq/refresh",
	}
	for _, action := range []string{"instantiate", "update", "terminate", "rotate-key", "apply", "stop"} {
		bodiless = append(bodiless, "/v2/projects/{project}/logical-clouds/{cloud}/"+action)
	}
	bodiless = append(bodiless, "/v2/cluster-providers/{provider}/clusters/{cluster}/check")
	bodiless = append(bodiless, "/v2/cluster-providers/{provider}/clusters/{cluster}/move-clouds")
	var want, have []row
	for path, item := range theContract().doc.Paths.Map() {
		for method, op := range item.Operations() {
			w := row{path: path, method: method, body: op.RequestBody != nil}
			for _, p := range op.Parameters {
				if p.Value.In == "query" {
					w.query = append(w.query, p.Value.Name)
				}
			}
			slices.Sort(w.query)
			want = append(want, w)
		}
	}
	for _, r := range routes() {
		if r.Path == "/debug/pprof/" {
			continue // The document has it without the last slash, which linters reject.
		}
		query := slices.Clone(r.Query)
		slices.Sort(query)
		withBody := (r.Method == http.MethodPost || r.Method == http.MethodPut) && !slices.Contains(bodiless, r.Path)
		have = append(have, row{r.Path, r.Method, query, withBody})
	}
	require.ElementsMatch(t, want, have)
}

func TestOpenAPIDocumentNamesEveryProblem(t *testing.T) {
	t.Parallel()
	text := *theContract().doc.Components.Responses["Problem"].Value.Description
	for _, k := range problem.All {
		require.Contains(t, text, "`"+k.Name+"`")
	}
}

// The check finds errors: this answer lacks a required field.
func TestOpenAPIValidationFindsWrongAnswers(t *testing.T) {
	t.Parallel()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/cluster", http.NoBody)
	route, params, err := theContract().router.FindRoute(r)
	require.NoError(t, err)
	err = openapi3filter.ValidateResponse(t.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: &openapi3filter.RequestValidationInput{Request: r, PathParams: params, Route: route},
		Status:                 http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}},
		Body: io.NopCloser(bytes.NewBufferString(`{"clusterId":"x"}`)),
	})
	require.ErrorContains(t, err, "leader")
}
