package servertest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// kinds of objects with JSON bodies: path and a valid spec.
var jsonKinds = map[string]struct{ path, spec string }{
	"project":  {"/v2/projects", ""},
	"provider": {"/v2/cluster-providers", ""},
	"cloud": {
		"/v2/projects/p/logical-clouds",
		`{"namespace":"other","level":"1","labels":{"team":"a"},"user":{"userName":"joe","type":"certificate"},` +
			`"keyAlgorithm":"Ed25519","expirationSeconds":3600}`,
	},
	"reference": {
		cloudUnderTest + "/cluster-references",
		`{"clusterProvider":"cp","cluster":"one","loadBalancerIP":"10.10.10.6"}`,
	},
	"permission": {
		cloudUnderTest + "/user-permissions",
		`{"namespace":"ns","apiGroups":["","apps"],"resources":["*"],"verbs":["get"]}`,
	},
	"quota": {
		cloudUnderTest + "/cluster-quotas", `{"limits.cpu":"4","requests.memory":"16Gi","count/deployments.apps":"3"}`,
	},
	"key-values": {cloudUnderTest + "/kv-pairs", `{"kv":[{"a":{"b":[1,2.50,12345678901234567890]}},{"c":"ü"}]}`},
}

func withSpec(metadata, spec string) string {
	if spec == "" {
		return `{"metadata":` + metadata + `}`
	}
	return `{"metadata":` + metadata + `,"spec":` + spec + `}`
}

// Objects of every kind can be created, read, changed and deleted.
func TestCloudObjectsOfEveryKind(t *testing.T) {
	t.Parallel()
	for name, k := range jsonKinds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHarness(t)
			h.withCloud()
			one := k.path + "/x.Y_1"
			h.requireNone(one)
			good := withSpec(`{"name":"x.Y_1","description":"d","userData1":"1","userData2":"2"}`, k.spec)
			require.JSONEq(t, good, h.createAsAdmin(k.path, good).Body.String(), "the answer is the stored object")
			requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, k.path, good),
				http.StatusConflict, problem.Exists, "")

			got := h.get(one)
			require.Equal(t, http.StatusOK, got.Code)
			require.JSONEq(t, strings.ReplaceAll(good, `"Ed25519","expirationSeconds":3600}`,
				`"Ed25519","expirationSeconds":3600},"status":{"state":"Created","generation":0}`), got.Body.String())
			var list []json.RawMessage
			require.NoError(t, json.Unmarshal(h.get(k.path).Body.Bytes(), &list))
			require.Equal(t, strings.TrimSpace(got.Body.String()), string(list[len(list)-1]), "sorted by name")
			h.requireNone(k.path + "/none")

			if name != "provider" { // a provider has nothing to change
				changed := strings.Replace(good, `"d"`, `"another"`, 1)
				w := h.do(access.RoleOperator, http.MethodPut, one, changed)
				require.Equal(t, http.StatusOK, w.Code, w.Body)
				require.JSONEq(t, changed, w.Body.String())
				requireProblem(t,
					h.do(access.RoleAdmin, http.MethodPut, k.path+"/none", strings.Replace(good, "x.Y_1", "none", 1)),
					http.StatusNotFound, problem.NotFound, "")
				requireProblem(t, h.do(access.RoleAdmin, http.MethodPut, k.path+"/other", good),
					http.StatusBadRequest, problem.InvalidField, "metadata.name")
			}
			require.Equal(t, http.StatusNoContent, h.do(access.RoleAdmin, http.MethodDelete, one, "").Code)
			requireProblem(t, h.do(access.RoleAdmin, http.MethodDelete, one, ""),
				http.StatusNotFound, problem.NotFound, "")
			h.requireNone(one)
		})
	}
}

func (h *harness) requireNone(path string) {
	h.Helper()
	requireProblem(h.T, h.get(path), http.StatusNotFound, problem.NotFound, "")
}

// Invalid bodies are rejected for every kind of object.
func TestCloudRequestBodiesUnderV2(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.withCloud()
	before := h.node.View().Hash()
	long := func(n int) string { return strings.Repeat("n", n) }
	for name, k := range jsonKinds {
		good := withSpec(`{"name":"x"}`, k.spec)
		for what, c := range map[string]struct {
			body  string
			code  int
			kind  problem.Kind
			field string
		}{
			"nothing": {"", http.StatusBadRequest, problem.MalformedBody, ""},
			"blanks":  {"  \n", http.StatusBadRequest, problem.MalformedBody, ""},
			"cut off": {good[:len(good)-1], http.StatusUnprocessableEntity, problem.MalformedJSON, ""},
			"no JSON": {"metadata: {name: x}", http.StatusUnprocessableEntity, problem.MalformedJSON, ""},
			"more":    {good + "{}", http.StatusUnprocessableEntity, problem.MalformedJSON, ""},
			"not UTF-8": {
				strings.Replace(good, `"x"`, "\"\xff\"", 1), http.StatusUnprocessableEntity, problem.MalformedJSON, "",
			},
			"an array": {"[" + good + "]", http.StatusBadRequest, problem.MalformedBody, ""},
			"null":     {"null", http.StatusBadRequest, problem.MalformedBody, ""},
			"no metadata": {
				withSpec("null", k.spec), http.StatusBadRequest, problem.InvalidField, "metadata.name",
			},
			"empty object": {"{}", http.StatusBadRequest, problem.InvalidField, "metadata.name"},
			"no name": {
				withSpec(`{"description":"d"}`, k.spec), http.StatusBadRequest, problem.InvalidField, "metadata.name",
			},
			"empty name": {
				withSpec(`{"name":""}`, k.spec), http.StatusBadRequest, problem.InvalidField, "metadata.name",
			},
			"a slash": {
				withSpec(`{"name":"a/b"}`, k.spec), http.StatusBadRequest, problem.InvalidField, "metadata.name",
			},
			"a dash in the end": {
				withSpec(`{"name":"a-"}`, k.spec), http.StatusBadRequest, problem.InvalidField, "metadata.name",
			},
			"a line break": {
				withSpec(`{"name":"a\n"}`, k.spec), http.StatusBadRequest, problem.InvalidField, "metadata.name",
			},
			"a long name": {
				withSpec(`{"name":"`+long(129)+`"}`, k.spec), http.StatusBadRequest,
				problem.InvalidField, "metadata.name",
			},
			"a number as name": {
				withSpec(`{"name":1}`, k.spec), http.StatusBadRequest, problem.InvalidField, "metadata.name",
			},
			"metadata of text": {withSpec(`"x"`, k.spec), http.StatusBadRequest, problem.InvalidField, "metadata"},
			"long description": {
				withSpec(`{"name":"x","description":"`+long(1025)+`"}`, k.spec),
				http.StatusBadRequest, problem.InvalidField, "metadata.description",
			},
			"long userData1": {
				withSpec(`{"name":"x","userData1":"`+long(513)+`"}`, k.spec), http.StatusBadRequest,
				problem.InvalidField, "metadata.userData1",
			},
			"long userData2": {
				withSpec(`{"name":"x","userData2":"`+long(513)+`"}`, k.spec), http.StatusBadRequest,
				problem.InvalidField, "metadata.userData2",
			},
			"unknown in metadata": {
				withSpec(`{"name":"x","color":1}`, k.spec), http.StatusBadRequest,
				problem.InvalidField, "metadata.color",
			},
			"unknown": {
				good[:len(good)-1] + `,"color":1}`, http.StatusBadRequest, problem.InvalidField, "color",
			},
			"twice": {
				good[:len(good)-1] + `,"metadata":{"name":"x"}}`, http.StatusBadRequest,
				problem.InvalidField, "metadata",
			},
			"twice inside": {
				withSpec(`{"name":"x","name":"x"}`, k.spec), http.StatusBadRequest,
				problem.InvalidField, "metadata.name",
			},
			"too large": {
				withSpec(`{"name":"x"}`, `"`+long(bodyLimit)+`"`), http.StatusRequestEntityTooLarge,
				problem.BodyTooLarge, "",
			},
		} {
			requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, k.path, c.body), c.code, c.kind, c.field)
			require.NotEmpty(t, what+name)
		}
		for _, media := range []string{
			"text/plain", "application/x-www-form-urlencoded",
			"multipart/form-data; boundary=x", "", "application/json; charset=latin1",
		} {
			requireProblem(t, h.do("", http.MethodPost, k.path, good,
				withRoleCertificate(access.RoleAdmin), header("Content-Type", media)),
				http.StatusUnsupportedMediaType, problem.UnsupportedMedia, "Content-Type")
		}
	}
	require.Equal(t, before, h.node.View().Hash())
}

func TestCloudNamesAtTheirLimits(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.withCloud()
	for name, k := range jsonKinds {
		for _, n := range []string{"a", "9", strings.Repeat("n", 128), "a" + strings.Repeat("._-", 42) + "Z"} {
			require.LessOrEqual(t, len(n), 128)
			text := withSpec(fmt.Sprintf(`{"name":%q,"description":%q,"userData1":%q}`,
				n, strings.Repeat("ü", 1024), strings.Repeat("ü", 512)),
				k.spec)
			h.createAsAdmin(k.path, text)
			require.Equal(t, http.StatusOK, h.get(k.path+"/"+n).Code, name)
		}
	}
}

// Errors in a spec name the field, in both spellings.
func TestInvalidCloudSpecsAreRejected(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.withCloud()
	cloud := func(change string) string {
		all := map[string]string{"namespace": `"ns"`, "user": `{"userName":"jane"}`}
		var changes map[string]json.RawMessage
		require.NoError(t, json.Unmarshal([]byte(change), &changes), change)
		for name, value := range changes {
			all[name] = string(value)
		}
		var parts []string
		for _, name := range slices.Sorted(maps.Keys(all)) {
			parts = append(parts, fmt.Sprintf("%q:%s", name, all[name]))
		}
		return "{" + strings.Join(parts, ",") + "}"
	}
	many := `"a"` + strings.Repeat(`,"a"`, 64)
	for kind, specs := range map[string]map[string][]string{
		"cloud": {
			"spec.namespace": {
				cloud(`{"namespace":""}`), cloud(`{"namespace":null}`), cloud(`{"namespace":"Ns"}`),
				cloud(`{"namespace":"kube-system"}`),
				cloud(`{"namespace":"` + strings.Repeat("a", 64) + `"}`), cloud(`{"namespace":7}`),
			},
			"spec.level": {cloud(`{"level":"2"}`), cloud(`{"level":1}`)},
			"spec.user":  {cloud(`{"user":"jane"}`)},
			"spec.user.userName": {
				cloud(`{"user":{}}`), cloud(`{"user":null}`), cloud(`{"user":{"userName":"system:admin"}}`),
				cloud(`{"user":{"userName":"SYSTEM:masters"}}`), cloud(`{"user":{"user-name":"system"}}`),
				cloud(`{"user":{"userName":"` + strings.Repeat("u", 129) + `"}}`),
				cloud(`{"user":{"userName":"a\nb"}}`),
			},
			"spec.user.user-name":         {cloud(`{"user":{"userName":"a","user-name":"a"}}`)},
			"spec.user.type":              {cloud(`{"user":{"userName":"jane","type":"token"}}`)},
			"spec.user.certificate":       {cloud(`{"user":{"userName":"jane","certificate":"x"}}`)},
			"spec.labels":                 {cloud(`{"labels":["a"]}`)},
			"spec.labels.keysteward.io/x": {cloud(`{"labels":{"keysteward.io/x":"y"}}`)},
			"spec.labels.kubernetes.io/x": {cloud(`{"labels":{"kubernetes.io/x":"y"}}`)},
			"spec.labels.pod-security.kubernetes.io/enforce": {
				cloud(`{"labels":{"pod-security.kubernetes.io/enforce":"strict"}}`),
			},
			"spec.labels.-a": {cloud(`{"labels":{"-a":"y"}}`)},
			"spec.labels.a": {
				cloud(`{"labels":{"a":"b c"}}`), cloud(`{"labels":{"a":1}}`), cloud(`{"labels":{"a":null}}`),
			},
			"spec.keyAlgorithm": {cloud(`{"keyAlgorithm":"RSA-1024"}`), cloud(`{"keyAlgorithm":1}`)},
			"spec.expirationSeconds": {
				cloud(`{"expirationSeconds":599}`), cloud(`{"expirationSeconds":-600}`),
				cloud(`{"expirationSeconds":315360001}`),
				cloud(`{"expirationSeconds":"600"}`), cloud(`{"expirationSeconds":600.5}`),
			},
			"spec.color": {cloud(`{"color":1}`)},
		},
		"reference": {
			"spec.clusterProvider":  {`{"cluster":"one"}`, `{"clusterProvider":"a/b","cluster":"one"}`, "null"},
			"spec.cluster-provider": {`{"clusterProvider":"cp","cluster-provider":"cp","cluster":"one"}`},
			"spec.cluster":          {`{"clusterProvider":"cp"}`, `{"clusterProvider":"cp","cluster":1}`},
			"spec.cluster-name":     {`{"clusterProvider":"cp","cluster":"one","cluster-name":"one"}`},
			"spec.loadBalancerIP":   {`{"clusterProvider":"cp","cluster":"one","loadBalancerIP":"lb.example"}`},
			"spec.loadbalancer-ip": {
				`{"clusterProvider":"cp","cluster":"one","loadBalancerIP":"::1","loadbalancer-ip":"::1"}`,
			},
			"spec.certificate": {`{"clusterProvider":"cp","cluster":"one","certificate":"LS0t"}`},
		},
		"permission": {
			"spec.namespace": {`{"namespace":"Ns","resources":["pods"],"verbs":["get"]}`},
			"spec.resources": {
				`{"namespace":"ns","verbs":["get"]}`,
				`{"namespace":"","resources":[],"verbs":["get"]}`,
				`{"namespace":"","resources":[""],"verbs":["get"]}`,
				`{"namespace":"","resources":["po ds"],"verbs":["get"]}`,
				`{"namespace":"","resources":"pods","verbs":["get"]}`,
				`{"namespace":"","resources":[1],"verbs":["get"]}`,
				`{"namespace":"","resources":[null],"verbs":["get"]}`,
				`{"namespace":"","resources":[` + many + `],"verbs":["get"]}`,
			},
			"spec.verbs": {
				`{"namespace":"","resources":["pods"]}`,
				`{"namespace":"","resources":["pods"],"verbs":[]}`,
				`{"namespace":"","resources":["pods"],"verbs":["` + strings.Repeat("g", 254) + `"]}`,
			},
			"spec.apiGroups": {`{"namespace":"","resources":["pods"],"verbs":["get"],"apiGroups":["a\tb"]}`},
		},
		"quota": {
			"spec": {"null", "{}", `["limits.cpu"]`},
			"spec.limits.cpu": {
				`{"limits.cpu":4}`, `{"limits.cpu":"four"}`, `{"limits.cpu":""}`,
				`{"limits.cpu":"-1"}`, `{"limits.cpu":null}`,
			},
			"spec.a b": {`{"a b":"1"}`},
		},
		"key-values": {
			"spec.kv":      {`{"kv":{}}`, `{"kv":"a"}`},
			"spec.kv[1]":   {`{"kv":[{},"a"]}`, `{"kv":[{},null]}`},
			"spec.kv[0].a": {`{"kv":[{"a":1,"a":2}]}`},
			"spec.color":   {`{"kv":[],"color":1}`},
		},
	} {
		for field, list := range specs {
			for _, spec := range list {
				w := h.do(access.RoleAdmin, http.MethodPost, jsonKinds[kind].path, withSpec(`{"name":"x"}`, spec))
				require.Equal(t, http.StatusBadRequest, w.Code, "%s: %s", spec, w.Body)
				requireProblem(t, w, http.StatusBadRequest, problem.InvalidField, field)
			}
		}
	}
}

func TestCloudAPIAcceptsOlderSpellings(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.withCloud()
	w := h.createAsAdmin("/v2/projects/p/logical-clouds",
		`{"metadata":{"name":"old"},"spec":{"namespace":"ns1",`+
			`"level":"1","user":{"user-name":"user-1","type":"certificate"}}}`)
	got := read[wire.LogicalCloud](t, w)
	require.Equal(t, wire.CloudUser{UserName: "user-1", Type: "certificate"}, got.Spec.User)
	require.Equal(t, wire.KeyAlgorithmECDSAP256, got.Spec.KeyAlgorithm, "the default")
	r := h.createAsAdmin("/v2/projects/p/logical-clouds/old/cluster-references",
		`{"metadata":{"name":"r"},"spec":{"cluster-provider":"cp","cluster-name":"two","loadbalancer-ip":"10.0.0.1"}}`)
	require.Equal(t, wire.ClusterReferenceSpec{ClusterProvider: "cp", Cluster: "two", LoadBalancerIP: "10.0.0.1"},
		read[wire.ClusterReference](t, r).Spec)
	wide := h.createAsAdmin("/v2/projects/p/logical-clouds/old/user-permissions",
		`{"metadata":{"name":"x"},"spec":{"namespace":"","resources":["nodes"],"verbs":["*"]}}`)
	require.Equal(t,
		wire.UserPermissionSpec{APIGroups: []string{""}, Resources: []string{"nodes"}, Verbs: []string{"*"}},
		read[wire.UserPermission](t, wide).Spec)

	read := h.get("/v2/projects/p/logical-clouds/old").Body.String()
	require.Equal(t, http.StatusOK,
		h.do(access.RoleAdmin, http.MethodPut, "/v2/projects/p/logical-clouds/old", read).Code,
		"what is read can be sent back")
}

// Objects below a missing object do not exist.
func TestCloudObjectsNeedTheirParents(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.withCloud()
	for name, k := range jsonKinds {
		good := withSpec(`{"name":"x"}`, k.spec)
		for _, gone := range []string{"none", "bad~name", "a%2Fb", "%00", "."} {
			path := strings.Replace(k.path, "/p/", "/"+gone+"/", 1)
			other := strings.Replace(k.path, "/c/", "/"+gone+"/", 1)
			for _, p := range []string{path, other} {
				if p == k.path {
					continue
				}
				for _, method := range []string{http.MethodPost, http.MethodGet} {
					w := h.do(access.RoleAdmin, method, p, map[bool]string{true: good}[method == http.MethodPost])
					require.Equal(t, http.StatusNotFound, w.Code, "%s %s %s: %s", name, method, p, w.Body)
				}
			}
		}
	}
	w := h.do(access.RoleAdmin, http.MethodPost, cloudUnderTest+"/cluster-references", reference("x", "three"))
	requireProblem(t, w, http.StatusNotFound, problem.NotFound, "")
	for _, action := range []string{"instantiate", "update", "terminate", "rotate-key"} {
		requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, "/v2/projects/p/logical-clouds/none/"+action, ""),
			http.StatusNotFound, problem.NotFound, "")
	}
	h.requireNone("/v2/projects/p/logical-clouds/none/status")
}

func TestCloudObjectCreationIsIdempotent(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	const (
		body  = `{"metadata":{"name":"p","description":"d"}}`
		other = `{"metadata":{"name":"p","description":"other"}}`
	)
	key := header("Idempotency-Key", "2f1c 77")
	post := func(role access.Role, body string, options ...requestOption) int {
		w := h.do(role, http.MethodPost, "/v2/projects", body, options...)
		if w.Code == http.StatusCreated {
			require.JSONEq(t, body, w.Body.String(), "never empty")
		}
		return w.Code
	}
	require.Equal(t, http.StatusCreated, post(access.RoleAdmin, body, key))
	require.Equal(t, http.StatusCreated, post(access.RoleAdmin, body, key), "the same request")
	require.Equal(t, http.StatusConflict, post(access.RoleAdmin, body), "without the key")
	require.Equal(t, http.StatusConflict, post(access.RoleAdmin, other, key), "another content")
	require.Equal(t, http.StatusConflict, post(access.RoleAdmin, body, header("Idempotency-Key", "another")))
	require.Equal(t, http.StatusConflict, post(access.RoleOperator, body, key), "another caller's key")
	require.Equal(t, "d", h.node.View().Project("p").GetMetadata().GetDescription())
	for _, bad := range []string{"", strings.Repeat("k", 256), "ü", "a\tb"} {
		w := h.do(access.RoleAdmin, http.MethodPost, "/v2/projects", `{"metadata":{"name":"q"}}`,
			header("Idempotency-Key", bad))
		requireProblem(t, w, http.StatusBadRequest, problem.InvalidField, "Idempotency-Key")
	}
	form := func() int {
		return h.form(access.RoleAdmin, http.MethodPost, "/v2/cluster-providers/cp/clusters", goodForm("one"), key).Code
	}
	h.createAsAdmin("/v2/cluster-providers", `{"metadata":{"name":"cp"}}`)
	require.Equal(t, []int{http.StatusCreated, http.StatusCreated}, []int{form(), form()})
}

// Refusals of the state machine have their own types of problems.
func TestCloudRefusalsUnderV2(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.withCloud()
	refused := func(method, path, body string, code int, k problem.Kind) {
		t.Helper()
		requireProblem(t, h.do(access.RoleAdmin, method, path, body), code, k, "")
	}
	refused(http.MethodDelete, "/v2/projects/p", "", http.StatusConflict, problem.InUse)
	refused(http.MethodDelete, "/v2/cluster-providers/cp", "", http.StatusConflict, problem.InUse)
	refused(http.MethodDelete, "/v2/cluster-providers/cp/clusters/one", "", http.StatusConflict, problem.InUse)
	refused(http.MethodPost, cloudUnderTest+"/rotate-key", "", http.StatusConflict, problem.WrongState)
	h.createAsAdmin("/v2/projects/p/logical-clouds",
		`{"metadata":{"name":"bare"},"spec":{"namespace":"ns","user":{"userName":"jane"}}}`)
	refused(http.MethodPost, "/v2/projects/p/logical-clouds/bare/instantiate",
		"", http.StatusBadRequest, problem.Incomplete)
	h.createAsAdmin("/v2/projects/p/logical-clouds/bare/cluster-references", reference("r", "one"))
	h.createAsAdmin("/v2/projects/p/logical-clouds/bare/user-permissions", permission("elsewhere", "other"))
	refused(http.MethodPost, "/v2/projects/p/logical-clouds/bare/instantiate",
		"", http.StatusBadRequest, problem.Incomplete)

	h.act("instantiate")
	refused(http.MethodPost, cloudUnderTest+"/instantiate", "", http.StatusConflict, problem.WrongState)
	refused(http.MethodDelete, cloudUnderTest, "", http.StatusConflict, problem.WrongState)
	refused(http.MethodPut, cloudUnderTest,
		`{"metadata":{"name":"c"},"spec":{"namespace":"ns2","user":{"userName":"jane"}}}`,
		http.StatusConflict, problem.WrongState)
	h.createAsAdmin(cloudUnderTest+"/cluster-references", reference("r3", "two"))
	w := h.do(access.RoleAdmin, http.MethodPut, cloudUnderTest,
		`{"metadata":{"name":"c","description":"new"},"spec":{"namespace":"ns","user":{"userName":"jane"}}}`)
	require.Equal(t, http.StatusOK, w.Code, "its metadata can change: %s", w.Body)
	h.act("update")
	h.act("rotate-key")
	h.act("terminate")
	refused(http.MethodDelete, cloudUnderTest, "", http.StatusConflict, problem.WrongState)
	for _, r := range []string{"r1", "r2", "r3"} {
		h.observeCertificate(r, fsmpb.CertificateObservation_KIND_REMOVED)
	}
	require.Equal(t, http.StatusNoContent, h.do(access.RoleAdmin, http.MethodDelete, cloudUnderTest, "").Code)
	h.requireNone(cloudUnderTest + "/cluster-references")
}

func TestCloudListsAreArrays(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	for _, path := range []string{"/v2/projects", "/v2/cluster-providers"} {
		require.Equal(t, "[]\n", h.get(path).Body.String(), "not null")
	}
	for _, name := range []string{"b", "a", "B", "c"} {
		h.createAsAdmin("/v2/projects", `{"metadata":{"name":"`+name+`"}}`)
	}
	var names []string
	for _, p := range read[[]wire.Project](t, h.get("/v2/projects?consistency=stale")) {
		names = append(names, p.Metadata.Name)
	}
	require.Equal(t, []string{"B", "a", "b", "c"}, names)
}

func TestLogicalCloudsCanBeTurnedOff(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	page := func() string { return h.get("/ui/overview", header("Accept", "text/html")).Body.String() }
	require.Contains(t, page(), "/ui/clouds")
	h.change(func(c *api.Config) { c.WithoutClouds = true })
	refused := h.do(access.RoleAdmin, http.MethodPost, "/v2/projects", `{"metadata":{"name":"p"}}`)
	require.Contains(t, requireProblem(t, refused, http.StatusNotFound, problem.TurnedOff, "").Detail,
		"--logical-clouds off")
	require.NotContains(t, page(), "/ui/clouds")
	h.assignKeys("web", "u1", 1)
}
