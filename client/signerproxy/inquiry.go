package signerproxy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// inquiry tracks the attempts of one request. The next node is asked only when each earlier one has answered, or has been silent
// for too long. So no signature overtakes the refusal of a node that works. The silent nodes are still heard, because the proxy cannot
// tell one that hangs from one that waits for an election.
type inquiry struct {
	proxy   *Proxy
	request *http.Request
	body    []byte
	summary summary

	began time.Time
	first int64
	// unasked has the remaining nodes in their order.
	unasked []int64
	// pending has the nodes that owe an answer, each with the time from which it counts as silent.
	pending  map[int64]time.Time
	outcomes chan outcome

	refusals refusals
	// vetoes has the final refusal of each foreign cluster. It binds that cluster's other members, because the pod may have
	// moved there.
	vetoes map[string]*answer
	// failed is the last answer of a node that was unable, and failures has the errors of the nodes that did not answer.
	failed   *answer
	failures error
}

// outcome is the result of asking one node.
type outcome struct {
	node   int64
	answer *answer
	err    error
}

// askAll returns the first final answer (refusals.go). It begins with the current node.
func (p *Proxy) askAll(ctx context.Context, r *http.Request, body []byte, m summary) (*answer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	order := p.clusters.order(p.current.Load())
	q := inquiry{
		proxy: p, request: r, body: body, summary: m, began: time.Now(), first: order[0], unasked: order,
		pending: map[int64]time.Time{}, outcomes: make(chan outcome, len(order)), vetoes: map[string]*answer{},
	}
	q.askNext(ctx)
	for {
		var silence <-chan time.Time
		switch wait := q.patience(); {
		case wait > 0:
			silence = time.After(wait)
		case len(q.unasked) > 0 && !hasEnded(ctx): // Otherwise the next node would still get the request as part of a batch.
			q.askNext(ctx)
			continue
		case len(q.pending) == 0, q.refusals.areShared(len(order)):
			return q.result()
		}
		select {
		case <-silence:
		case o := <-q.outcomes:
			if q.isFinal(ctx, o) {
				return o.answer, nil
			}
		}
	}
}

// hasEnded reports whether the request was canceled or has timed out. Checking ctx.Err is not enough, because a batch with the same
// deadline can fail before this context's timer fires.
func hasEnded(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	return ctx.Err() != nil || (limited && time.Until(deadline) <= 0)
}

// patience returns how much longer the pending nodes have the request to themselves.
func (q *inquiry) patience() (longest time.Duration) {
	for node, silentAt := range q.pending {
		wait := time.Until(silentAt)
		if wait <= 0 && q.summary.kind == attestationType {
			wait = q.proxy.window.patienceWith(node)
		}
		longest = max(longest, wait)
	}
	return longest
}

// askNext gives the next node the rest of the first tryTime, or else its part of a second one. So a healthy node is asked in time
// even if the largest minority hangs.
func (q *inquiry) askNext(ctx context.Context) {
	p := q.proxy
	node := q.unasked[0]
	q.unasked = q.unasked[1:]
	if veto := q.vetoes[p.clusters.namedBy(node)]; veto != nil {
		q.refusals.add(veto, final, foreign)
		return
	}
	rest := p.tryTime - time.Since(q.began)
	part := p.tryTime / time.Duration(max(2, len(p.nodes)/2))
	q.send(ctx, node, max(rest, part))
}

func (q *inquiry) send(ctx context.Context, node int64, patience time.Duration) {
	q.pending[node] = time.Now().Add(patience)
	go func() {
		a, err := q.proxy.attempt(ctx, node, q.request, q.body, q.summary)
		q.outcomes <- outcome{node, a, err}
	}()
}

// isFinal records an outcome, and reports whether it is the answer to the request.
func (q *inquiry) isFinal(ctx context.Context, o outcome) bool {
	p := q.proxy
	delete(q.pending, o.node)
	if o.err != nil {
		q.failures = errors.Join(q.failures, o.err)
		// Send new requests to the next node from now on, even though it has not answered yet. Otherwise they would all try
		// the failed node first, for as long as an election takes.
		if !hasEnded(ctx) {
			p.current.CompareAndSwap(o.node, (o.node+1)%int64(len(p.nodes)))
		}
		return false
	}
	switch w := worthOf(q.request, o.answer); w {
	case askAgain:
		q.failures = fmt.Errorf("%s: %.200s", p.nodes[o.node].Host, reasonIn(o.answer.body))
		if !hasEnded(ctx) {
			q.send(ctx, o.node, p.tryTime)
		}
	case unable:
		q.failed = o.answer
		p.cfg.Logger.Debug("signer failed", "signer", p.nodes[o.node].Host, "status", o.answer.status, "answer", string(o.answer.body))
	default:
		return q.counts(o, w)
	}
	return false
}

// counts reports whether a result or a refusal is that of the pod's cluster, and otherwise keeps it for [inquiry.result].
func (q *inquiry) counts(o outcome, w worth) bool {
	p := q.proxy
	cluster := o.answer.cluster()
	if veto := q.vetoes[cluster]; veto != nil {
		q.refusals.add(veto, final, foreign)
		return false
	}
	s := p.clusters.standingOf(cluster)
	// A foreign cluster may have a pool of the same name, and let any pod join it.
	provesOwn := w == knowsPod && (s != foreign || q.request.URL.Path != sharePath)
	if provesOwn && s != inOwnCluster && cluster != "" {
		p.clusters.setOwn(cluster)
	}
	if provesOwn || (w == final && s != foreign) {
		q.accept(o.node)
		return true
	}
	if w == final && o.answer.status != http.StatusOK {
		q.vetoes[cluster] = o.answer
	}
	q.refusals.add(o.answer, w, s)
	isCredible := w != unintelligible && s != foreign
	return isCredible && q.refusals.count == 1 && p.shared.accepts(classOf(q.summary, o.answer))
}

func (q *inquiry) accept(node int64) {
	if q.refusals.best != nil {
		q.proxy.shared.forget()
		q.failures = errors.Join(q.failures, q.refusals.asError())
	}
	if node != q.first {
		q.proxy.switchTo(node, q.failures)
	}
}

// result returns what is left if no answer was final: a refusal that is probably the cluster's, or else the last failure of a node,
// or else an error, after which the request is repeated. A request with a veto is never repeated, because that would forget the veto.
func (q *inquiry) result() (*answer, error) {
	f := &q.refusals
	switch {
	case f.areShared(len(q.proxy.nodes)):
		q.proxy.shared.remember(classOf(q.summary, f.best))
		return f.best, nil
	case f.standing == inOwnCluster:
		return f.best, nil
	case q.failed != nil:
		return q.failed, nil
	case len(q.vetoes) > 0:
		return f.best, nil
	case f.best != nil:
		return nil, errors.Join(q.failures, f.asError())
	}
	return nil, q.failures
}
