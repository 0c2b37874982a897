package servertest

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// Kinds of callers and nodes for fuzzed requests.
var (
	fuzzCallers = []access.Role{
		"", "wrong", access.RoleViewer, access.RoleOperator, access.RoleAdmin, access.RolePod, "limited", "certificate",
	}
	fuzzNodes = []string{"leader", "follower", "no leader", "sealed"}
)

const (
	// fuzzPatience is when the client of a held request disconnects.
	fuzzPatience = 20 * time.Millisecond
	// fuzzMemory is the maximum memory of one request in bytes, including answer and test.
	fuzzMemory = 64 << 20
)

// FuzzRoutes checks that answers conform to openapi.yaml and are no internal errors, that changes
// need a role, and that tokens are not repeated.
func FuzzRoutes(f *testing.F) {
	for _, raw := range routeSeeds(f) {
		if !strings.HasPrefix(raw, http.MethodGet) {
			f.Add([]byte(raw), uint8(slices.Index(fuzzCallers, access.RoleViewer)), uint8(0))
		}
		f.Add([]byte(raw), uint8(slices.Index(fuzzCallers, access.RoleAdmin)), uint8(0))
	}
	f.Fuzz(func(t *testing.T, raw []byte, caller, kind uint8) {
		r := parsedRequest(raw)
		if r == nil {
			return // net/http answers these itself
		}
		h := seeded(t, withPods(map[string]podtoken.Pod{"mine": {Namespace: "default", Name: "mine", UID: "u-2"}}))
		h.tokens[access.RolePod] = podToken("mine")
		h.tokens["limited"] = h.state("limited", access.RoleOperator, time.Time{}, "other")
		h.node.Must(fsmpb.NewCommand(&fsmpb.Allocate{
			Pod: &fsmpb.Pod{Namespace: "default", Name: "web-0", Uid: "u-1"}, Keys: 1,
		}))
		h.withCloud()
		h.ready()
		h.node.proposed = nil
		switch fuzzNodes[int(kind)%len(fuzzNodes)] {
		case "follower":
			h.node.becomeFollower("node-b", "https://b.example:7400")
		case "no leader":
			h.node.becomeFollower("", "")
		case "sealed":
			h.sealer.seal("no key")
		}
		h.requireSound(r, fuzzCallers[int(caller)%len(fuzzCallers)])
	})
}

// sendAs adds credentials to the request.
func (h *harness) sendAs(caller access.Role, r *http.Request) {
	switch caller {
	case "":
	case "certificate":
		r.Header.Del("Authorization")
		withRoleCertificate(access.RoleViewer)(r)
	default:
		withBearer(h.tokens[caller])(r)
	}
}

// parsedRequest reads a request like net/http's server, and returns nil if that would reject it.
func parsedRequest(raw []byte) *http.Request {
	if bytes.HasPrefix(raw, []byte("CONNECT")) {
		return nil // openapi.yaml cannot describe such a target
	}
	r, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(raw)))
	if err != nil || r.ProtoMajor != 1 {
		return nil
	}
	control := func(c rune) bool { return c < ' ' || c > '~' }
	for _, values := range r.Header {
		if strings.ContainsFunc(r.Host+strings.Join(values, ""), control) {
			return nil
		}
	}
	return r
}

// requireSound sends the request and checks its effects.
func (h *harness) requireSound(r *http.Request, caller access.Role) {
	h.Helper()
	ctx, cancel := context.WithTimeout(h.Context(), fuzzPatience)
	defer cancel()
	r = r.WithContext(ctx)
	r.RemoteAddr = h.remote
	h.sendAs(caller, r)
	state := h.node.View().Hash()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	w := httptest.NewRecorder()
	h.server.Handler().ServeHTTP(w, r)
	runtime.ReadMemStats(&after)
	require.Less(h, after.TotalAlloc-before.TotalAlloc, uint64(fuzzMemory))

	what := fmt.Sprintf("%s %q as %q: %d %s\n%s", r.Method, r.URL, caller, w.Code, w.Body, h.log)
	require.NotEqual(h, http.StatusInternalServerError, w.Code, what)
	require.NotContains(h, h.log.String(), "panicked", what)
	if r.Method != http.MethodHead && w.Code != clientGone {
		requireConforms(h.T, r, w)
	}
	discloses := r.Method == http.MethodGet && strings.Contains(r.URL.Path, "kubeconfig") &&
		slices.Contains([]access.Role{access.RoleOperator, access.RoleAdmin}, caller)
	harmlessGet := r.Method == http.MethodGet && !discloses
	reads := r.Method == http.MethodHead || harmlessGet
	if discloses {
		for _, c := range h.node.proposed {
			require.NotNil(h, c.GetDiscloseKubeconfig(), what)
		}
	} else if w.Code == http.StatusOK {
		require.NotContains(h, w.Body.String(), "client-key-data", what)
	}
	changers := []access.Role{access.RoleOperator, access.RoleAdmin, access.RolePod, "limited"}
	if reads || !slices.Contains(changers, caller) {
		require.Zero(h, h.node.proposals(), what)
		require.Equal(h, state, h.node.View().Hash(), what)
	}
	for _, c := range h.node.proposed {
		touched := c.GetAllocate().GetPod().GetNamespace() + c.GetRelease().GetNamespace()
		name := c.GetAllocate().GetPod().GetName() + c.GetRelease().GetPod()
		if caller == access.RolePod {
			require.Equal(h, "default/mine", touched+"/"+name, what)
		}
		if caller == "limited" {
			require.Equal(h, "other", touched, what)
		}
	}
	if to := w.Header().Get("Location"); to != "" && w.Code == http.StatusTemporaryRedirect {
		u, err := url.Parse(to)
		require.NoError(h, err, what)
		require.Equal(h, "b.example:7400", u.Host, what)
	}
	for _, token := range h.tokens {
		require.NotContains(h, w.Body.String()+h.log.String(), token, what)
	}
}

// clusterFormStart precedes the kubeconfig in a form with the boundary x.
const clusterFormStart = "--x\r\nContent-Disposition: form-data; " +
	"name=\"metadata\"\r\n\r\n{\"name\":\"one\"}\r\n--x\r\nContent-Disposition: form-data; name=\"file\"\r\n\r\n"

// fillPath replaces the parameters of a route.
func fillPath(path string) string {
	return strings.NewReplacer(
		"{namespace}",
		"default", "{pod}", "web-0", "{pubkey}", fmt.Sprintf("0x%x", pubkeys(0, 1)[0]),
		"{id}", "file:00", "{publicKey}", strings.Repeat("ab", 40), "{tree}", "xmss",
		"{project}", "p", "{cloud}", "c", "{reference}", "r1", "{provider}", "cp", "{cluster}",
		"one", "{permission}", "view",
		"{quota}", "q", "{keyValuesName}", "kv", "{label}", "edge", "{controller}", "rsync").Replace(path)
}

// addCloudBodies adds valid bodies for routes under /v2.
func addCloudBodies(bodies map[string]string) {
	file := testKubeconfig() + "\r\n--x--\r\n"
	bodies["POST "+"/v2/cluster-providers/{provider}/clusters"] = clusterFormStart + file
	bodies["PUT "+
		"/v2/cluster-providers/{provider}/clusters/{cluster}"] = clusterFormStart + file
	bodies["POST /v2/projects/{project}/logical-clouds/{cloud}/tokens"] = `{"name":"u","role":"user","sha256":"` +
		strings.Repeat("ab", 32) +
		`"}`
	const cluster = "/v2/cluster-providers/{provider}/clusters/{cluster}"
	const controller = `{"metadata":{"name":"rsync"},"spec":{"host":"h","port":1}}`
	for one, body := range map[string]string{
		"/v2/controllers/{controller}": controller, "/v2/dtc-controllers/{controller}": controller,
		"/v2/clm-controllers/{controller}":    controller,
		cluster + "/labels/{label}":           `{"clusterLabel":"edge"}`,
		cluster + "/kv-pairs/{keyValuesName}": `{"metadata":{"name":"kv"},"spec":{"kv":[{"a":1}]}}`,
	} {
		bodies["PUT "+one] = body
		bodies["POST "+one[:strings.LastIndex(one, "/")]] = body
	}
	for name, own := range map[string][2]string{
		"project":    {"p", "{project}"},
		"provider":   {"cp", "{provider}"},
		"cloud":      {"c", "{cloud}"},
		"reference":  {"r1", "{reference}"},
		"permission": {"view", "{permission}"},
		"quota":      {"q", "{quota}"},
		"key-values": {"kv", "{keyValuesName}"},
	} {
		path := strings.NewReplacer("/p/", "/{project}/", "/c/", "/{cloud}/").Replace(jsonKinds[name].path)
		bodies["POST "+path] = withSpec(`{"name":"new"}`, jsonKinds[name].spec)
		bodies["PUT "+path+"/"+own[1]] = withSpec(`{"name":"`+own[0]+`"}`, jsonKinds[name].spec)
	}
}

// routeSeeds are requests for all routes, with valid bodies.
func routeSeeds(f *testing.F) (seeds []string) {
	f.Helper()
	sealedBody := `{"recipient":{"kem":32,"key":"` + strings.Repeat("A", 43) +
		`="},"sealed":{"kem":32,"ciphertext":"AAAA"}}`
	bodies := map[string]string{
		"POST /v1/allocations": body(nil),
		"POST /v1/keys/import": sealedBody,
		"POST /v1/keys/import-history": `{"metadata":{"interchange_format_version":"5","genesis_validators_root":"0x` +
			strings.Repeat("00", 32) + `"},"data":[]}`,
		"PUT /v1/stake-changes/{id}": `{"kind":"top-up","amountGwei":1000000000,"pubkey":"0x` +
			strings.Repeat("ab", 48) + `"}`,
		"POST /v1/stake-preview": `{"kind":"exit","pubkey":"0x` + strings.Repeat("ab", 48) + `"}`,
		"POST /v1/keys/export": `{"pubkeys":["0x` + strings.Repeat("ab", 48) +
			`"],"exportId":"0b2f6f0e-54c1-4c63-9d5e-3f1a7c9e2b44",` +
			`"recipient":{"kem":32,"key":"CQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="}}`,
		"POST /v1/pq/seeds": `{"chainId":1,"validators":[{"account":0,"pubkey":"0x` + strings.Repeat("ab", 48) +
			`"}],"recipient":{"kem":32,"key":"CQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="}}`,
		"PUT /v1/pq/keys/{pubkey}": `{"publicKey":"0x` + strings.Repeat("ab", 40) + `","vrfRoot":"0x` +
			strings.Repeat("ab", 40) + `"}`,
		"POST /v1/keys/erase": `{"pubkeys":["0x` + strings.Repeat("ab", 48) + `"]}`,
		"POST /v1/pq/imports": strings.TrimSuffix(sealedBody, "}") + `,"keys":[{"chainId":1,"logLeaves":32,` +
			`"logSlots":32,"publicKey":"0x` + strings.Repeat("ab", 40) + `","vrfRoot":"0x` +
			strings.Repeat("ab", 40) + `"}]}`,
		"POST /v1/pq/export-previews":    `{"pubkeys":["0x` + strings.Repeat("ab", 48) + `"]}`,
		"POST /v1/keys/missing-deposits": `{"pubkeys":["0x` + strings.Repeat("ab", 48) + `"]}`,
		"POST /v1/keys/export-history":   `{"pubkeys":["0x` + strings.Repeat("ab", 48) + `"]}`,
		"POST /v1/keys/lookup":           `{"prefixes":["abab"],"seedRanges":[{"first":0,"last":1}]}`,
		"POST /v1/keys/retire": `{"reason":"exited","pubkeys":["0x` + strings.Repeat(
			"ab",
			48,
		) + `"]}`,
		"POST /v1/keys/unretire": `{"keys":[{"fence":1,"pubkey":"0x` + strings.Repeat(
			"ab",
			48,
		) + `"}]}`,
		"POST /v1/keys/confirm-stopped": `{"keys":[{"fence":1,"pubkey":"0x` + strings.Repeat(
			"ab",
			48,
		) + `"}]}`,
		"POST /v1/pq/requests": `{"plan":{"chainId":1337,"entries":[{"pubkey":"0x` + strings.Repeat(
			"ab",
			48,
		) + `"}]}}`,
		"POST /v1/keys/preview-compounding":      `{"pubkeys":["0x` + strings.Repeat("ab", 48) + `"]}`,
		"POST /v1/pq/plans":                      `{"pool":"default","consolidate":true}`,
		"POST /v1/keys/confirm-chain":            `{"all":true}`,
		"POST /v1/keys/{pubkey}/confirm-stopped": `{"fence":1}`,
		"POST /v1/keys/{pubkey}/exit":            `{"validatorIndex":1}`,
		"POST /v1/keys/{pubkey}/unretire":        `{"fence":1}`,
		"POST /v1/keys/{pubkey}/retire":          `{"reason":"exited"}`,
		"POST /v1/deposits/resume": `{"chainId":1337,` +
			`"account":"0x6163636f756e742d6f662d32302d627974657321","nonce":1}`,
		"PUT /v1/seed":             sealedBody,
		"POST /v1/tokens/extend":   `{"ids":["0123456789abcdef"],"expires":"2999-01-01T00:00:00Z"}`,
		"POST /v1/restore/confirm": `{"number":1,"validatorsStopped":true}`,
		"POST /v1/tokens": `{"name":"ci","role":"operator","namespaces":["other"],"sha256":"` +
			strings.Repeat("ab", 32) +
			`"}`,
		"POST /v1/seal/keys": `{"id":"file:0123456789abcdef"}`,
	}
	addCloudBodies(bodies)
	for _, r := range routes() {
		target := []string{fillPath(r.Path)}
		media := "application/json"
		if strings.HasPrefix(bodies[r.Method+" "+r.Path], "--") {
			media = "multipart/form-data; boundary=x"
		}
		for i, name := range r.Query {
			value := map[string]string{
				"fence":          "1",
				"wait":           "1s",
				"consistency":    "stale",
				"limit":          "2",
				"confirmStopped": "true",
				"exec":           "false",
				"forceOlder":     "true",
			}[name]
			target = append(target, map[bool]string{true: "?", false: "&"}[i == 0], name, "=", value)
		}
		seeds = append(seeds,
			fmt.Sprintf("%s %s HTTP/1.1\r\nHost: a.example\r\nContent-Type: %s\r\nContent-Length: %d\r\n\r\n%s",
				r.Method, strings.Join(target, ""), media, len(bodies[r.Method+" "+r.Path]),
				bodies[r.Method+" "+r.Path]))
	}
	require.NotEmpty(f, seeds)
	return append(seeds,
		"GET /assignments?q=0xa&by=key&after=00&ns=default HTTP/1.1\r\nHost: a\r\nAccept: text/html\r\n\r\n",
		"GET /ui/clouds?q=c&after=0 HTTP/1.1\r\nHost: a\r\n\r\n",
		"POST /actions/withdraw?object=default/web-0 HTTP/1.1\r\nHost: a\r\n"+
			"Content-Type: application/x-www-form-urlencoded\r\nContent-Length: 8\r\n\r\nseen=u-1",
		"DELETE /v1/allocations/default/web-0?fence=1&podUid=u-1&confirmStopped=true HTTP/1.1\r\nHost: a\r\n\r\n",
		"GET http://b.example/../v1//keys?x=%zz HTTP/1.0\r\nX-Request-Id: \"<b>\"\r\n"+
			"Forwarded: for=\"[::1]\"\r\nX-Forwarded-For: 127.0.0.1\r\n\r\n",
		"POST /v1/allocations?wait=60s HTTP/1.1\r\n"+
			"Host: a\r\nContent-Type: application/json;charset=\"utf-8\"\r\n"+
			"Transfer-Encoding: chunked\r\n\r\n5\r\n{\"a\":\r\n0\r\n\r\n",
		"PATCH /v1/keys HTTP/1.1\r\nHost: a\r\nAccept: text/html;q=x, */*\r\nAuthorization: Basic AAAA\r\n\r\n",
		"HEAD //evil.example/v1/seal/keys/%2e%2e HTTP/1.1\r\n"+
			"Host: a\r\nExpect: 100-continue\r\nAuthorization: Bearer \r\n\r\n",
	)
}
