package validators

import (
	"net/http"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
)

// Access by pod.
var (
	allocators = httpserver.Access{
		Rule: access.Rule{Roles: []access.Role{access.RoleAdmin, access.RoleOperator, access.RolePod}}, Object: podOfBody,
	}
	releasers  = httpserver.Access{Rule: allocators.Rule, Object: podOfPath}
	renewers   = httpserver.Access{Rule: access.Rule{Roles: allocators.Roles, RecallPods: true}, Object: podOfPath}
	podReaders = httpserver.Access{
		Rule: access.Rule{Roles: []access.Role{access.RoleAdmin, access.RoleOperator, access.RoleViewer, access.RolePod}}, Object: podOfPath,
	}
	ownReaders = httpserver.Access{Rule: access.Readers, Object: httpserver.OwnOnly}
	allReaders = httpserver.Access{Rule: podReaders.Rule, Object: httpserver.OwnOnly}
)

// Routes are the operations on validator keys.
func (s *Service) Routes() []httpserver.Route {
	const get, post, put, del = http.MethodGet, http.MethodPost, http.MethodPut, http.MethodDelete
	op := httpserver.NewRoute
	const onLeader, reads = httpserver.OnLeader, httpserver.Reads
	admins, changers := httpserver.Access{Rule: access.Admins}, httpserver.Access{Rule: access.Changers}
	return []httpserver.Route{
		op(post, "/v1/allocations", allocators, onLeader, httpserver.WithBody(s.allocate), "wait"),
		op(get, "/v1/allocations", ownReaders, reads, listAllocations),
		op(get, "/v1/allocations/{namespace}/{pod}", podReaders, reads, getAllocation),
		op(del, "/v1/allocations/{namespace}/{pod}", releasers, onLeader, s.release, "fence", "podUid", "confirmStopped"),
		op(post, "/v1/allocations/{namespace}/{pod}/lease", renewers, onLeader, s.renewLease, "podUid", "fence", "begin"),
		op(get, "/v1/keys", ownReaders, reads, listKeys, "state", "cursor", "limit"),
		op(get, "/v1/keys/{pubkey}", allReaders, reads, getKey),
		op(post, "/v1/keys/import", admins, onLeader, httpserver.WithBody(s.importKeys)),
		op(post, "/v1/keys/missing-deposits", admins, onLeader, httpserver.WithBody(s.missingDeposits)),
		op(post, "/v1/keys/export", admins, onLeader, httpserver.WithBody(s.exportKeys)),
		op(post, "/v1/keys/import-history", changers, onLeader, s.importHistory, "time"),
		op(post, "/v1/keys/export-history", changers, onLeader, httpserver.WithBody(s.exportHistory)),
		op(post, "/v1/keys/{pubkey}/confirm-stopped", changers, onLeader, httpserver.WithBody(s.confirmStopped)),
		op(get, "/v1/keys/{pubkey}/exit", changers, onLeader, s.previewExit),
		op(post, "/v1/keys/{pubkey}/exit", changers, onLeader, httpserver.WithBody(s.exitValidator)),
		op(post, "/v1/keys/{pubkey}/retire", changers, onLeader, httpserver.WithBody(retireKey)),
		op(get, "/v1/deposits", ownReaders, reads, listDeposits, "state", "cursor", "limit"),
		op(get, "/v1/deposits/{pubkey}", ownReaders, reads, getDeposit),
		op(post, "/v1/deposits/resume", changers, onLeader, httpserver.WithBody(resumeDeposits)),
		op(get, "/v1/stake-changes", ownReaders, reads, listStakeChanges, "cursor", "limit"),
		op(get, "/v1/stake-changes/{id}", ownReaders, reads, getStakeChange),
		op(put, "/v1/stake-changes/{id}", admins, onLeader, httpserver.WithBody(s.changeStake)),
		op(post, "/v1/stake-preview", changers, onLeader, httpserver.WithBody(s.previewStake)),
		op(get, "/v1/seed", admins, onLeader, s.getSeed),
		op(put, "/v1/seed", admins, onLeader, httpserver.WithBody(s.putSeed)),
	}
}
