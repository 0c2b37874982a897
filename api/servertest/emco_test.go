package servertest

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func withEMCOLevel(t *testing.T) *harness {
	t.Helper()
	h := newHarness(t)
	h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	h.withCloud()
	return h
}

// withObjectsOfEMCO adds one object of each kind that only EMCO's files have.
func (h *harness) withObjectsOfEMCO() {
	h.Helper()
	h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	h.createAsAdmin("/v2/controllers", `{"metadata":{"name":"rsync"}}`)
	h.createAsAdmin("/v2/clm-controllers", `{"metadata":{"name":"rsync"}}`)
	h.createAsAdmin("/v2/dtc-controllers", `{"metadata":{"name":"rsync"}}`)
	h.createAsAdmin(clustersPath+"/one/labels", `{"clusterLabel":"edge"}`)
	h.createAsAdmin(clustersPath+"/one/kv-pairs", `{"metadata":{"name":"kv"}}`)
}

// script sends lines "CODE METHOD PATH [BODY] [=> PART OF THE ANSWER]" as curl -d does. A line
// that is indented by three tabs continues the line above it.
func (h *harness) script(lines string) {
	h.Helper()
	expand := strings.NewReplacer(
		"CLOUDS", "/v2/projects/p/logical-clouds",
		"CLUSTERS", "/v2/cluster-providers/cp/clusters",
		"\n\t\t\t=> ", " => ",
		"\n\t\t\t", "",
	)
	for line := range strings.Lines(strings.TrimSpace(expand.Replace(lines))) {
		request, part, _ := strings.Cut(strings.TrimSpace(line), " => ")
		f := append(strings.Fields(request), "")
		w := h.do(access.RoleOperator, f[1], f[2], f[3], header("Content-Type", "application/x-www-form-urlencoded"))
		require.Equal(h, f[0], strconv.Itoa(w.Code), "%s: %s", line, w.Body)
		require.Contains(h, w.Body.String(), part, line)
	}
}

func TestCloudDefaultsOfContainers(t *testing.T) {
	t.Parallel()
	cloud := func(more string) string {
		return `CLOUDS/d {"metadata":{"name":"d"},"spec":{"namespace":"d",` +
			`"user":{"userName":"u"},"clusterRoles":[{"name":"edit"}]` + more + `}}`
	}
	h := withEMCOLevel(t)
	h.script(`
		201 POST ` + strings.Replace(cloud(""), "/d", "", 1) + `
		201 POST CLOUDS/d/cluster-references {"metadata":{"name":"r"},"spec":{"clusterProvider":"cp","cluster":"one"}}
		400 POST CLOUDS/d/cluster-quotas {"metadata":{"name":"q"},"spec":{"pods":"1.5"}} => not a whole number
		201 POST CLOUDS/d/cluster-quotas {"metadata":{"name":"q"},"spec":{"limits.memory":"1Gi","cpu":"1.5"}}
		202 POST CLOUDS/d/instantiate => do not specify cpu, limits.memory,
		400 PUT ` + cloud(`,"defaultLimits":{"limits.cpu":"1"}`) + ` => expected cpu, memory
		400 PUT ` + cloud(`,"defaultLimits":{"cpu":"-1"}`) + ` => negative
		400 PUT ` + cloud(`,"defaultLimits":{"cpu":"1u"}`) + ` => more precise
		400 PUT ` + cloud(`,"defaultLimits":{"cpu":"1"},"defaultRequests":{"cpu":"2"}`) + ` => exceeds its default limit
		200 PUT ` + cloud(`,"defaultLimits":{"cpu":"2"},"defaultRequests":{"memory":"1Mi"}`) +
		` => "defaultLimits":{"cpu":"2"}
		200 GET CLOUDS/d/status => "kind":"default-limit"
		202 POST CLOUDS/d/update => do not specify limits.memory,
		200 GET CLOUDS/d/status => that use the default value 2, which exceeds cpu=1.5
		200 PUT ` + cloud(`,"defaultLimits":{"cpu":"1","memory":"1Mi"}`) + `
		202 POST CLOUDS/d/update`)
	require.NotContains(t,
		h.do(access.RoleOperator, http.MethodGet, "/v2/projects/p/logical-clouds/d/status", "").Body.String(),
		"remarks")
}

func TestEMCOObjectsAreServed(t *testing.T) {
	t.Parallel()
	h := withEMCOLevel(t)
	register := func(kind string) int {
		form := goodForm("three")
		form[0].content = `{"Metadata":{"name":"three"},"spec":{"gitOps":{"gitOpsType":"` + kind +
			`","gitOpsReferenceObject":"","gitOpsResourceObject":""}}}`
		return h.form(access.RoleAdmin, http.MethodPost, "/v2/cluster-providers/cp/clusters", form).Code
	}
	require.Equal(t, http.StatusBadRequest, register("fluxcd"))
	require.Equal(t, http.StatusCreated, register(""))
	h.script(`
		201 POST /v2/controllers {"metadata":{"name":"rsync"},"spec":{"host":"h","port":9031}}
		201 PUT /v2/controllers/rsync {"metadata":{"name":"rsync"},"spec":{"host":"h","port":1}}
		400 PUT /v2/controllers/rsync {"metadata":{"name":"rsync"},"spec":{"port":65536}}
		200 GET /v2/controllers => "port":1,
		200 GET /v2/dtc-controllers => []
		201 POST /v2/clm-controllers {"metadata":{"name":"hpa"},"spec":{"host":"hpaplc","port":9099,"priority":1}}
		200 GET /v2/clm-controllers/hpa => "priority":1
		404 GET /v2/controllers/hpa
		204 DELETE /v2/clm-controllers/hpa
		204 DELETE /v2/controllers/rsync
		404 GET /v2/controllers/rsync
		200 PUT /v2/cluster-providers/cp {"METADATA":{"Name":"cp","userdata1":"x"}} => "userData1":"x"
		400 PUT /v2/cluster-providers/cp {"metadata":{"name":"other"}}
		400 POST /v2/projects {"metadata":{"name":"a","NAME":"b"}} => use only one
		201 POST CLUSTERS/three/labels {"metadata":{"name":""},"clusterLabel":"edge"} => {"clusterLabel":"edge"}
		409 POST CLUSTERS/three/labels {"label-name":"edge"}
		201 PUT CLUSTERS/one/labels/edge {"clusterLabel":"edge"}
		404 POST CLUSTERS/none/labels {"clusterLabel":"edge"}
		404 GET CLUSTERS/none/labels
		200 GET CLUSTERS?label=edge => ["one","three"]
		200 GET CLUSTERS?label=other => []
		200 GET CLUSTERS?withLabels=true => "labels":[{"clusterLabel":"edge"}]
		204 DELETE CLUSTERS/one/labels/edge
		201 POST CLUSTERS/three/kv-pairs {"metadata":{"name":"k"},"spec":{"kv":[{"a":1},{"b":"c"}]}}
		200 GET CLUSTERS/three/kv-pairs/k?key=b => {"value":"c"}
		404 GET CLUSTERS/three/kv-pairs/k?key=c
		204 DELETE CLUSTERS/three
		404 GET CLUSTERS/three/kv-pairs/k
		404 GET CLUSTERS/three/labels/edge
		400 POST CLOUDS/c/cluster-references {"metadata":{"name":"r"},
			"spec":{"clusterProvider":"cp","cluster":"one","certificate":"eA=="}}
		201 POST CLOUDS/c/cluster-references {"metadata":{"name":"r"},
			"spec":{"clusterProvider":"cp","cluster":"one","certificate":"","loadbalancerIp":"0.0.0.0"}}`)
}

func TestClusterLabelsAreLimited(t *testing.T) {
	t.Parallel()
	h := withEMCOLevel(t)
	for i := range fsm.MaxCloudParts {
		h.createAsAdmin(clustersPath+"/one/labels", fmt.Sprintf(`{"clusterLabel":"l%d"}`, i))
	}
	h.script(`
		409 POST CLUSTERS/one/labels {"clusterLabel":"x"} => already 256
		201 POST CLUSTERS/two/labels {"clusterLabel":"x"}`)
}

func TestAnyContentTypeNeedsBearerToken(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	cookies := h.do(access.RoleAdmin, http.MethodPost, "/v1/session", "").Result().Cookies()
	require.Len(t, cookies, 1)
	for name, as := range map[string]requestOption{
		"certificate": withRoleCertificate(access.RoleAdmin),
		"cookie":      func(r *http.Request) { r.AddCookie(cookies[0]) },
	} {
		post := func(media string) int {
			return h.do("", http.MethodPost, "/v2/projects", `{"metadata":{"name":"`+name+`"}}`, as,
				header("Content-Type", media), header("Authorization", "Basic eDp5"),
				header("Sec-Fetch-Site", "same-origin")).Code
		}
		for _, media := range []string{"", "text/plain", "application/x-www-form-urlencoded"} {
			require.Equal(t, http.StatusUnsupportedMediaType, post(media), name)
		}
		require.Equal(t, http.StatusCreated, post("application/json"), name)
	}
}

func TestEMCOLevel0Cloud(t *testing.T) {
	t.Parallel()
	h := withEMCOLevel(t)
	h.script(`
		201 POST CLOUDS {"metadata":{"name":"a"},"spec":{"level":"0"}} => "namespace":""
		409 PUT CLOUDS/a {"metadata":{"name":"a"},"spec":{"namespace":"n","user":{"userName":"u"}}} => level
		202 POST CLOUDS/a/terminate => "clusters":[]
		400 POST CLOUDS/a/instantiate
		201 POST CLOUDS/a/cluster-references ` + reference("r", "one") + `
		201 POST CLOUDS/a/user-permissions ` + permission("p", "") + `
		400 POST CLOUDS/a/cluster-quotas {"metadata":{"name":"q"},"spec":{"pods":"1"}} => level 0
		202 POST CLOUDS/a/apply {"metadata":{"name":""}} => "state":"Instantiated"
		200 PUT CLOUDS/a {"metadata":{"name":"a"},
			"spec":{"level":"0","namespace":"default","labels":null,"user":{"userName":""}}}
			=> "namespace":"default"
		200 GET CLOUDS/a/status => "readyStatus":"Ready"
		409 GET CLOUDS/a/kubeconfig => level 0
		409 GET CLOUDS/a/cluster-references/r/kubeconfig => level 0
		409 POST CLOUDS/a/rotate-key
		409 DELETE CLOUDS/a
		202 POST CLOUDS/a/terminate => "state":"Terminated"
		202 POST CLOUDS/a/update => "state":"Terminated"`)
	token := `{"name":"u","role":"user","sha256":"` + strings.Repeat("ab", 32) + `"}`
	require.Equal(t, http.StatusNotFound, h.do(access.RoleAdmin, http.MethodPost,
		"/v2/projects/p/logical-clouds/a/tokens", token).Code)
}

func TestEMCOStopAction(t *testing.T) {
	t.Parallel()
	withEMCOLevel(t).script(`
		409 POST CLOUDS/c/stop
		202 POST CLOUDS/c/terminate => "state":"Created"
		202 POST CLOUDS/c/update => "state":"Created"
		202 POST CLOUDS/c/instantiate
		200 POST CLOUDS/c/stop => InstantiateFailed
		409 POST CLOUDS/c/stop
		200 GET CLOUDS/c/status => InstantiateStopped
		200 GET CLOUDS/c/status => "readyCounts":{"NotReady":8},"readyStatus":"NotReady"
		202 POST CLOUDS/c/terminate
		409 DELETE CLOUDS/c
		200 POST CLOUDS/c/stop => TerminateFailed
		200 GET CLOUDS/c/status => TerminateStopped
		204 DELETE CLOUDS/c
		204 DELETE CLUSTERS/one`)
}

func TestEMCOStatusParameters(t *testing.T) {
	t.Parallel()
	h := withEMCOLevel(t)
	require.NotContains(t, h.get(cloudUnderTest+"/status").Body.String(), "deployedStatus")
	h.ready()
	h.script(`
		200 GET CLOUDS/c/status => "readyCounts":{"Ready":10},"readyStatus":"Ready"
		200 GET CLOUDS/c/status?status=deployed&cluster=cp%2Bone
			=> "deployedCounts":{"Applied":5},"deployedStatus":"Instantiated"
		200 GET CLOUDS/c/status?cluster=cp%2Bone&cluster=cp%2Btwo&resource=ns&resource=x => {"Ready":2}
		200 GET CLOUDS/c/status?resource=ns&output=detail
			=> [{"GVK":{"Group":"","Kind":"Namespace","Version":"v1"},"name":"ns","readyStatus":"Ready"}]
		200 GET CLOUDS/c/status?output=summary => "clusters":[]
		200 GET CLOUDS/c/status?clusters
			=> "clustersByApp":[{"app":"logical-cloud","clusters":[{"cluster":"one","clusterProvider":"cp"},
		200 GET CLOUDS/c/status?resources => "resourcesByApp":[{"app":"logical-cloud","cluster":"one"
		200 GET CLOUDS/c/status?instance=2 => "deployedStatus":"Instantiated"
		400 GET CLOUDS/c/status?instance=9
		400 GET CLOUDS/c/status?status=other
		400 GET CLOUDS/c/status?output=other
		400 GET CLOUDS/c/status?cluster=cp+one
		204 DELETE CLOUDS/c/cluster-references/r2
		202 POST CLOUDS/c/rotate-key
		200 GET CLOUDS/c/status?instance=2 => "deployedStatus":"Terminated"`)
}

func TestCloudDeletionWaitsForTermination(t *testing.T) {
	t.Parallel()
	for kind, want := range map[fsmpb.CertificateObservation_Kind]int{
		fsmpb.CertificateObservation_KIND_REMOVED: http.StatusNoContent,
		fsmpb.CertificateObservation_KIND_WAITING: http.StatusConflict,
	} {
		h := withEMCOLevel(t)
		for _, name := range []string{"one", "two"} {
			h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveCluster{
				Provider: "cp",
				Cluster:  name,
				Health:   &fsmpb.ClusterHealth{},
			}))
		}
		h.ready()
		h.act("terminate")
		code := make(chan int, 1)
		go func() { code <- h.do(access.RoleAdmin, http.MethodDelete, cloudUnderTest, "").Code }()
		require.Eventually(t, func() bool { return h.heldRequestCount() == 1 }, time.Minute, time.Millisecond)
		h.observeCertificate("r1", fsmpb.CertificateObservation_KIND_REMOVED)
		h.observeCertificate("r2", kind, withReason("forbidden", ""))
		require.Equal(t, want, <-code)
	}
}
