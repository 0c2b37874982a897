package membership

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/pki"
)

// Peer is the name and address of a node. It usually describes an initial member: one of the nodes
// that bootstrap the cluster.
type Peer struct {
	Name string
	// Raft is the peer's address, in the form host:port.
	Raft string
}

// ParsePeers parses entries of the form NAME=HOST:PORT. It sorts them by the length of the name and
// then by the name, so that n2 comes before n10.
func ParsePeers(list []string) ([]Peer, error) {
	peers := make([]Peer, 0, len(list))
	for _, text := range list {
		name, address, ok := strings.Cut(text, "=")
		host, port, err := net.SplitHostPort(address)
		if !ok || err != nil || name == "" || host == "" || port == "" || strings.ContainsAny(text, "@, ") {
			return nil, fmt.Errorf("peer %q: expected NAME=HOST:PORT", text)
		}
		if slices.ContainsFunc(peers, func(p Peer) bool { return p.Name == name || p.Raft == address }) {
			return nil, fmt.Errorf("peer %q: duplicate name or address", text)
		}
		peers = append(peers, Peer{Name: name, Raft: address})
	}
	slices.SortFunc(peers, byOrdinal)
	return peers, nil
}

func byOrdinal(a, b Peer) int {
	return cmp.Or(cmp.Compare(len(a.Name), len(b.Name)), cmp.Compare(a.Name, b.Name))
}

// formatPeers formats the list of initial members as text. Nodes compare these texts to verify
// that they have the same list.
func formatPeers(initialMembers []Peer) string {
	list := make([]string, len(initialMembers))
	for i, f := range initialMembers {
		list[i] = f.Name + "=" + f.Raft
	}
	return strings.Join(list, ",")
}

// isInitialMember reports whether this node takes part in a bootstrap. An invited node never does,
// even if its --peers list it.
func (p *peerProtocol) isInitialMember() bool {
	listed := slices.ContainsFunc(p.initialMembers, func(f Peer) bool { return f.Name == p.node.Name() })
	return listed && !p.invited
}

// bootstrap creates the cluster once all initial members (the nodes listed in --peers) have
// answered that they have no state. Only the first initial member, which is the one with the lowest
// ordinal, creates it. The result says what this node is waiting for.
//
// While an initial member is unreachable, bootstrap waits. If an initial member has state, a
// cluster already exists, and this node asks to join it. So the first initial member never creates
// a second cluster after losing its disk. All initial members must have the same list of initial
// members, because otherwise two nodes could each consider themselves the first. Other nodes that
// match the initial members' [Pattern] are asked too, because a cluster that has grown may no
// longer contain any of its initial members.
func (d *discovery) bootstrap(ctx context.Context) (waiting string, err error) {
	survey := d.runSurvey(ctx)
	decision := survey.decide()
	switch first := d.initialMembers[0].Name; {
	case len(decision.withState) > 0:
		reason, err := d.requestJoin(ctx, node.Configuration{})
		return decision.withState[0].Name + " already has data: " + reason, err
	case decision.waiting != "":
		return notBootstrapped + decision.waiting, nil
	case survey.objection() != "":
		return notBootstrapped + survey.objection(), d.stopIfObjecting(ctx)
	case first != d.node.Name():
		return notBootstrapped + "waiting for " + first + " to bootstrap it", nil
	}
	if problem := d.confirmReplicas(ctx, survey); problem != "" {
		return notBootstrapped + problem, nil
	}
	d.log.Info("bootstrapping cluster", "members", len(decision.servers))
	return "", d.node.Bootstrap(decision.servers)
}

const notBootstrapped = "cluster not bootstrapped yet: "

// describeFailure describes the error without details that change between attempts, such as times.
func describeFailure(err error) string {
	if wrong, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return "has an invalid certificate: " + pki.VerifyErrorText(wrong)
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		if dns.IsNotFound {
			return fmt.Sprintf("does not answer: the host name %s does not resolve (yet)", dns.Name)
		}
		return fmt.Sprintf("does not answer: DNS lookup of %s failed (%s)", dns.Name, dns.Err)
	}
	if response, ok := errors.AsType[errorResponse](err); ok {
		return "rejected the request: " + response.Error()
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return fmt.Sprintf("rejected this node's certificate (%v): see its log", op.Err)
	}
	return "does not answer"
}
