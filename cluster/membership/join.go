package membership

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"

	"github.com/keysteward/keysteward/node"
)

const joinPath = "/peer/v1/join"

// joinRequest is a node's request to become a member.
type joinRequest struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	Raft string `json:"raft"`
	// ClusterID is the cluster ID in the node's state. A node without state sends the ID of the
	// cluster that it is joining, if any.
	ClusterID string `json:"clusterId,omitempty"`
	HasState  bool   `json:"hasState,omitempty"`
	// Joining is true if the node has never been a voter. This distinguishes a new node that has
	// already received state from a former member.
	Joining bool `json:"joining,omitempty"`
	// FeatureLevel is the highest feature level that the node supports.
	FeatureLevel uint32 `json:"featureLevel,omitempty"`
}

// verdict is the outcome of a join request.
type verdict string

const (
	verdictMember       verdict = "member"        // The node is already a member.
	verdictInvited      verdict = "invited"       // The node must ask again with this cluster's ID.
	verdictAdded        verdict = "added"         // The node was added as a non-voting member.
	verdictWait         verdict = "wait"          // The node must ask again later.
	verdictNoLeader     verdict = "no-leader"     // The node that was asked does not lead.
	verdictEmpty        verdict = "empty"         // The node that was asked has no cluster either.
	verdictRefused      verdict = "refused"       // An operator must change something first.
	verdictOtherCluster verdict = "other-cluster" // The node has data of another cluster.
	verdictRemoved      verdict = "removed"       // The node is no longer a member.
)

type joinAnswer struct {
	Verdict   verdict `json:"verdict"`
	Detail    string  `json:"detail,omitempty"` // Detail explains the verdict to the operator.
	ClusterID string  `json:"clusterId,omitempty"`
	// Leader is the Raft address of the leader, if the answering node knows it. The joining node
	// should ask there instead.
	Leader string `json:"leader,omitempty"`
}

var (
	nodeIDPattern    = regexp.MustCompile(`^[A-Za-z0-9][-._A-Za-z0-9]{0,199}-[0-9a-f]{8}$`)
	clusterIDPattern = regexp.MustCompile(`^[0-9a-f]{0,64}$`)
)

var errJoin = errors.New("malformed join request")

func (q joinRequest) check() error {
	if !nodeIDPattern.MatchString(q.ID) || node.NameOf(q.ID) != q.Name {
		return fmt.Errorf("%w: node ID %.100q does not match the name %.100q", errJoin, q.ID, q.Name)
	}
	if host, port, err := net.SplitHostPort(q.Raft); err != nil || host == "" || port == "" || len(q.Raft) > maxURL {
		return fmt.Errorf("%w: invalid address %.100q", errJoin, q.Raft)
	}
	if !clusterIDPattern.MatchString(q.ClusterID) {
		return fmt.Errorf("%w: invalid cluster ID %.100q", errJoin, q.ClusterID)
	}
	return nil
}

func (p *peerProtocol) serveJoin(w http.ResponseWriter, r *http.Request) {
	var q joinRequest
	if err := json.NewDecoder(io.LimitReader(r.Body, maxPeerBody)).Decode(&q); err != nil {
		http.Error(w, errJoin.Error(), http.StatusBadRequest)
		return
	}
	if err := q.check(); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if err := verifySender(r.Context(), q.Raft); err != nil {
		p.log.Warn("join request rejected", "node", q.ID, "address", q.Raft, "reason", err)
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	p.recordClaimedAddress(r.Context(), q)
	answer := p.handleJoin(r.Context(), q)
	p.logVerdict(q, answer)
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer) //nolint:errchkjson // the client disconnected
}

// logVerdict logs each verdict about a node once, since nodes repeat their requests.
func (p *peerProtocol) logVerdict(q joinRequest, a joinAnswer) {
	switch a.Verdict {
	case verdictMember, verdictInvited, verdictNoLeader, verdictEmpty:
		return
	case verdictAdded, verdictWait, verdictRefused, verdictOtherCluster, verdictRemoved:
	}
	p.mu.Lock()
	logged := p.loggedVerdicts[q.Name] == q.ID+string(a.Verdict)+a.Detail
	if len(p.loggedVerdicts) >= maxLoggedVerdicts {
		clear(p.loggedVerdicts)
	}
	p.loggedVerdicts[q.Name] = q.ID + string(a.Verdict) + a.Detail
	p.mu.Unlock()
	if !logged {
		p.log.Info("join request", "node", q.ID, "address", q.Raft, "verdict", string(a.Verdict), "reason", a.Detail)
	}
}

const maxLoggedVerdicts = 64

func (p *peerProtocol) sendJoinRequest(ctx context.Context, address string, q joinRequest) (joinAnswer, error) {
	var a joinAnswer
	body, err := json.Marshal(q)
	if err != nil {
		return a, fmt.Errorf("join: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+joinPath, bytes.NewReader(body))
	if err != nil {
		return a, fmt.Errorf("join: %w", err)
	}
	resp, err := p.http.Do(req)
	if err != nil {
		return a, fmt.Errorf("join: %w", err)
	}
	defer resp.Body.Close()
	limited := io.LimitReader(resp.Body, maxPeerBody)
	if resp.StatusCode != http.StatusOK {
		detail, _ := io.ReadAll(limited)
		return a, fmt.Errorf("join: %w", errorResponse(fmt.Sprintf("%s: %s", resp.Status, bytes.TrimSpace(detail))))
	}
	if err := json.NewDecoder(limited).Decode(&a); err != nil {
		return a, fmt.Errorf("join: %w", err)
	}
	return a, nil
}

// errorResponse is the HTTP status and body with which another member rejected a request.
type errorResponse string

// Error implements error.
func (r errorResponse) Error() string { return string(r) }
