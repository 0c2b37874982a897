package beaconapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
)

// Nodes holds the configured beacon nodes. One of them is used until it fails or falls behind. A
// failover repeats a whole operation rather than a single request, because each node must be
// checked before its answers can be trusted.
type Nodes struct {
	Config  Config
	Clients []*Client
	// currentIndex is the index in Clients of the node in use.
	currentIndex atomic.Int64
	heads        atomic.Pointer[Heads]
}

// NewNodes creates the clients without connecting. Errors wrap ErrConfig.
func NewNodes(cfg Config) (*Nodes, error) {
	if err := cfg.Check(); err != nil {
		return nil, err
	}
	n := &Nodes{Config: cfg.withDefaults()}
	for _, url := range URLsOf(cfg) {
		one := n.Config
		one.URL = url
		c, err := NewClient(one)
		if err != nil {
			return nil, err
		}
		n.Clients = append(n.Clients, c)
	}
	return n, nil
}

// Current returns the node in use.
func (n *Nodes) Current() *Client { return n.Clients[n.currentIndex.Load()] }

// FailOver switches to the node that follows the failed one.
func (n *Nodes) FailOver(failed *Client) {
	n.currentIndex.Store(int64((slices.Index(n.Clients, failed) + 1) % len(n.Clients)))
}

// Try calls do with one node after another, beginning with the node in use and ending with those
// that are behind. It stops when a call succeeds, or when it fails with an error that switching
// nodes would not fix.
func (n *Nodes) Try(ctx context.Context, do func(*Client) error) error {
	return n.try(ctx, n.failoverOrder(ctx), do)
}

// TryCurrentFirst is [Nodes.Try] without the requests that compare the nodes' heads. It is for a
// caller who knows that the node in use is not behind.
func (n *Nodes) TryCurrentFirst(ctx context.Context, do func(*Client) error) error {
	return n.try(ctx, n.fromCurrent(), do)
}

func (n *Nodes) fromCurrent() []*Client {
	first := n.currentIndex.Load()
	return slices.Concat(n.Clients[first:], n.Clients[:first])
}

func (n *Nodes) try(ctx context.Context, order []*Client, do func(*Client) error) (err error) {
	for _, c := range order {
		failure := do(c)
		if !isFaultOfNode(failure) {
			n.currentIndex.Store(int64(slices.Index(n.Clients, c)))
			return failure
		}
		// The switch happens even if ctx has ended, so that the caller's next attempt does not hang
		// on the same node.
		n.FailOver(c)
		switch {
		case len(n.Clients) == 1:
			return failure
		case err == nil:
			err = fmt.Errorf("%s: %w", c.Host, failure)
		default: // Only the first failure is wrapped, so it determines the error code.
			err = fmt.Errorf("%w; %s: %s", err, c.Host, failure.Error())
		}
		if ctx.Err() != nil {
			break
		}
	}
	return err
}

// isFaultOfNode reports whether another beacon node can succeed after this error.
func isFaultOfNode(err error) bool {
	return err != nil && !errors.As(err, new(*noFailoverError))
}

// NoFailover returns a sentinel error that ends [Nodes.Try], because another beacon node would not
// help.
func NoFailover(text string) error { return &noFailoverError{text} }

type noFailoverError struct{ text string }

func (e *noFailoverError) Error() string { return e.text }

// AskSynced finds a beacon node that is synced and on the right network. It calls read with that
// node and the node's head slot.
func AskSynced[T any](
	ctx context.Context, n *Nodes, read func(c *Client, head uint64) (T, error),
) (result T, err error) {
	err = n.Try(ctx, func(c *Client) error {
		head, err := c.SyncedHead(ctx)
		if err != nil {
			return err
		}
		if err := c.CheckNetwork(ctx); err != nil {
			return err
		}
		result, err = read(c, head)
		return err
	})
	return result, err
}
