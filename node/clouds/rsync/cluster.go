package rsync

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	etcd "go.etcd.io/etcd/api/v3/etcdserverpb"
)

var (
	// ErrFenced means that [Client.Claim] was called again for the same cluster, so this [Cluster]
	// may no longer write to etcd.
	ErrFenced = errors.New("another leader writes to etcd now")
	// errChanged means that rsync has begun to work on an AppContext since we read it from etcd.
	errChanged = errors.New("the context changed")
)

// Cluster manages the AppContexts that one Keysteward cluster has written for one Kubernetes
// cluster. An AppContext is a set of Kubernetes objects that is stored in etcd for EMCO's rsync to
// apply. A Cluster is not safe for concurrent use, and must not be used after an error.
type Cluster struct {
	// Pause returns the backoff before a call is repeated, given the number of attempts so far.
	Pause func(attempts int) time.Duration
	// LastWrite is when an AppContext was last written to etcd, marked for removal or deleted.
	LastWrite time.Time

	client *Client
	name   string // name is the cluster's name in EMCO.
	// prefix is the etcd key that [Client.Claim] writes. Each [Record] is stored under prefix + ID.
	prefix string
	// claim is the etcd revision of the write by [Client.Claim]. It fences off former leaders.
	claim    int64
	contexts map[string]*trackedContext
}

// trackedContext is the record of an AppContext, together with this leader's attempts to install or
// remove it.
type trackedContext struct {
	Record

	appliedAt time.Time // appliedAt is when the context was last seen applied.
	// problem describes the last failure. It is kept during retries.
	problem string
	// ours is the last value of Progress.Ours.
	ours bool
	// retryNamespace requests another attempt to create the namespace; see RetryNamespace.
	retryNamespace              bool
	install, uninstall, rewrite attempts
}

type attempts struct {
	count int
	next  time.Time
}

// backoffHasPassed reports whether the backoff has passed. If so, it counts a new attempt and
// starts the next backoff.
func (c *Cluster) backoffHasPassed(a *attempts) bool {
	if time.Now().Before(a.next) {
		return false
	}
	a.count++
	a.next = time.Now().Add(c.Pause(a.count))
	return true
}

// Claim makes the caller the only Keysteward node that may write this cluster's AppContexts, and
// reads their records. It overwrites a key in etcd, called the claim. etcd then rejects all writes
// that depend on an earlier claim.
//
// The function confirm must fail unless the caller is the leader. Claim calls it after reading the
// old claim and before replacing it. So a former leader cannot replace the claim of its successor,
// no matter where its process was paused.
func (c *Client) Claim(
	ctx context.Context, clusterID, provider, cluster string, confirm func() error,
) (*Cluster, error) {
	claimed := &Cluster{
		client:    c,
		name:      provider + "+" + cluster,
		contexts:  make(map[string]*trackedContext),
		LastWrite: time.Now(),
	}
	claimed.prefix = ownKeys + clusterID + "/" + claimed.name + "/"
	before, err := c.read(ctx, getOp(claimed.prefix))
	if err != nil {
		return nil, err
	}
	if err := confirm(); err != nil {
		return nil, err
	}
	response, err := c.txn(ctx, &etcd.TxnRequest{
		Compare: []*etcd.Compare{unchanged(claimed.prefix, before.revision(claimed.prefix))},
		Success: []*etcd.RequestOp{putOp(claimed.prefix, "claimed"), getPrefixOp(claimed.prefix)},
	})
	if err != nil || !response.GetSucceeded() {
		return nil, cmp.Or(err, ErrFenced)
	}
	found := entriesOf(response)
	claimed.claim = found.revision(claimed.prefix)
	for key := range found {
		if r := decodeValue[Record](found, key); key == claimed.prefix+r.ID && len(r.Resources) > 0 {
			claimed.contexts[r.ID] = &trackedContext{Record: r}
		}
	}
	return claimed, nil
}

// Check returns an error unless rsync and etcd respond and no later call of [Client.Claim] has
// replaced our claim.
func (c *Cluster) Check(ctx context.Context) error {
	found, err := c.client.read(ctx, getOp(c.prefix))
	if err != nil || found.revision(c.prefix) != c.claim {
		return cmp.Or(err, ErrFenced)
	}
	return c.client.Ping(ctx)
}

// Records returns the records of all our AppContexts, sorted by ID.
func (c *Cluster) Records() []Record {
	list := make([]Record, 0, len(c.contexts))
	for _, id := range slices.Sorted(maps.Keys(c.contexts)) {
		list = append(list, c.contexts[id].Record)
	}
	return list
}

// Has reports whether we have an AppContext with this ID in etcd.
func (c *Cluster) Has(id string) bool { return c.contexts[id] != nil }

// Exists reports whether rsync has created the objects of an AppContext, and we have not begun to
// remove them.
func (c *Cluster) Exists(ctx context.Context, id string) (bool, error) {
	t := c.contexts[id]
	s, err := c.read(ctx, id)
	return err == nil && !t.Retired && !t.Emptied && (t.Version != "" || s.status() == instantiated), err
}

func (c *Cluster) read(ctx context.Context, id string) (*contextState, error) {
	l := keyLayoutOf(id, c.name)
	found, err := c.client.read(ctx, getPrefixOp(l.root), getOp(l.active), getOp(c.prefix))
	if err != nil || found.revision(c.prefix) != c.claim {
		return nil, cmp.Or(err, ErrFenced)
	}
	return &contextState{l, found}, nil
}

// commit writes to etcd, provided that no other leader has claimed the cluster and rsync has not
// touched the AppContext since s was read. commit cannot tell the two failures apart, but the next
// read detects a lost claim.
func (c *Cluster) commit(ctx context.Context, s *contextState, writes ...*etcd.RequestOp) error {
	status := s.root + "status/"
	response, err := c.client.txn(ctx, &etcd.TxnRequest{
		Compare: []*etcd.Compare{
			unchanged(c.prefix, c.claim), unchanged(status, s.revision(status)),
			unchanged(s.active, s.revision(s.active)),
		},
		Success: writes,
	})
	if err != nil || !response.GetSucceeded() {
		return cmp.Or(err, errChanged)
	}
	c.LastWrite = time.Now()
	return nil
}
