package clouds

import (
	"net/http"
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ratelimit"
)

const (
	projectPath  = "/v2/projects/{project}"
	providerPath = "/v2/cluster-providers/{provider}"
	clusterPath  = providerPath + "/clusters/{cluster}"
	cloudPath    = projectPath + "/logical-clouds/{cloud}"
)

// These access rules are checked per project. sharedReaders covers the objects that all projects share.
var (
	projectMakers   = httpserver.Access{Rule: access.Changers, Object: projectOfBody}
	projectChangers = httpserver.Access{Rule: access.Changers, Object: projectOfPath}
	projectReaders  = httpserver.Access{Rule: access.Readers, Object: projectOfPath}
	sharedReaders   = httpserver.Access{Rule: access.Readers, Object: whatProjectsShare}
)

// These access rules admit only callers that are not limited to a part of the cluster.
var (
	changers = httpserver.Access{Rule: access.Changers}
	readers  = httpserver.Access{Rule: access.Readers}
)

type handler = func(*httpserver.Call) (httpserver.Answer, error)

// Service has the handlers of /v2.
type Service struct {
	secrets  Secrets
	clusters Clusters
	// disclosures limits how often a caller can get the same kubeconfig.
	disclosures *ratelimit.Buckets
}

// New creates the [Service].
func New(secrets Secrets, clusters Clusters) *Service {
	return &Service{secrets: secrets, clusters: clusters, disclosures: ratelimit.New(disclosuresPerSecond, disclosuresBurst)}
}

// Routes returns the operations under /v2.
func (s *Service) Routes() []httpserver.Route {
	const (
		get  = http.MethodGet
		post = http.MethodPost
		put  = http.MethodPut
		del  = http.MethodDelete
	)
	op := httpserver.NewRoute
	const (
		onLeader = httpserver.OnLeader
		reads    = httpserver.Reads
	)
	return slices.Concat(
		[]httpserver.Route{
			op(post, "/v2/projects", projectMakers, onLeader, projects.create),
			op(get, "/v2/projects", sharedReaders, reads, projects.list),
			op(get, projectPath, projectReaders, reads, projects.get),
			op(put, projectPath, projectChangers, onLeader, projects.replace),
			op(del, projectPath, projectChangers, onLeader, projects.remove),
			op(post, "/v2/cluster-providers", changers, onLeader, s.createProvider),
			op(get, "/v2/cluster-providers", sharedReaders, reads, providers.list),
			op(get, providerPath, sharedReaders, reads, providers.get),
			op(put, providerPath, changers, onLeader, s.replaceProvider),
			op(del, providerPath, changers, onLeader, providers.remove),
			op(post, providerPath+"/clusters", changers, onLeader, s.createCluster),
			op(get, providerPath+"/clusters", sharedReaders, reads, listClusters, "label", "withLabels"),
			op(get, clusterPath, sharedReaders, reads, kubernetesClusters.get),
			op(put, clusterPath, changers, onLeader, s.replaceCluster),
			op(post, clusterPath+"/check", changers, onLeader, s.checkCluster),
			op(del, clusterPath, changers, onLeader, kubernetesClusters.remove),
			op(post, cloudPath+"/instantiate", projectChangers, onLeader, s.act(fsmpb.ActOnCloud_ACTION_INSTANTIATE)),
			op(post, cloudPath+"/update", projectChangers, onLeader, s.act(fsmpb.ActOnCloud_ACTION_UPDATE)),
			op(post, cloudPath+"/terminate", projectChangers, onLeader, s.act(fsmpb.ActOnCloud_ACTION_TERMINATE)),
			op(post, cloudPath+"/rotate-key", projectChangers, onLeader, s.act(fsmpb.ActOnCloud_ACTION_ROTATE_KEY)),
			op(get, cloudPath+"/status", projectReaders, reads, getCloudStatus,
				"status", "output", "instance", "clusters", "resources").WithLists("cluster", "resource"),
			op(get, cloudPath+"/kubeconfig", kubeconfigReaders, onLeader, notAtLevel0(s.getKubeconfig(ofCloud...)), "wait", "exec", "user"),
			op(get, cloudPath+"/cluster-references/{reference}/kubeconfig", kubeconfigReaders, onLeader,
				notAtLevel0(s.getKubeconfig(projectParam, cloudParam, referenceParam)), "wait", "exec", "user"),
		},
		clouds.checkedBy(s.matchClusterRoles).routes(projectPath+"/logical-clouds", projectChangers, projectReaders),
		references.routes(cloudPath+"/cluster-references", projectChangers, projectReaders),
		permissions.checkedBy(s.matchPermission).routes(cloudPath+"/user-permissions", projectChangers, projectReaders),
		quotas.checkedBy(s.matchQuota).routes(cloudPath+"/cluster-quotas", projectChangers, projectReaders),
		keyValues.routes(cloudPath+"/kv-pairs", projectChangers, projectReaders),
		s.emcoRoutes(),
	)
}

// emcoRoutes returns the operations that only EMCO's scripts need.
func (s *Service) emcoRoutes() []httpserver.Route {
	op := httpserver.NewRoute
	const (
		onLeader = httpserver.OnLeader
		reads    = httpserver.Reads
	)
	const (
		pairs = clusterPath + "/kv-pairs"
		pair  = clusterPath + "/kv-pairs/{keyValuesName}"
	)
	return slices.Concat(
		[]httpserver.Route{
			op(http.MethodPost, cloudPath+"/apply", projectChangers, onLeader, s.act(fsmpb.ActOnCloud_ACTION_INSTANTIATE)),
			op(http.MethodPost, cloudPath+"/stop", projectChangers, onLeader, s.act(fsmpb.ActOnCloud_ACTION_STOP)),
			op(http.MethodPost, pairs, changers, onLeader, clusterKeyValues.create),
			op(http.MethodGet, pairs, readers, reads, clusterKeyValues.list),
			op(http.MethodGet, pair, readers, reads, getClusterKeyValues, "key"),
			op(http.MethodPut, pair, changers, onLeader, clusterKeyValues.replace),
			op(http.MethodDelete, pair, changers, onLeader, clusterKeyValues.remove),
		},
		clusterLabels.routes(clusterPath+"/labels", changers, sharedReaders),
		controllers("controllers").routes("/v2/controllers", changers, readers),
		controllers("clm-controllers").routes("/v2/clm-controllers", changers, readers),
		controllers("dtc-controllers").routes("/v2/dtc-controllers", changers, readers),
	)
}

// routes returns the operations that create, list, get, replace and delete objects of this kind.
func (k objects[P, W]) routes(path string, change, read httpserver.Access) []httpserver.Route {
	op := httpserver.NewRoute
	const (
		onLeader = httpserver.OnLeader
		reads    = httpserver.Reads
	)
	own := path + "/{" + k.own + "}"
	return []httpserver.Route{
		op(http.MethodPost, path, change, onLeader, k.create),
		op(http.MethodGet, path, read, reads, k.list),
		op(http.MethodGet, own, read, reads, k.get),
		op(http.MethodPut, own, change, onLeader, k.replace),
		op(http.MethodDelete, own, change, onLeader, k.remove),
	}
}
