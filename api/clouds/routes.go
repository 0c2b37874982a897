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

// These access rules are checked per project. sharedReaders covers the objects that all projects
// share.
var (
	projectCreators = httpserver.Access{Rule: access.Changers, Object: projectOfBody}
	projectChangers = httpserver.Access{Rule: access.Changers, Object: projectOfPath}
	projectReaders  = httpserver.Access{Rule: access.Readers, Object: projectOfPath}
	sharedReaders   = httpserver.Access{Rule: access.Readers, Object: sharedByProjects}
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
	// recorded remembers for which people a token was already recorded in the audit log; see
	// recordOnce.
	recorded *ratelimit.Buckets
}

// New creates the [Service].
func New(secrets Secrets, clusters Clusters) *Service {
	return &Service{
		secrets: secrets, clusters: clusters, disclosures: ratelimit.New(disclosuresPerSecond, disclosuresBurst),
		recorded: ratelimit.New(1/longestSession.Seconds(), 1),
	}
}

// Routes returns the operations under /v2. A browser session can download kubeconfigs, so it may
// not change what kubeconfigs give access to. Otherwise a session could grant itself access to the
// namespace in which Keysteward runs.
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
			op(post, "/v2/projects", projectCreators.WithSessions(), onLeader, projects.create),
			op(get, "/v2/projects", sharedReaders.WithSessions(), reads, projects.list),
			op(get, projectPath, projectReaders.WithSessions(), reads, projects.get),
			op(put, projectPath, projectChangers.WithSessions(), onLeader, projects.replace),
			op(del, projectPath, projectChangers.WithSessions(), onLeader, projects.remove),
			op(post, "/v2/dry-run", sharedReaders.NoSessions(), onLeader, httpserver.WithBody(s.dryRun)),
			op(post, "/v2/cluster-providers", changers.NoSessions(), onLeader, s.createProvider),
			op(get, "/v2/cluster-providers", sharedReaders.WithSessions(), reads, providers.list),
			op(get, providerPath, sharedReaders.WithSessions(), reads, providers.get),
			op(put, providerPath, changers.NoSessions(), onLeader, s.replaceProvider),
			op(del, providerPath, changers.NoSessions(), onLeader, providers.remove),
			op(post, providerPath+"/clusters", changers.NoSessions(), onLeader, s.createCluster),
			op(get, providerPath+"/clusters", sharedReaders.WithSessions(), reads, listClusters, "label", "withLabels"),
			op(get, clusterPath, sharedReaders.WithSessions(), reads, kubernetesClusters.get),
			op(put, clusterPath, changers.NoSessions(), onLeader, s.replaceCluster),
			op(post, clusterPath+"/check", changers.WithSessions(), onLeader, s.checkCluster),
			op(post, clusterPath+"/move-clouds", changers.NoSessions(), onLeader, s.moveClouds),
			op(del, clusterPath, changers.NoSessions(), onLeader, kubernetesClusters.remove),
			op(post, cloudPath+"/instantiate", projectChangers.WithSessions(), onLeader,
				s.actionHandler(fsmpb.ActOnCloud_ACTION_INSTANTIATE), endDisputeParam),
			op(post, cloudPath+"/update", projectChangers.WithSessions(), onLeader,
				s.actionHandler(fsmpb.ActOnCloud_ACTION_UPDATE),
				adoptNamespaceParam, keepNamespaceParam, deleteNamespaceParam, endDisputeParam),
			op(post, cloudPath+"/terminate", projectChangers.WithSessions(), onLeader,
				s.actionHandler(fsmpb.ActOnCloud_ACTION_TERMINATE), keepNamespaceParam, deleteNamespaceParam),
			op(get, cloudPath+"/termination", projectChangers.WithSessions(), onLeader,
				s.previewTermination, keepNamespaceParam, deleteNamespaceParam),
			op(post, cloudPath+"/rotate-key", projectChangers.WithSessions(), onLeader,
				s.actionHandler(fsmpb.ActOnCloud_ACTION_ROTATE_KEY)),
			op(get, cloudPath+"/status", projectReaders.WithSessions(), reads, s.getCloudStatus,
				"status", "output", "instance", "clusters", "resources").WithLists("cluster", "resource"),
			op(get, cloudPath+"/kubeconfig", kubeconfigReaders.WithSessions(), onLeader,
				refuseAdminClouds(s.getKubeconfig(cloudParams...)), "wait", "exec", "user"),
			op(get, cloudPath+"/cluster-references/{reference}/kubeconfig", kubeconfigReaders.WithSessions(), onLeader,
				refuseAdminClouds(s.getKubeconfig(projectParam, cloudParam, referenceParam)), "wait", "exec", "user"),
		},
		s.clouds().routes(projectPath+"/logical-clouds", projectChangers.NoSessions(), projectReaders.WithSessions()),
		s.references().routes(cloudPath+"/cluster-references", projectChangers.NoSessions(),
			projectReaders.WithSessions()),
		s.permissions().routes(cloudPath+"/user-permissions", projectChangers.NoSessions(),
			projectReaders.WithSessions()),
		s.quotas().routes(cloudPath+"/cluster-quotas", projectChangers.WithSessions(), projectReaders.WithSessions()),
		keyValues.routes(cloudPath+"/kv-pairs", projectChangers.WithSessions(), projectReaders.WithSessions()),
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
			op(http.MethodPost, cloudPath+"/apply", projectChangers.WithSessions(), onLeader,
				s.actionHandler(fsmpb.ActOnCloud_ACTION_INSTANTIATE), endDisputeParam),
			op(http.MethodPost, cloudPath+"/stop", projectChangers.WithSessions(), onLeader,
				s.actionHandler(fsmpb.ActOnCloud_ACTION_STOP)),
			op(http.MethodPost, pairs, changers.WithSessions(), onLeader, clusterKeyValues.create),
			op(http.MethodGet, pairs, readers.WithSessions(), reads, clusterKeyValues.list),
			op(http.MethodGet, pair, readers.WithSessions(), reads, getClusterKeyValues, "key"),
			op(http.MethodPut, pair, changers.WithSessions(), onLeader, clusterKeyValues.replace),
			op(http.MethodDelete, pair, changers.WithSessions(), onLeader, clusterKeyValues.remove),
		},
		clusterLabels.routes(clusterPath+"/labels", changers.WithSessions(), sharedReaders.WithSessions()),
		controllerHandlers("controllers").routes("/v2/controllers", changers.WithSessions(), readers.WithSessions()),
		controllerHandlers("clm-controllers").routes("/v2/clm-controllers", changers.WithSessions(),
			readers.WithSessions()),
		controllerHandlers("dtc-controllers").routes("/v2/dtc-controllers", changers.WithSessions(),
			readers.WithSessions()),
	)
}

// routes returns the operations that create, list, get, replace and delete objects of this kind.
func (k objectHandlers[P, W]) routes(path string, change, read httpserver.Access) []httpserver.Route {
	op := httpserver.NewRoute
	const (
		onLeader = httpserver.OnLeader
		reads    = httpserver.Reads
	)
	own := path + "/{" + k.nameParam + "}"
	return []httpserver.Route{
		op(http.MethodPost, path, change, onLeader, k.create),
		op(http.MethodGet, path, read, reads, k.list),
		op(http.MethodGet, own, read, reads, k.get),
		op(http.MethodPut, own, change, onLeader, k.replace),
		op(http.MethodDelete, own, change, onLeader, k.remove),
	}
}
