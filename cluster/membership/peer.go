package membership

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/link"
)

// Identity is how a node describes itself to other members.
type Identity struct {
	ID        string `json:"id"`
	Name      string `json:"name"`
	ClusterID string `json:"clusterId"`
	// HasState is true if the node is or was a member.
	HasState bool   `json:"hasState"`
	Applied  uint64 `json:"applied"`
	// Joining is true until the node is a voter for the first time.
	Joining bool `json:"joining,omitempty"`
	// Sealed is true while the node cannot decrypt secrets, and so cannot lead.
	Sealed bool `json:"sealed,omitempty"`
	// LowDisk is true while the node should not lead because it lacks disk space.
	LowDisk bool `json:"lowDisk,omitempty"`
	// DiskHangs is true while the node's disk does not answer, so that the node cannot help to
	// commit.
	DiskHangs bool `json:"diskHangs,omitempty"`
	// SlowDisk is true while the node's syncs are slow.
	SlowDisk bool `json:"slowDisk,omitempty"`
	// Unfit is true while the node should not lead, for example because clients cannot connect to
	// it.
	Unfit bool `json:"unfit,omitempty"`
	// FeatureLevel is the highest feature level that the node supports.
	FeatureLevel uint32 `json:"featureLevel,omitempty"`
	// Mark lets the leader check that the members' states agree. It has the log index of the last
	// checkpoint that the node has applied, and the node's running hash of log entries and their
	// outcomes at that index.
	Mark *fsmpb.Mark `json:"mark,omitempty"`
	// Restore is the sequence number of the latest restore from a backup that the node has applied
	// or heard of.
	Restore uint64 `json:"restore,omitempty"`
	// Raft is the address that the node advertises.
	Raft string `json:"raft,omitempty"`
	// Process tells two processes with the same ID apart.
	Process string `json:"process,omitempty"`
	// Founders lists the initial members: it is the node's --peers list. The nodes in that list
	// compare their lists before they bootstrap a cluster.
	Founders string `json:"founders"`
	// Objection says why a node without state refuses to bootstrap a cluster.
	Objection string `json:"objection,omitempty"`
	// Reaches is [node.MemberReport.Reaches].
	Reaches string `json:"reaches,omitempty"`
}

const (
	identityPath    = "/peer/v1/identity"
	announcePath    = "/peer/v1/announce"
	peerTimeout     = 3 * time.Second
	maxPeerBody     = 64 << 10
	shutdownTimeout = 2 * time.Second
	idleTimeout     = 2 * time.Minute // Members may keep connections open between requests.
)

// peerProtocol implements the protocol between members: HTTP on the members' port.
type peerProtocol struct {
	node *node.Node
	link *link.Link
	// address is this node's advertised Raft address.
	address        string
	initialMembers []Peer
	pattern        Pattern
	// invited is [Config.Invited].
	invited bool
	// maxLevel is 0 if the feature level has no limit.
	maxLevel uint32
	// scale is nil if the number of replicas is not managed.
	scale     Scale
	resolver  Resolver
	report    *Report
	objection func() error
	handlers  map[string]http.Handler
	http      *http.Client
	log       *slog.Logger

	// claimedAddresses maps a member's ID to the new address that the member gave in a join
	// request.
	claimedAddresses sync.Map
	// moveObstacles maps a member's ID to an error that says why its new address is not used.
	moveObstacles sync.Map
	// copyChecked is closed after the first round of the [copyCheck] that leaves no doubt.
	copyChecked chan struct{}
	// listedUnderAlias has the members that also answer at another address, the one in --peers. It
	// maps the member's ID to its address at that time.
	listedUnderAlias sync.Map

	mu sync.Mutex
	// loggedVerdicts has the last logged answer to each node's join request, by node name. A
	// repeated answer is not logged again.
	loggedVerdicts map[string]string
	// queryClient is the client of [queryMembers]. Unlike the client in the field http, it reuses
	// connections.
	queryClient *http.Client
	// firstLevelWaitStart returns when this node began to wait for the feature levels of a new
	// cluster's initial members.
	firstLevelWaitStart func() time.Time
}

func newPeerProtocol(cfg Config) *peerProtocol {
	p := &peerProtocol{
		node:           cfg.Node,
		link:           cfg.Link,
		copyChecked:    make(chan struct{}),
		address:        cfg.Link.Advertised(),
		initialMembers: cfg.Founders,
		pattern:        PatternOf(cfg.Founders),
		invited:        cfg.Invited,
		maxLevel:       cfg.MaxFeatureLevel,
		scale:          cfg.Scale,
		report:         cfg.Report,
		handlers:       cfg.Handlers,
		log:            cfg.Logger,
		loggedVerdicts: make(map[string]string),
	}
	p.objection = cfg.Objection
	p.resolver = cfg.Resolver
	if p.report == nil {
		p.report = new(Report)
	}
	p.http = cfg.Link.Client(0)
	p.http.Timeout = peerTimeout
	p.queryClient = cfg.Link.Client(2 * queryInterval)
	p.firstLevelWaitStart = sync.OnceValue(time.Now)
	return p
}

// verifySender checks that a request comes from the member at this address.
func verifySender(ctx context.Context, address string) error {
	conn := link.ConnOf(ctx)
	if conn == nil {
		return link.ErrNotMember
	}
	return link.VerifyPeer(conn, address)
}

// serve answers the other members until the context ends.
func (p *peerProtocol) serve(ctx context.Context, l net.Listener) error {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+identityPath, p.serveIdentity)
	mux.HandleFunc("POST "+announcePath, p.serveAnnounce)
	mux.HandleFunc("POST "+joinPath, p.serveJoin)
	mux.HandleFunc("POST "+invitePath, p.serveInvitation)
	for path, handler := range p.handlers {
		mux.Handle("POST "+path, handler)
	}
	server := &http.Server{
		Handler:           mux,
		IdleTimeout:       idleTimeout,
		ReadHeaderTimeout: peerTimeout,
		ReadTimeout:       peerTimeout,
		WriteTimeout:      2 * peerTimeout,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ConnContext:       link.WithConn,
	}
	done := make(chan error, 1)
	go func() { done <- server.Serve(l) }()
	select {
	case err := <-done:
		return fmt.Errorf("serve members: %w", err)
	case <-ctx.Done():
	}
	stop, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if err := server.Shutdown(stop); err != nil {
		_ = server.Close()
	}
	if err := <-done; !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve members: %w", err)
	}
	return nil
}

func (p *peerProtocol) serveIdentity(w http.ResponseWriter, _ *http.Request) {
	status := p.node.Status()
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(Identity{ //nolint:errchkjson // the client disconnected
		ID:           p.node.ID(),
		Name:         p.node.Name(),
		ClusterID:    p.node.ClusterID(),
		HasState:     p.node.HasState(),
		Joining:      p.node.Joining(),
		Applied:      status.AppliedIndex,
		Sealed:       status.Sealed,
		LowDisk:      status.LowDisk,
		DiskHangs:    status.DiskHangs,
		SlowDisk:     !p.node.DiskSpeedCheck().OK,
		Unfit:        status.Unfit,
		FeatureLevel: fsm.FeatureLevel,
		Mark:         lastMark(p.node),
		Restore:      p.node.LastRestore(),
		Raft:         p.address,
		Process:      p.link.Process(),
		Founders:     formatPeers(p.initialMembers),
		Objection:    p.ownObjection(),
		Reaches:      p.node.Reaches(),
	})
}

func (p *peerProtocol) fetchIdentity(ctx context.Context, address string) (Identity, error) {
	return askIdentity(ctx, p.http, address)
}

func askIdentity(ctx context.Context, client *http.Client, address string) (Identity, error) {
	var id Identity
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+identityPath, nil)
	if err != nil {
		return id, fmt.Errorf("identify %s: %w", address, err)
	}
	resp, err := client.Do(req)
	if err != nil {
		return id, fmt.Errorf("identify %s: %w", address, err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return id, fmt.Errorf("identify %s: %s", address, resp.Status)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxPeerBody)).Decode(&id); err != nil {
		return id, fmt.Errorf("identify %s: %w", address, err)
	}
	return id, nil
}
