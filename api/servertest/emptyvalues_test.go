package servertest

import (
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const (
	postCloud = "POST /v2/projects/p/logical-clouds"
	cloudWith = `{"metadata":{"name":"new"},"spec":{"namespace":"new","user":{"userName":"jane"},`
)

// unsafeIfEmpty has the fields that are refused if they are empty, each with a request that has a
// place for it.
var unsafeIfEmpty = []struct{ schema, fields, request, body string }{
	{"AllocationRequest", "pool", "POST /v1/allocations", `{%s}`},
	{"SealedKeys", "pool", "POST /v1/keys/import", `{%s}`},
	{"NewToken", "namespaces projects pools expires", "POST /v1/tokens", `{"role":"operator",%s}`},
	{"NewToken", "pools", "POST /v1/tokens", `{"role":"pod","namespaces":["a"],%s}`},
	{"NewToken", "cloud user", "POST /v1/tokens", `{"role":"user",%s}`},
	{"NewToken", "user expires", "POST " + cloudUnderTest + "/tokens", `{"role":"user",%s}`},
	{"PQPlanRequest", "pool pubkeys", "POST /v1/pq/plans", `{%s}`},
	{"SeenStop", "reason", "POST /v1/deposits/resume", `{%s}`},
	{"Network", "chainId genesisTime genesisValidatorsRoot", "PUT /v1/cluster/network", `{%s}`},
	{"PoolSpec", "feeRecipient maxKeys keystores pauseOnSlashing amountGwei shared", "PUT /v1/pools/a", `{%s}`},
	{"PoolSharing", "copies", "PUT /v1/pools/a", `{"shared":{%s}}`},
	{"Builder", "pubkeys", "PUT /v1/pools/a", `{"builders":[{"url":"a"},{%s}]}`},
	{"LogicalCloudSpec", "keepNamespace defaultLimits expirationSeconds", postCloud, cloudWith + `%s}}`},
	{"CloudClusterRole", "users groups", postCloud, cloudWith + `"clusterRoles":[{"name":"edit",%s}]}}`},
	{"CloudIdentity", "suspended", postCloud, cloudWith + `"identities":{"jane":{"subject":"j",%s}}}}`},
	{"ConnectionTLS", "ca", "POST /v2/cluster-providers", `{"metadata":{"name":"new"},"spec":{"rsync":{"tls":{%s}}}}`},
	{
		"UserPermissionSpec", "resourceNames users groups", "POST " + cloudUnderTest + "/user-permissions",
		`{"metadata":{"name":"new"},"spec":{"namespace":"ns","resources":["pods"],"verbs":["get"],%s}}`,
	},
}

// mayBeEmpty has all other optional fields of requests. An empty value is invalid anyway, is the
// safe choice, or has a meaning on which released clients rely.
var mayBeEmpty = map[string]string{
	"AllocationRequest":     "namespace pod podUid recipient remoteSigner shrink slashingProtection postQuantum clock",
	"Builder":               "authData maxExecutionPaymentGwei",
	"ChainConfirmation":     "all keystores pool pubkeys",
	"CloudIdentity":         "email group subject",
	"CloudUser":             "type",
	"ClusterDescription":    "spec",
	"ClusterProvider":       "spec status",
	"ClusterProviderSpec":   "rsync",
	"ClusterReferenceSpec":  "loadBalancerIP",
	"ConnectionTLS":         "certificate key",
	"DepositData":           "signature",
	"DryRunChange":          "body",
	"DryRunCloud":           "changes",
	"ExitBatch":             "capellaForkVersion",
	"ExitRequest":           "capellaForkVersion submit validatorIndex",
	"HistoryExport":         "exportId force",
	"KeyCheck":              "pool",
	"KeyErasure":            "openedExports",
	"KeyExport":             "again force postQuantumKeys clock",
	"KeySelection":          "prefixes pubkeys seedRanges validatorIndexes",
	"KubernetesClusterSpec": "csrStatus userEndpoint",
	"LogicalCloud":          "status",
	"LogicalCloudSpec": "annotations clusterRoles " +
		"defaultRequests groups identities keyAlgorithm labels level users",
	"NewToken":         "maxKeys pod",
	"ObjectMetadata":   "description userData1 userData2",
	"OfferRequest":     "amountGwei from",
	"PQCacheSelection": "pubkeys",
	"PQKeyFiles":       "history path registration",
	"PQSeedRequest":    "logLeaves recipient",
	"PQTrees":          "proof",
	"PQPlanRequest":    "allowContracts consolidate startOver targetEth",
	"PauseTargets":     "all pods pools pubkeys",
	"PQRegistration":   "replace send",
	"PQPlanEntry":      "account effectiveBalance sweepThreshold target",
	"Person":           "email reason subject",
	"PoolSharing":      "groups keys",
	"PoolSpec":         "builderBoostFactor builders compounding gasLimit graffiti minBidGwei withdrawalAddress",
	"Registration":     "complete deposits from",
	"RestoreWord":      "holdDeposits keepFeeRecipients noDeposits revertFeeRecipients withoutChainCheck",
	"ResumeRequest":    "confirmStopped",
	"Retirement":       "force",
	"Retirements":      "force",
	"RsyncConnection":  "etcdPassword etcdTls etcdUser tls",
	"SealKeyID":        "force",
	"SealedSeed":       "generated",
	"SignedByKey":      "signing_root",
	"StakeOperation":   "amountGwei target",
	"StoppedKey":       "named withoutChainCheck withoutDeposit",
	"StoppedKeys":      "named withoutChainCheck withoutDeposit",
	"TokenExtension":   "expires neverExpires",
	"Transfer":         "to",
}

func TestEmptyValuesThatWouldGrantOrDeleteAreRefused(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.withCloud()
	emptyOfType := map[string]string{"array": "[ ]", "object": "{ }", "string": `""`}
	for _, c := range unsafeIfEmpty {
		method, target, _ := strings.Cut(c.request, " ")
		for field := range strings.FieldsSeq(c.fields) {
			values := []string{"null"}
			schema := theContract().doc.Components.Schemas[c.schema].Value.Properties[field].Value
			empty := emptyOfType[strings.Join(schema.Type.Slice(), "")]
			if empty != "" && schema.Format != "date-time" {
				values = append(values, empty)
			}
			for _, value := range values {
				body := fmt.Sprintf(c.body, fmt.Sprintf("%q: %s ", field, value))
				assert.Contains(t, h.do(access.RoleAdmin, method, target, body).Body.String(),
					field+": empty, so ", body)
			}
		}
	}
}

func TestEmptyListsThatMeanNoneAreAccepted(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	h.withCloud()
	h.createAsAdmin("/v2/projects/p/logical-clouds",
		cloudWith+`"labels":{},"clusterRoles":[{"name":"edit","users":["jane"],"groups":[]}]}}`)
	_, hash := access.NewToken()
	h.admin(http.MethodPost, "/v1/tokens",
		`{"name":"a","role":"viewer","namespaces":["a"],"projects":[],"sha256":"`+hash+`"}`, http.StatusOK)
}

func TestEmptyValueHasARuleForEveryOptionalField(t *testing.T) {
	t.Parallel()
	for route, item := range theContract().doc.Paths.Map() {
		for _, operation := range item.Operations() {
			if operation.RequestBody == nil {
				continue
			}
			for _, content := range operation.RequestBody.Value.Content {
				assert.Empty(t, undecidedFields(route, content.Schema),
					"add each to mayBeEmpty, or if an empty value would grant or delete, "+
						"call RefuseEmpty and add it to unsafeIfEmpty")
			}
		}
	}
}

func undecidedFields(name string, ref *openapi3.SchemaRef) (undecided []string) {
	if ref == nil {
		return nil
	}
	if ref.Ref != "" {
		name = path.Base(ref.Ref)
	}
	schema := ref.Value
	decided := slices.Concat(schema.Required, strings.Fields(mayBeEmpty[name]))
	for _, c := range unsafeIfEmpty {
		if c.schema == name {
			decided = append(decided, strings.Fields(c.fields)...)
		}
	}
	nested := slices.Concat(schema.AllOf, schema.OneOf, schema.AnyOf,
		openapi3.SchemaRefs{schema.Items, schema.AdditionalProperties.Schema})
	for field, inner := range schema.Properties {
		if !slices.Contains(decided, field) {
			undecided = append(undecided, name+"."+field)
		}
		nested = append(nested, inner)
	}
	for _, inner := range nested {
		undecided = append(undecided, undecidedFields(name, inner)...)
	}
	return undecided
}

func TestEmptyFenceDoesNotRenewALease(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) { c.Validators.LeaseDuration = time.Hour })
	h.assignKeys("web", "u", 1)
	w := h.do(access.RoleAdmin, http.MethodPost, "/v1/allocations/default/web/lease?podUid=u&begin=true&fence=", "")
	requireProblem(t, w, http.StatusBadRequest, problem.InvalidField, "fence")
}

func TestAbsentFieldIsCalledRequired(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	for _, c := range []struct{ target, body, detail string }{
		{"/v1/allocations", `{"namespace":"a","pod":"b"}`, "^podUid: required: expected 1 to 128"},
		{"/v1/allocations", `{"namespace":"a","pod":"b","podUid":"?"}`, "^podUid: expected 1 to 128"},
		{"/v1/allocations", `{"namespace":"a","pod":"b","podUid":"c"}`, "^keys: required$"},
		{"/v1/deposits/resume", `{"chainId":1}`, "^account: required: expected 0x"},
		{"/v1/tokens/extend", `{"ids":["0123456789abcdef"]}`, "^expires: specify either"},
	} {
		w := h.admin(http.MethodPost, c.target, c.body, http.StatusBadRequest)
		require.Regexp(t, c.detail, read[wire.Problem](t, w).Detail)
	}
}

func TestEmptyValuesKeepPodSecurityAndSignIn(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	require.Equal(t, http.StatusOK, h.changeCloud(`"labels":null`))
	require.Equal(t, http.StatusOK, h.changeCloud(`"labels":{"pod-security.kubernetes.io/enforce":"restricted"}`))
	for _, labels := range []string{`null`, `{}`, `{"team":"a"}`} {
		require.Equal(t, http.StatusOK, h.changeCloud(`"labels":`+labels))
		assert.Equal(t, "restricted", h.cloud().GetLabels()[wire.PodSecurityEnforce], labels)
	}
	assert.Equal(t, http.StatusBadRequest, h.changeCloud(`"labels":{"pod-security.kubernetes.io/enforce":""}`))
	require.Equal(t, http.StatusOK, h.changeCloud(`"labels":{"pod-security.kubernetes.io/enforce":"none"}`))
	assert.Empty(t, h.cloud().GetLabels())
	w := h.do(access.RoleAdmin, http.MethodPost, "/v2/projects/p/logical-clouds", cloudWith+`"identities":null}}`)
	assert.Contains(t, w.Body.String(), "identities: empty, so ")
	h.createAsAdmin("/v2/projects/p/logical-clouds", cloudWith+`"identities":{}}}`)
}

func TestEmptyFiltersDoNotSelectAllKeys(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.assignKeys("web", "u", 1)
	for _, query := range []string{
		"?q=", "?ns=", ".csv?pool=", ".csv?q=+", ".csv?ns=", ".csv?state=", ".csv?q=&ns=&state=",
	} {
		assert.Equal(t, http.StatusBadRequest, h.get("/assignments"+query).Code, query)
	}
	page := h.get("/assignments?q=+&ns=default&pool=", func(r *http.Request) { r.Header.Set("Accept", "text/html") })
	assert.Contains(t, page.Body.String(), `href="/assignments.csv?by=pod&amp;ns=default"`)
}

func TestEmptyParameterSelectsNothing(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	for _, target := range []string{
		"/v1/keys?pool=", "/v1/keys?pod=", "/v1/allocations?pool=", "/v1/deposits?pool=+", "/assignments?pool=",
		"/v1/pq/validators?pool=", "/v2/cluster-providers/cp/clusters?label=", cloudUnderTest + "/kubeconfig?user=",
		cloudUnderTest + "/status?resource=a&resource=",
	} {
		w := h.do(access.RoleAdmin, http.MethodGet, target, "")
		assert.Equal(t, http.StatusBadRequest, w.Code, target)
		assert.Contains(t, w.Body.String(), "empty: give it a value", target)
	}
	assert.Equal(t, http.StatusOK, h.get(cloudUnderTest+"/status?clusters&resources").Code, "as in EMCO")
}

func TestPermissionIsClusterWideOnlyOnRequest(t *testing.T) {
	t.Parallel()
	h := liveCloud(t)
	const path = cloudUnderTest + "/user-permissions"
	for _, namespace := range []string{"", `"namespace":null,`} {
		body := `{"metadata":{"name":"new"},"spec":{` + namespace + `"resources":["secrets"],"verbs":["get"]}}`
		requireProblem(t, h.do(access.RoleAdmin, http.MethodPost, path, body),
			http.StatusBadRequest, problem.InvalidField, "spec.namespace")
	}
	h.createAsAdmin(path, permission("new", ""))
}
