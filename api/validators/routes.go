package validators

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
)

// These access rules say who may call a route. With podOfBody or podOfPath, the caller needs access
// to the pod that the request names. With OwnOnly, the handler itself must restrict the caller to
// the objects that the caller may access.
var (
	allocators = httpserver.Access{
		Rule:   access.Rule{Roles: []access.Role{access.RoleAdmin, access.RoleOperator, access.RolePod}},
		Object: podOfBody,
	}
	releasers  = httpserver.Access{Rule: allocators.Rule, Object: podOfPath}
	renewers   = httpserver.Access{Rule: access.Rule{Roles: allocators.Roles, RecallPods: true}, Object: podOfPath}
	podReaders = httpserver.Access{
		Rule: access.Rule{
			Roles: slices.Concat(access.Readers.Roles, []access.Role{access.RolePod}),
		},
		Object: podOfPath,
	}
	podChangers = httpserver.Access{Rule: access.Changers, Object: podOfPath}
	ownReaders  = httpserver.Access{Rule: access.Readers, Object: httpserver.OwnOnly}
	pausers     = httpserver.Access{Rule: access.Changers, Object: httpserver.OwnOnly}
	allReaders  = httpserver.Access{Rule: podReaders.Rule, Object: httpserver.OwnOnly}
)

// Routes returns the API operations on validator keys.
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
	admins := httpserver.Access{Rule: access.Admins}
	changers := httpserver.Access{Rule: access.Changers}
	// The following rules also admit a caller that is limited to pools, but only for the keys of
	// those pools.
	keyChangers := httpserver.Access{Rule: access.Changers, Object: poolOfKey(func(c *httpserver.Call) (string, error) {
		return c.Param("pubkey"), nil
	})}
	keyAdmins := httpserver.Access{Rule: access.Admins, Object: keyChangers.Object}
	ejectors := httpserver.Access{Rule: access.Changers, Object: poolOfKey(func(c *httpserver.Call) (string, error) {
		body, err := httpserver.Body[ejectorBody](c)
		return cmp.Or(body, &ejectorBody{}).ValidatorPubkey, err
	})}
	poolReaders := httpserver.Access{Rule: access.Readers, Object: poolOfPath}
	poolAdmins := httpserver.Access{Rule: access.Admins, Object: poolOfPath}
	importers := httpserver.Access{
		Rule: access.Admins, Object: poolOfImport,
	}
	anyPoolAdmins := httpserver.Access{Rule: access.Admins, Object: anyPool}
	anyPoolChangers := httpserver.Access{Rule: access.Changers, Object: anyPool}
	return append([]httpserver.Route{
		op(get, "/v1/pools", ownReaders.WithSessions(), reads, s.listPools),
		op(get, "/v1/pools/{pool}", poolReaders.WithSessions(), reads, s.getPool),
		op(put, "/v1/pools/{pool}", admins.NoSessions(), onLeader, httpserver.WithBody(s.putPool), "dryRun"),
		op(del, "/v1/pools/{pool}", admins.NoSessions(), onLeader, deletePool),
		op(post, "/v1/pools/{pool}/offers", poolAdmins.NoSessions(), onLeader, httpserver.WithBody(s.offerKeys)),
		op(get, "/v1/pools/{pool}/deposit-data", poolAdmins.NoSessions(), onLeader, s.offeredData, "from"),
		op(post, "/v1/pools/{pool}/registrations", admins.NoSessions(), onLeader,
			httpserver.WithBody(s.registerOffers)),
		op(post, "/v1/keys/move", admins.NoSessions(), onLeader, httpserver.WithBody(moveKeys), "dryRun"),
		op(post, "/v1/exit-requests", ejectors.NoSessions(), onLeader, httpserver.WithBody(s.requestExit)).
			Forwarded().OnError(s.recordRefusedExit),
		op(post, "/v1/key-checks", anyPoolChangers.WithSessions(), onLeader, httpserver.WithBody(s.checkKeys)),
		op(post, "/v1/exit-previews", anyPoolChangers.WithSessions(), onLeader, httpserver.WithBody(s.previewExits)),
		op(post, "/v1/signed-exits", anyPoolChangers.NoSessions(), onLeader, httpserver.WithBody(s.signExits)),
		op(post, "/v1/allocations", allocators.NoSessions(), onLeader, httpserver.WithBody(s.allocate), "wait"),
		op(get, "/v1/allocations", ownReaders.WithSessions(), reads, requireKnownPool(listAllocations), "pool"),
		op(get, "/v1/allocations/{namespace}/{pod}", podReaders.WithSessions(), reads, getAllocation),
		op(del, "/v1/allocations/{namespace}/{pod}", releasers.WithSessions(), onLeader, s.release,
			"fence", "podUid", "confirmStopped").
			OnAnyNetwork(),
		op(post, "/v1/allocations/{namespace}/{pod}/lease", renewers.WithSessions(), onLeader,
			s.renewLease, "podUid", "fence", "begin").
			OnAnyNetwork(),
		op(get, "/v1/lost-keys", ownReaders.WithSessions(), reads, listLostKeys),
		op(del, "/v1/lost-keys/{pool}/{namespace}/{pod}", podChangers.NoSessions(), onLeader, clearLostKeys, "fence"),
		op(get, "/v1/keys", ownReaders.WithSessions(), reads, requireKnownPool(s.listKeys), "pool",
			"state", "validatorIndex", "namespace", "pod", "cursor", "limit"),
		op(post, "/v1/keys/lookup", ownReaders.WithSessions(), reads, httpserver.WithBody(s.findKeys),
			"cursor", "limit"),
		op(get, "/v1/keys/{pubkey}", allReaders.WithSessions(), reads, s.getKey),
		op(post, "/v1/keys/import", importers.NoSessions(), onLeader, httpserver.WithBody(s.importKeys)),
		op(post, "/v1/keys/missing-deposits", anyPoolAdmins.WithSessions(), onLeader,
			httpserver.WithBody(s.missingDeposits)),
		op(post, "/v1/keys/export", admins.NoSessions(), onLeader, httpserver.WithBody(s.exportKeys)),
		op(post, "/v1/pq/seeds", anyPoolAdmins.NoSessions(), onLeader,
			httpserver.WithBody(s.discloseAccountSeeds), "dryRun"),
		op(put, "/v1/pq/keys/{pubkey}", keyAdmins.NoSessions(), onLeader, httpserver.WithBody(s.putPQTrees)),
		op(post, "/v1/pq/imports", anyPoolAdmins.NoSessions(), onLeader, httpserver.WithBody(s.importPQKeys), "dryRun"),
		op(post, "/v1/pq/export-previews", admins.NoSessions(), onLeader, httpserver.WithBody(s.previewPQExport)),
		op(post, "/v1/keys/erase", admins.NoSessions(), onLeader, httpserver.WithBody(eraseKeys)),
		op(post, "/v1/keys/import-history", changers.NoSessions(), onLeader, s.importHistory, "time"),
		op(post, "/v1/keys/export-history", changers.WithSessions(), onLeader, httpserver.WithBody(s.exportHistory)),
		op(post, "/v1/keys/confirm-chain", admins.NoSessions(), onLeader,
			httpserver.WithBody(s.confirmChain), "dryRun"),
		op(post, "/v1/keys/confirm-stopped", anyPoolChangers.NoSessions(), onLeader,
			httpserver.WithBody(s.confirmKeysStopped)),
		op(post, "/v1/keys/retire", anyPoolChangers.NoSessions(), onLeader, httpserver.WithBody(retireKeys)),
		op(post, "/v1/keys/unretire", admins.NoSessions(), onLeader, httpserver.WithBody(s.unretireKeys)),
		op(post, "/v1/keys/{pubkey}/confirm-stopped", keyChangers.WithSessions(), onLeader,
			httpserver.WithBody(s.confirmStopped)),
		op(get, "/v1/keys/{pubkey}/exit", keyChangers.WithSessions(), onLeader, s.previewExit),
		op(post, "/v1/keys/{pubkey}/exit", keyChangers.NoSessions(), onLeader, httpserver.WithBody(s.exitValidator)),
		op(post, "/v1/keys/{pubkey}/retire", keyChangers.WithSessions(), onLeader, httpserver.WithBody(retireKey)),
		op(post, "/v1/keys/{pubkey}/unretire", admins.NoSessions(), onLeader, httpserver.WithBody(s.unretireKey)),
		op(get, "/v1/deposits", ownReaders.WithSessions(), reads, requireKnownPool(s.listDeposits),
			"pool", "state", "namespace", "pod", "cursor", "limit"),
		op(get, "/v1/signing/pauses", ownReaders.WithSessions(), reads, listPauses),
		op(post, "/v1/signing/pause", pausers.WithSessions(), onLeader, httpserver.WithBody(pauseSigning)).
			OnAnyNetwork(),
		op(post, "/v1/signing/resume", pausers.WithSessions(), onLeader, httpserver.WithBody(s.resumeSigning)),
		op(get, "/v1/pq/validators", ownReaders.WithSessions(), reads, requireKnownPool(s.listPQValidators),
			"pool", "state", "missing", "cursor", "limit"),
		op(post, "/v1/pq/refresh", changers.NoSessions(), onLeader, s.refreshPQRequests),
		op(get, "/v1/deposits/{pubkey}", ownReaders.WithSessions(), reads, getDeposit),
		op(post, "/v1/deposits/resume", changers.WithSessions(), onLeader, httpserver.WithBody(resumeDeposits)),
		op(get, "/v1/stake-changes", ownReaders.WithSessions(), reads, listStakeChanges, "cursor", "limit"),
		op(get, "/v1/stake-changes/{id}", ownReaders.WithSessions(), reads, getStakeChange),
		op(put, "/v1/stake-changes/{id}", admins.NoSessions(), onLeader, httpserver.WithBody(s.changeStake)),
		op(post, "/v1/pq/requests", anyPoolAdmins.NoSessions(), onLeader, httpserver.WithBody(s.issuePQRequests),
			"dryRun"),
		op(post, "/v1/stake-preview", changers.WithSessions(), onLeader, httpserver.WithBody(s.previewStake)),
		op(post, "/v1/keys/preview-compounding", changers.WithSessions(), onLeader,
			httpserver.WithBody(s.previewCompounding)),
		op(post, "/v1/pq/plans", anyPoolChangers.NoSessions(), onLeader, httpserver.WithBody(s.planPQ)).
			WithMaxBody(maxPlanBody),
		op(get, "/v1/seed", anyPoolAdmins.WithSessions(), onLeader, s.getSeed),
		op(put, "/v1/seed", admins.NoSessions(), onLeader, httpserver.WithBody(s.putSeed)),
	}, s.cacheRoutes()...)
}
