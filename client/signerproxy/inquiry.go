package signerproxy

import (
	"cmp"
	"slices"
)

// An inquiry takes one request to the signer nodes, one after another. This file decides what it
// does next, from the replies so far. It reads no clock and sends nothing; askall.go does that.
//
// Two things must hold:
//
//   - After a node's finalRefusal, no signature of its cluster is returned. Each node checks a vote
//     (an attestation) with its own beacon nodes, so asking further nodes would find the one node
//     that cannot see the danger. For that reason, the nodes are also not asked all at once.
//   - One faulty node must not cost a duty. It may have other tokens, belong to another cluster, be
//     another program, or hang.
//
// The own cluster is the one that last showed that it knows the pod. A node's cluster is unknown if
// the node reports no cluster ID, or if the proxy has no own cluster yet. A share is the set of
// keys that a shared pool assigns to the pod. Each reply is a decision, an objection or neither. A
// decision ends the inquiry. An objection is kept, and returned if nothing better comes.
//
//	kind of reply  for example            it is
//	-------------  ---------------------  --------------------------------------------------------
//	podResult      a signature            a decision; from another cluster, the pod has moved
//	                                      there
//	shareResult    a share with keys      a decision, but from another cluster an objection,
//	                                      because any pod may join a pool there
//	plainResult    the answer to upcheck  a decision, but from another cluster an objection
//	finalRefusal   "slashable"            a decision, but from another cluster an objection that
//	                                      closes that cluster
//	emptyList      a share without keys   an objection
//	localRefusal   "unknown-key"          an objection
//	tokenRefused   status 401             an objection
//	notKeysteward  a web page             an objection, as if it came from another cluster
//	nodeFailure    no leader              neither
//	stillChecking  status 202             neither
//	noAnswer       a broken connection    neither
//
// Two answers about votes are not what their status suggests. If a node refuses a vote because too
// few beacon nodes answer, and none of them rejects the vote, the node has seen no danger: that is
// a nodeFailure. If the node runs out of time while its beacon nodes lack the vote's block, the
// block may be invalid: that is a finalRefusal, whatever its status.
//
// To close a cluster means that its refusal binds its other nodes for the rest of the inquiry,
// because the pod may have moved there in a restore. Those nodes are skipped. Each skipped node,
// and each later decision or objection from that cluster, only adds one to the number of
// objections.
//
// The best objection is chosen first by its cluster: the own cluster beats an unknown cluster,
// which beats another cluster. Next, the kind that is higher in the table wins, but plainResult and
// finalRefusal count as equal. Finally, the earlier objection wins. The nodes agree, even if their
// objections differ, if
//
//   - all of them object, or
//   - the best objection is not from another cluster, and is an emptyList, which is the normal
//     answer for a pod that waits for keys, or
//   - the best objection is not from another cluster, and more than half of the nodes object.
//
// Then the first row that applies is the next step:
//
//	    if                                           then
//	--  -------------------------------------------  --------------------------------------------
//	 1  a reply is a decision                        return it
//	 2  the last reply is stillChecking *            ask that node again
//	 3  the first objection has just come, and is    return it if it is remembered (row 7);
//	    not from another cluster                     otherwise use the rows below
//	 4  a node owes an answer, and is not silent     wait
//	 5  the next node's cluster is closed *          skip that node
//	 6  a node has not been asked *                  ask it
//	 7  the nodes agree                              return the best objection, and remember it
//	 8  a silent node owes an answer                 wait, because it may be electing a leader
//	 9  the best objection is from the own cluster   return it
//	10  a node has answered with a nodeFailure       return the last such answer
//	11  a cluster is closed                          return the best objection, because a new
//	                                                 inquiry would not know that it is closed
//	12  otherwise                                    fail; the caller starts a new inquiry
//
//	* Only while the request has time left.
//
// A node is silent once it has owed its answer for about a second (askall.go). An objection is
// remembered for five seconds, by its status, its reason and the type of the message, unless the
// message is a block (refusals.go). If all inquiries fail, the proxy answers with an error of its
// own.
//
// The scripts in testdata/inquiry have examples of each row.

// replyKind says what a reply means for its request. Of two objections, the higher kind is better.
type replyKind int

const (
	// noAnswer is a broken connection or a timeout.
	noAnswer replyKind = iota
	// stillChecking means that the node waits for its beacon nodes, and expects the request again.
	stillChecking
	// nodeFailure means that the node has no leader, for example, or no beacon node that answers.
	nodeFailure
	// skipped stands for a node of a closed cluster, which was not asked.
	skipped
	// notKeysteward is the answer of another program, such as an ingress.
	notKeysteward
	// tokenRefused is a localRefusal with status 401.
	tokenRefused
	// localRefusal is from a node that has not checked the message, such as "unknown-key". Another
	// node may have other tokens, flags or keys.
	localRefusal
	// emptyList is a list of keys, or a share of a pool, without any key.
	emptyList
	// finalRefusal is any other refusal, such as "slashable", or one with an unknown reason.
	finalRefusal
	// plainResult is a success that does not show whether the cluster knows the pod.
	plainResult
	// shareResult is a share of a pool with keys.
	shareResult
	// podResult is a signature, or a list with the pod's keys.
	podResult
)

// clusterRelation says whether a node belongs to the pod's cluster. Of two objections, the higher
// origin is better.
type clusterRelation int

const (
	otherCluster clusterRelation = iota
	// unknownCluster applies to a node that reports no cluster ID, and to every node while the
	// proxy has no own cluster.
	unknownCluster
	// ownCluster is the cluster that last decided a request with a podResult or a shareResult.
	ownCluster
)

// reply is the result of asking one node.
type reply struct {
	node int64
	kind replyKind
	// cluster is the cluster ID that the node has reported, or empty. origin is that cluster's
	// relation to the pod at the time when the reply arrived.
	cluster string
	origin  clusterRelation
	// answer is nil for noAnswer and skipped.
	answer *answer
}

// inquiryProgress is all that is known about an inquiry.
type inquiryProgress struct {
	// replies is in the order of arrival. A stillChecking is removed when its node is asked again.
	replies []reply
	// nodes counts all nodes. Of those, unasked were not yet asked, and pending owe an answer.
	nodes, unasked, pending int
	// nextCluster is the cluster ID that the next unasked node last reported.
	nextCluster string
	// expectsAnswer is set while a pending node is not yet silent.
	expectsAnswer bool
	// hasTime is set until the request is canceled or times out.
	hasTime bool
	// memoryChecked is set once row 3 has not found the refusal.
	memoryChecked bool
}

type action int

const (
	returnDecision action = iota
	askAgain
	returnIfRemembered
	waitForReply
	skipNext
	askNext
	returnAndRemember
	returnFallback
	fail
)

// step is what an inquiry does next.
type step struct {
	action action
	// reply is the one to return, or the one whose node is asked again.
	reply *reply
	// objection is the best objection that a decision overrules, or that a failure leaves open.
	objection *reply
}

// nextStep applies the rows at the head of this file.
func nextStep(p inquiryProgress) step {
	t := tallyOf(p.replies)
	mayAskNext := p.hasTime && p.unasked > 0
	switch {
	case t.decision != nil:
		return step{action: returnDecision, reply: t.decision, objection: t.best}
	case t.checking != nil && p.hasTime:
		return step{action: askAgain, reply: t.checking}
	case t.objections == 1 && t.bestOrigin() != otherCluster && !p.memoryChecked:
		return step{action: returnIfRemembered, reply: t.best}
	case p.expectsAnswer:
		return step{action: waitForReply}
	case mayAskNext && slices.Contains(t.closed, p.nextCluster):
		return step{action: skipNext}
	case mayAskNext:
		return step{action: askNext}
	case t.agree(p.nodes):
		return step{action: returnAndRemember, reply: t.best}
	case p.pending > 0:
		return step{action: waitForReply}
	case t.bestOrigin() == ownCluster:
		return step{action: returnFallback, reply: t.best}
	case t.failure != nil:
		return step{action: returnFallback, reply: t.failure}
	case len(t.closed) > 0:
		return step{action: returnFallback, reply: t.best}
	}
	return step{action: fail, objection: t.best}
}

// tally sums up replies by the first table at the head of this file.
type tally struct {
	decision *reply
	// checking is the last reply, if that is stillChecking. failure is the last nodeFailure.
	checking, failure *reply
	objections        int
	best              *reply
	// closed has the IDs of the closed clusters.
	closed []string
}

func tallyOf(replies []reply) tally {
	var t tally
	for i := range replies {
		r := &replies[i]
		t.checking = nil
		switch {
		case r.kind == noAnswer:
		case r.kind == stillChecking:
			t.checking = r
		case r.kind == nodeFailure:
			t.failure = r
		case slices.Contains(t.closed, r.cluster):
			t.objections++
		case r.decides():
			t.decision = r
			return t
		default:
			t.addObjection(r)
		}
	}
	return t
}

func (t *tally) addObjection(r *reply) {
	t.objections++
	if t.best == nil || r.isBetterThan(t.best) {
		t.best = r
	}
	if r.kind == finalRefusal {
		t.closed = append(t.closed, r.cluster)
	}
}

// bestOrigin is otherCluster if there is no objection.
func (t *tally) bestOrigin() clusterRelation {
	if t.best == nil {
		return otherCluster
	}
	return t.best.originAsObjection()
}

func (t *tally) agree(nodes int) bool {
	switch {
	case t.objections == nodes:
		return true
	case t.bestOrigin() == otherCluster:
		return false
	}
	return t.best.kind == emptyList || t.objections > nodes/2
}

func (r *reply) decides() bool {
	return r.kind == podResult || (r.kind >= finalRefusal && r.origin != otherCluster)
}

func (r *reply) originAsObjection() clusterRelation {
	if r.kind == notKeysteward {
		return otherCluster
	}
	return r.origin
}

func (r *reply) kindAsObjection() replyKind {
	if r.kind == plainResult {
		return finalRefusal
	}
	return r.kind
}

func (r *reply) isBetterThan(other *reply) bool {
	byOrigin := cmp.Compare(r.originAsObjection(), other.originAsObjection())
	byKind := cmp.Compare(r.kindAsObjection(), other.kindAsObjection())
	return cmp.Or(byOrigin, byKind) > 0
}
