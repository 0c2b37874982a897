package membership

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
)

const invitePath = "/peer/v1/invite"

// invitation is the leader's message to a node that an operator is adding. The node stores the
// cluster's ID before it becomes a member, as it would after a join request of its own.
type invitation struct {
	ClusterID string `json:"clusterId"`
	// Leader is the leader's Raft address.
	Leader string `json:"leader"`
}

func (p *peerProtocol) serveInvitation(w http.ResponseWriter, r *http.Request) {
	var i invitation
	err := json.NewDecoder(io.LimitReader(r.Body, maxPeerBody)).Decode(&i)
	if err != nil || i.ClusterID == "" || !clusterIDPattern.MatchString(i.ClusterID) {
		http.Error(w, "malformed invitation", http.StatusBadRequest)
		return
	}
	if err := verifySender(r.Context(), i.Leader); err != nil {
		p.log.Warn("invitation rejected", "leader", i.Leader, "reason", err)
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	if problem := p.invitationProblem(i); problem != "" {
		http.Error(w, problem, http.StatusConflict)
		return
	}
	if err := p.node.RecordJoining(i.ClusterID); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	p.log.Info("invitation accepted", "cluster", i.ClusterID, "leader", i.Leader)
	w.WriteHeader(http.StatusNoContent)
}

// invitationProblem returns why this node cannot accept an invitation. An initial member (a
// "founder") accepts none, because it could bootstrap a cluster at the same time.
func (p *peerProtocol) invitationProblem(i invitation) string {
	switch own := p.node.ClusterID(); {
	case own == i.ClusterID && (p.node.Joining() || !p.node.HasState()):
		return ""
	case p.node.HasState():
		return fmt.Sprintf("%s has data of cluster %s", p.node.ID(), own)
	case p.isInitialMember():
		return p.node.ID() + " is an initial member according to its --peers: start it with --invited"
	case own != "":
		return fmt.Sprintf("%s is joining cluster %s", p.node.ID(), own)
	}
	return ""
}

func (p *peerProtocol) invite(ctx context.Context, address, cluster string) error {
	body, err := json.Marshal(invitation{ClusterID: cluster, Leader: p.address})
	if err != nil {
		return fmt.Errorf("invite: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+invitePath, bytes.NewReader(body))
	if err != nil {
		return fmt.Errorf("invite: %w", err)
	}
	resp, err := p.http.Do(req)
	if err != nil {
		return fmt.Errorf("invite: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent {
		detail, _ := io.ReadAll(io.LimitReader(resp.Body, maxPeerBody))
		return fmt.Errorf("invite: %w", errorResponse(fmt.Sprintf("%s: %s", resp.Status, bytes.TrimSpace(detail))))
	}
	return nil
}
