package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/keysteward/keysteward/api/wire"
)

const (
	pathMembers  = pathCluster + "/members"
	pathTransfer = pathCluster + "/transfer"
	pathNetwork  = pathCluster + "/network"
)

// These are the [Problem] types for membership changes. Each of them means that the membership did
// not change.
const (
	// TypeQuorumAtRisk means that the reachable members would have no quorum.
	TypeQuorumAtRisk = "quorum-at-risk"
	// TypeLessTolerant means that the cluster would tolerate fewer failures. The argument force
	// overrides this check.
	TypeLessTolerant = "less-tolerant"
	// TypeNotLetIn means that the node cannot join.
	TypeNotLetIn = "not-let-in"
	// TypeNotCaughtUp means that the member cannot vote yet.
	TypeNotCaughtUp = "not-caught-up"
	// TypeCanNotLead means that the leadership transfer failed.
	TypeCanNotLead = "can-not-lead"
)

// AddMember adds the node with this Raft address (host:port). The new member becomes a voter
// automatically once it has caught up.
func (c *Client) AddMember(ctx context.Context, raft string) (wire.Member, error) {
	m, err := doAs[wire.Member](ctx, c, call{
		method: http.MethodPost,
		path:   pathMembers,
		json:   wire.MemberAddress{Raft: raft},
	})
	if err != nil {
		return m, fmt.Errorf("add %s: %w", raft, err)
	}
	return m, nil
}

// RemoveMember removes the member with this ID. A Problem of type not-found means that there is no
// such member.
func (c *Client) RemoveMember(ctx context.Context, id string, force bool) error {
	q := call{method: http.MethodDelete, path: pathMembers + "/" + url.PathEscape(id)}
	if force {
		q.query = url.Values{"force": {strconv.FormatBool(true)}}
	}
	r, err := c.do(ctx, q)
	if r.uncertain && IsType(err, TypeNotFound) {
		// An earlier attempt succeeded, but its answer was lost.
		return nil
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", id, err)
	}
	return nil
}

// PromoteMember makes the non-voting member with this ID a voter, if it has caught up.
func (c *Client) PromoteMember(ctx context.Context, id string) error {
	q := call{method: http.MethodPost, path: pathMembers + "/" + url.PathEscape(id) + "/promote"}
	if _, err := c.do(ctx, q); err != nil {
		return fmt.Errorf("promote %s: %w", id, err)
	}
	return nil
}

// Transfer transfers the leadership to the member whose ID is given. It returns the ID of the new
// leader, which is empty if there is none yet. If the given ID is empty, the cluster chooses a
// suitable member. In that case the request is not repeated after a lost answer, because that could
// transfer the leadership a second time.
func (c *Client) Transfer(ctx context.Context, to string) (leader string, err error) {
	done, err := doAs[wire.Transferred](ctx, c, call{
		method: http.MethodPost, path: pathTransfer, json: wire.Transfer{To: to}, once: to == "",
	})
	if err != nil {
		return "", fmt.Errorf("transfer leadership: %w", err)
	}
	return done.Leader, nil
}

// SetNetwork corrects the cluster's record of the Ethereum network to which its data belongs, and
// returns the updated record.
func (c *Client) SetNetwork(ctx context.Context, network wire.Network) (wire.Network, error) {
	known, err := doAs[wire.Network](ctx, c, call{method: http.MethodPut, path: pathNetwork, json: network})
	if err != nil {
		return known, fmt.Errorf("set the network: %w", err)
	}
	return known, nil
}
