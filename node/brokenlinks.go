package node

import (
	"slices"
	"strings"
	"time"
)

// Every member polls all others once a second, and its own answers say which of them it reaches.
// So each node learns, without further requests, which members run but cannot reach each other.

// BrokenLink says that one voter gets no answers from another, although both run.
type BrokenLink struct {
	// From and To are node IDs.
	From, To string
	// Since is when this node first saw that the link is broken.
	Since time.Time
}

// LinkGrace is how long a link must seem broken before it counts. After a member has started or
// joined, each of the others reaches it at its own next poll.
const LinkGrace = 3 * time.Second

// Reaches returns this node's [MemberReport.Reaches].
func (n *Node) Reaches() string {
	ids := []string{n.ID()}
	for _, server := range n.raft.StoredServers() {
		id := string(server.ID)
		if report, polled := n.anyReportOf(id); polled && !report.silent && id != n.ID() {
			ids = append(ids, id)
		}
	}
	return strings.Join(ids, ",")
}

// FindBrokenLinks returns the links between voters that seem broken, without their times. reaches
// has the [MemberReport.Reaches] of each member that answers this node, by ID. A voter runs if it
// answers this node or the leader.
func FindBrokenLinks(members []Member, leader string, reaches map[string]string) (links []BrokenLink) {
	isReached := func(from, to string) bool { return slices.Contains(strings.Split(reaches[from], ","), to) }
	for _, from := range members {
		if !from.Voter || reaches[from.ID] == "" {
			continue
		}
		for _, to := range members {
			_, answers := reaches[to.ID]
			runs := answers || isReached(leader, to.ID)
			if to.Voter && runs && !isReached(from.ID, to.ID) {
				links = append(links, BrokenLink{From: from.ID, To: to.ID})
			}
		}
	}
	return links
}

// UpdateBrokenLinks derives [Status.BrokenLinks] from the members' last reports. One goroutine must
// call it after each round of polls.
func (n *Node) UpdateBrokenLinks() {
	reaches := make(map[string]string)
	var members []Member
	for _, server := range n.raft.StoredServers() {
		m := n.member(server)
		members = append(members, m)
		if report, polled := n.anyReportOf(m.ID); polled && !report.silent {
			reaches[m.ID] = report.Reaches
		}
	}
	reaches[n.ID()] = n.Reaches()
	_, leader := n.raft.LeaderWithID()
	links := FindBrokenLinks(members, string(leader), reaches)
	previous := n.linksBrokenFor(0)
	for i, link := range links {
		links[i].Since = time.Now()
		for _, known := range previous {
			if known.From == link.From && known.To == link.To {
				links[i].Since = known.Since
			}
		}
	}
	n.brokenLinks.Store(&observedLinks{links: links, at: time.Now()})
}

// observedLinks has the links that seemed broken at one time.
type observedLinks struct {
	links []BrokenLink
	at    time.Time
}

// linksBrokenFor returns the links that have seemed broken in all polls for at least this long.
func (n *Node) linksBrokenFor(least time.Duration) (links []BrokenLink) {
	observed := n.brokenLinks.Load()
	if observed == nil {
		return nil
	}
	for _, link := range observed.links {
		if observed.at.Sub(link.Since) >= least {
			links = append(links, link)
		}
	}
	return links
}
