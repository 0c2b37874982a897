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
)

// Types of problems about membership changes. The members did not change.
const (
	// TypeQuorumAtRisk: the reachable members would have no quorum.
	TypeQuorumAtRisk = "quorum-at-risk"
	// TypeLessTolerant: fewer failures would be tolerated; force overrides this.
	TypeLessTolerant = "less-tolerant"
	// TypeNotLetIn: the node cannot join.
	TypeNotLetIn = "not-let-in"
	// TypeNotCaughtUp: the member cannot vote yet.
	TypeNotCaughtUp = "not-caught-up"
	// TypeCanNotLead: the leadership transfer failed.
	TypeCanNotLead = "can-not-lead"
)

// AddMember adds the node with this Raft address (host:port). It votes automatically once
// it has caught up.
func (c *Client) AddMember(ctx context.Context, raft string) (wire.Member, error) {
	m, err := get[wire.Member](ctx, c, call{method: http.MethodPost, path: pathMembers, json: wire.MemberAddress{Raft: raft}})
	if err != nil {
		return m, fmt.Errorf("add %s: %w", raft, err)
	}
	return m, nil
}

// RemoveMember removes a member, by its ID. A Problem of type not-found means that there
// is no such member.
func (c *Client) RemoveMember(ctx context.Context, id string, force bool) error {
	q := call{method: http.MethodDelete, path: pathMembers + "/" + url.PathEscape(id)}
	if force {
		q.query = url.Values{"force": {strconv.FormatBool(true)}}
	}
	r, err := c.do(ctx, q)
	if r.uncertain && IsType(err, TypeNotFound) { // an earlier attempt succeeded
		return nil
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", id, err)
	}
	return nil
}

// PromoteMember makes a non-voting member vote, by its ID, if it has caught up.
func (c *Client) PromoteMember(ctx context.Context, id string) error {
	if _, err := c.do(ctx, call{method: http.MethodPost, path: pathMembers + "/" + url.PathEscape(id) + "/promote"}); err != nil {
		return fmt.Errorf("promote %s: %w", id, err)
	}
	return nil
}

// Transfer transfers leadership to a member, by its ID, or to any member that can lead if
// that is empty. It returns the ID of the new leader; empty if there is none yet. Without
// an ID there is only one attempt: another one could transfer leadership again.
func (c *Client) Transfer(ctx context.Context, to string) (leader string, err error) {
	done, err := get[wire.Transferred](ctx, c, call{method: http.MethodPost, path: pathTransfer, json: wire.Transfer{To: to}, once: to == ""})
	if err != nil {
		return "", fmt.Errorf("transfer leadership: %w", err)
	}
	return done.Leader, nil
}
