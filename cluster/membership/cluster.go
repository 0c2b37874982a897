package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/link"
)

// Config configures a [Cluster].
type Config struct {
	Node *node.Node
	Link *link.Link
	// API is the URL at which clients reach this node.
	API string
	// Terms are this node's deposit settings, which must be equal on all nodes. They are empty if
	// the node makes no deposits.
	Terms string
	// Keys returns the known key-encryption keys of this node. It may be nil.
	Keys func() []*fsmpb.KeyEncryptionKey
	// Founders are the initial members: the nodes that bootstrap a new cluster. Other nodes can
	// join later if their names and addresses match the initial members' [Pattern].
	Founders []Peer
	// Invited is true if this node only joins an existing cluster. It then takes no part in a
	// bootstrap, and accepts an invitation even if it is one of the Founders.
	Invited bool
	// MaxFeatureLevel limits the level to which this node raises the cluster while it leads. 0
	// means no limit. It cannot hold the cluster below [node.MinFeatureLevel].
	MaxFeatureLevel uint32
	// Scale provides the desired number of replicas. It is nil if that number is not managed.
	Scale Scale
	// Resolver is used to recognize host names that resolve only because a domain in the DNS search
	// list has a wildcard record. If it is nil, such names are taken for members, which keeps a new
	// cluster from being bootstrapped.
	Resolver Resolver
	// Report receives the result of the readiness check. It may be nil.
	Report *Report
	// Objection returns an error if this node's settings must not be used to bootstrap a new
	// cluster. The error does not keep the node from joining an existing cluster. The field may be
	// nil.
	Objection func() error
	// Handlers serve additional requests from other members. The keys are URL paths.
	Handlers map[string]http.Handler
	Logger   *slog.Logger
}

const (
	bootstrapInterval = 250 * time.Millisecond
	announceInterval  = 500 * time.Millisecond
	queryInterval     = time.Second
)

func (c Config) keys() []*fsmpb.KeyEncryptionKey {
	if c.Keys == nil {
		return nil
	}
	return c.Keys()
}

// Cluster manages a node's membership. All methods except Run carry out operator requests and are
// safe for concurrent use.
type Cluster struct {
	cfg      Config
	protocol *peerProtocol
}

// New returns the membership of an open node, which from now on does not work below
// [node.MinFeatureLevel]. Nothing else happens before [Cluster.Run] is called.
func New(cfg Config) *Cluster {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	p := newPeerProtocol(cfg)
	cfg.Node.EnforceFloor(p.chooseLevel)
	return &Cluster{cfg: cfg, protocol: p}
}

// Run answers requests from other members, and bootstraps or joins the cluster. While this node is
// the leader, Run also manages the members. It returns when the context ends.
func (c *Cluster) Run(ctx context.Context) error {
	cfg := c.cfg
	p := c.protocol
	g, groupCtx := errgroup.WithContext(ctx)
	g.Go(func() error { return p.serve(groupCtx, cfg.Link.PeerListener()) })
	g.Go(func() error { return discover(groupCtx, p) })
	g.Go(func() error { return locateMembers(groupCtx, p) })
	g.Go(func() error { return reconcile(groupCtx, p) })
	g.Go(func() error { return keepAnnounced(groupCtx, cfg, p) })
	g.Go(func() error { return queryMembers(groupCtx, p) })
	g.Go(func() error { return checkMembers(groupCtx, p) })
	g.Go(func() error { return replaceLeaderBelowFloor(groupCtx, p) })
	if err := g.Wait(); err != nil && !errors.Is(err, ctx.Err()) {
		return fmt.Errorf("cluster: %w", err)
	}
	return nil
}
