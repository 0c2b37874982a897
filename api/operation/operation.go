// Package operation has the handlers for operators: health, metrics, members, keyring, tokens,
// audit, backup and restore.
package operation

import (
	"context"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/backup/restore"
	"github.com/keysteward/keysteward/node/backup/schedule"
	"github.com/keysteward/keysteward/node/seal"
)

// Config configures the [Service].
type Config struct {
	Seal Seal
	// Members changes the membership. If it is nil, such changes are rejected.
	Members Members
	// StatefulSet is true if the members are the pods of a StatefulSet.
	StatefulSet bool
	// DepositEvents reports the progress of this node's deposit index; it can be nil.
	DepositEvents func() wire.DepositEvents
	// Restorer restores backups. If it is nil, restores are rejected.
	Restorer *restore.Restorer
	// Backups reports the status of scheduled backups; it can be nil.
	Backups func() schedule.Status
	// CheckRestored is called before a restore is confirmed. It returns an error if validators from
	// before the restore may still be running. It sets quiet if it saw a whole epoch without
	// their signatures. It is nil without a beacon node.
	CheckRestored func(view *fsm.View, now time.Time) (quiet bool, err error)
	// DefaultPool has the amount and withdrawal address that the status of a restore shows for the
	// default pool.
	DefaultPool wire.PoolSpec
	// Network is what this node's flags say about the network. It is nil if they say nothing.
	Network *fsmpb.Network
	// GenesisAnswers counts this node's beacon nodes that report the given genesis time. It can be
	// nil.
	GenesisAnswers func(seconds uint64) int
	// Unused reports whether the cluster does not use validator keys, or logical clouds. It can be
	// nil.
	Unused func(*fsm.View) wire.Unused
	// Notes returns informational lines for /readyz. They do not affect readiness.
	Notes func() []node.Check
	// Version is the program's version, for metrics and backups.
	Version string
}

// Members changes the membership, and works on the leader only. Its methods return a
// [node.MembershipError], or the same errors as [httpserver.Node].Propose.
type Members interface {
	// Join adds the node at an address (host:port).
	Join(ctx context.Context, by node.Requester, address string) (node.Member, error)
	// Remove removes a member.
	Remove(ctx context.Context, by node.Requester, id string, force bool) error
	// Promote makes a member a voter if it has caught up.
	Promote(ctx context.Context, by node.Requester, id string) error
	// Transfer transfers the leadership to the member with the given ID. If the ID is empty, any
	// member can take over. Transfer returns the new leader if one is already known.
	Transfer(ctx context.Context, by node.Requester, to string) (leader string, err error)
}

// Seal manages the keyring; see [seal.Sealer].
type Seal interface {
	// Rotate creates a new data key.
	Rotate(ctx context.Context, p seal.Proposer, by seal.Requester) error
	// Add adds a key-encryption key.
	Add(ctx context.Context, p seal.Proposer, by seal.Requester, id string, force bool) error
	// Remove removes a key-encryption key.
	Remove(ctx context.Context, p seal.Proposer, by seal.Requester, id string, force bool) error
	// BackupKey returns the key that authenticates a backup of this state.
	BackupKey(view *fsm.View, fileID string) (backup.Key, error)
	// OpenBackup recovers the key of a backup with this node's key-encryption keys.
	OpenBackup(ctx context.Context, m *backup.Manifest) (backup.Key, error)
	// Verify tests the key-encryption keys of this node.
	Verify(ctx context.Context, view *fsm.View) ([]seal.Verified, error)
}

// Service has the handlers for operators.
type Service struct {
	cfg    Config
	server httpserver.Config
	// quarantineAfterProof is how long keystores and exports wait after a restore is confirmed. It
	// is measured in cluster time.
	quarantineAfterProof time.Duration
	// backupSlots limits concurrent backups.
	backupSlots chan struct{}
	// profileSlots limits concurrent CPU profiles and traces.
	profileSlots chan struct{}
}

// New creates the service and registers the metrics of the node.
func New(cfg Config, server httpserver.Config, quarantineAfterProof time.Duration) (*Service, error) {
	if cfg.Notes == nil {
		cfg.Notes = func() []node.Check { return nil }
	}
	s := &Service{
		cfg: cfg, server: server, quarantineAfterProof: quarantineAfterProof,
		backupSlots: make(chan struct{}, maxConcurrentBackups), profileSlots: make(chan struct{}, 1),
	}
	return s, server.Registry.Register(&nodeCollector{node: server.Node, sealed: server.Sealed, version: cfg.Version})
}

// metricsReaders admits every role that can read. Requests from this computer need no credentials.
var metricsReaders = httpserver.Access{Rule: access.Rule{Roles: access.Readers.Roles, Open: isFromThisComputer}}

// isFromThisComputer accepts only the usual loopback addresses, because proxies use other loopback
// addresses for forwarded connections. For example, Istio's sidecar connects from 127.0.0.6, and
// cannot add a Forwarded header inside TLS.
func isFromThisComputer(r *http.Request) bool {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	isForwarded := r.Header.Get("X-Forwarded-For") != "" || r.Header.Get("Forwarded") != ""
	return (host == "127.0.0.1" || host == "::1") && !isForwarded
}

// Routes returns the API operations for operators.
func (s *Service) Routes() []httpserver.Route {
	const (
		get  = http.MethodGet
		post = http.MethodPost
		put  = http.MethodPut
		del  = http.MethodDelete
	)
	op := httpserver.NewRoute
	const (
		onLeader     = httpserver.OnLeader
		reads        = httpserver.Reads
		localState   = httpserver.LocalState
		withoutState = httpserver.WithoutState
	)
	admins := httpserver.Access{Rule: access.Admins}
	auditors := httpserver.Access{Rule: access.Auditors}
	changers := httpserver.Access{Rule: access.Changers}
	readers := httpserver.Access{Rule: access.Readers}
	clusterReaders := httpserver.Access{
		Rule:   access.Rule{Roles: slices.Concat(access.Readers.Roles, []access.Role{access.RolePod, access.RoleUser})},
		Object: httpserver.OwnOnly,
	}
	restoreParams := []string{"replaceCluster", "forceOlder", "dryRun", "keepRemovedKeks"}
	return append([]httpserver.Route{
		op(get, "/v1/audit", auditors.WithSessions(), reads, s.listAudit, "from", "last", "limit", "action",
			"caller", "object", "key"),
		op(get, "/v1/tokens", auditors.WithSessions(), reads, s.listTokens),
		op(post, "/v1/tokens", admins.NoSessions(), onLeader, httpserver.WithBody(s.createToken)),
		op(post, "/v1/tokens/extend", admins.NoSessions(), onLeader, httpserver.WithBody(s.extendTokens)),
		op(del, "/v1/tokens/{id}", admins.WithSessions(), onLeader, s.revokeToken),
		op(post, "/v1/tokens/{id}/confirm", admins.NoSessions(), onLeader, s.confirmToken),
		op(get, "/v1/restore", readers.WithSessions(), reads, s.getRestore),
		op(post, "/v1/restore/confirm", admins.WithSessions(), onLeader, httpserver.WithBody(s.confirmRestore)),
		op(get, "/v1/seal", readers.WithSessions(), localState, s.getKeyring).AtAnyLevel(),
		op(post, "/v1/seal/verify", changers.WithSessions(), localState, s.verifyKEKs).AtAnyLevel(),
		op(post, "/v1/seal/rotate", admins.WithSessions(), onLeader, s.rotateDataKey),
		op(post, "/v1/seal/keys", admins.NoSessions(), onLeader, httpserver.WithBody(s.addKEK)),
		op(del, "/v1/seal/keys/{id}", admins.NoSessions(), onLeader, s.removeKEK, "force"),
		op(get, "/v1/snapshot", admins.NoSessions(), reads, s.downloadBackup),
		op(put, "/v1/snapshot", admins.NoSessions(), onLeader, s.restoreUpload, restoreParams...),
		op(get, "/v1/backups", readers.WithSessions(), onLeader, s.getBackups, "files", "allClusters"),
		op(post, "/v1/backups/{name}/restore", admins.NoSessions(), onLeader, s.restoreStored, restoreParams...),
		op(get, "/v1/cluster", clusterReaders.WithSessions(), localState, s.getCluster).AtAnyLevel(),
		op(post, "/v1/cluster/members", admins.NoSessions(), onLeader, httpserver.WithBody(s.addMember)),
		op(del, "/v1/cluster/members/{id}", admins.NoSessions(), onLeader, s.removeMember, "force"),
		op(post, "/v1/cluster/members/{id}/promote", admins.NoSessions(), onLeader, s.promoteMember),
		op(post, "/v1/cluster/transfer", admins.WithSessions(), onLeader, httpserver.WithBody(s.transferLeadership)),
		op(put, "/v1/cluster/network", admins.NoSessions(), onLeader, httpserver.WithBody(s.setNetwork)),
		op(get, "/livez", httpserver.Public, withoutState, livez),
		op(get, "/readyz", httpserver.Public, withoutState, s.readyz),
		op(get, "/metrics", metricsReaders.WithSessions(), withoutState, s.showMetrics),
		op(get, "/debug/pprof", admins.WithSessions(), withoutState, s.profiles),
		op(get, "/debug/pprof/", admins.WithSessions(), withoutState, s.profiles),
		op(get, "/debug/pprof/{profile}", admins.WithSessions(), withoutState, s.profile),
	}, s.userTokenRoutes()...)
}
