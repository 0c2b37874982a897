package signerproxy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// inquiry takes one request to the signer nodes, one after another, by carrying out the steps that
// [nextStep] chooses. The file inquiry.go explains the rules and their terms. Only the goroutine of
// [Proxy.askAll] uses the fields. Each attempt runs in its own goroutine, and sends one outcome.
type inquiry struct {
	proxy   *Proxy
	request *http.Request
	body    []byte
	summary requestSummary

	began time.Time
	first int64
	// unasked has the remaining nodes in their order.
	unasked []int64
	// pending has the nodes that owe an answer, each with the time from which it counts as silent.
	pending  map[int64]time.Time
	outcomes chan outcome

	replies       []reply
	memoryChecked bool
	// failures has the errors of the nodes that did not answer.
	failures error
}

// outcome is the result of one attempt.
type outcome struct {
	node   int64
	answer *answer
	err    error
}

// askAll makes one inquiry, which begins with the current node. After an error, it can be repeated.
func (p *Proxy) askAll(ctx context.Context, r *http.Request, body []byte, m requestSummary) (*answer, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	order := p.clusters.order(p.current.Load())
	q := inquiry{
		proxy:    p,
		request:  r,
		body:     body,
		summary:  m,
		began:    time.Now(),
		first:    order[0],
		unasked:  order,
		pending:  map[int64]time.Time{},
		outcomes: make(chan outcome, len(order)),
	}
	// Ask the first node even if no time is left, so that a failed inquiry has an error to report.
	q.askNext(ctx)
	return q.run(ctx)
}

func (q *inquiry) run(ctx context.Context) (*answer, error) {
	agreed := &q.proxy.agreedRefusals
	for {
		untilSilent := q.timeUntilSilent()
		known := q.progress(ctx, untilSilent)
		switch next := nextStep(known); next.action {
		case returnDecision:
			q.learnFrom(next.reply, next.objection)
			return next.reply.answer, nil
		case askAgain:
			q.replies = q.replies[:len(q.replies)-1]
			q.send(ctx, next.reply.node, q.proxy.tryTime)
		case returnIfRemembered:
			if agreed.recall(classOf(q.summary, next.reply.answer)) {
				return next.reply.answer, nil
			}
			q.memoryChecked = true
		case waitForReply:
			q.wait(ctx, untilSilent)
		case skipNext:
			q.replies = append(q.replies, reply{node: q.takeNext(), kind: skipped, cluster: known.nextCluster})
		case askNext:
			q.askNext(ctx)
		case returnAndRemember:
			agreed.remember(classOf(q.summary, next.reply.answer))
			return next.reply.answer, nil
		case returnFallback:
			return next.reply.answer, nil
		case fail:
			return nil, q.failuresWith(next.objection)
		}
	}
}

func (q *inquiry) progress(ctx context.Context, untilSilent time.Duration) inquiryProgress {
	known := inquiryProgress{
		replies:       q.replies,
		nodes:         len(q.proxy.nodes),
		unasked:       len(q.unasked),
		pending:       len(q.pending),
		expectsAnswer: untilSilent > 0,
		hasTime:       !hasEnded(ctx),
		memoryChecked: q.memoryChecked,
	}
	if len(q.unasked) > 0 {
		known.nextCluster = q.proxy.clusters.clusterOf(q.unasked[0])
	}
	return known
}

// hasEnded reports whether the request was canceled or has timed out. Checking ctx.Err is not
// enough, because a batch with the same deadline can fail before this context's timer fires. The
// next node would then still get the request, as part of a batch.
func hasEnded(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	return ctx.Err() != nil || (limited && time.Until(deadline) <= 0)
}

// timeUntilSilent returns how long it takes until all pending nodes count as silent.
func (q *inquiry) timeUntilSilent() (longest time.Duration) {
	for node, silentAt := range q.pending {
		wait := time.Until(silentAt)
		if wait <= 0 && q.summary.kind == attestationType {
			wait = q.proxy.window.extraTimeFor(node)
		}
		longest = max(longest, wait)
	}
	return longest
}

func (q *inquiry) takeNext() int64 {
	node := q.unasked[0]
	q.unasked = q.unasked[1:]
	return node
}

// askNext asks the next node. That node counts as silent once tryTime has passed since the inquiry
// began, but it always gets at least a fraction of tryTime. The fraction is small enough that a
// healthy node is asked within twice tryTime, even if the largest possible minority of nodes hangs.
func (q *inquiry) askNext(ctx context.Context) {
	p := q.proxy
	remaining := p.tryTime - time.Since(q.began)
	part := p.tryTime / time.Duration(max(2, len(p.nodes)/2))
	q.send(ctx, q.takeNext(), max(remaining, part))
}

func (q *inquiry) send(ctx context.Context, node int64, silentAfter time.Duration) {
	q.pending[node] = time.Now().Add(silentAfter)
	go func() {
		a, err := q.proxy.attempt(ctx, node, q.request, q.body, q.summary)
		q.outcomes <- outcome{node, a, err}
	}()
}

// wait returns after the next outcome, or when the pending nodes have become silent.
func (q *inquiry) wait(ctx context.Context, untilSilent time.Duration) {
	var silence <-chan time.Time
	if untilSilent > 0 {
		silence = time.After(untilSilent)
	}
	select {
	case <-silence:
	case o := <-q.outcomes:
		delete(q.pending, o.node)
		if o.err != nil {
			q.recordError(ctx, o.node, o.err)
		} else {
			q.recordAnswer(o.node, o.answer)
		}
	}
}

func (q *inquiry) recordError(ctx context.Context, node int64, err error) {
	p := q.proxy
	q.replies = append(q.replies, reply{node: node, kind: noAnswer})
	q.failures = errors.Join(q.failures, err)
	// Send new requests to the next node from now on, even though it has not answered yet.
	// Otherwise they would all try the failed node first, for as long as an election takes.
	if !hasEnded(ctx) {
		p.current.CompareAndSwap(node, (node+1)%int64(len(p.nodes)))
	}
}

func (q *inquiry) recordAnswer(node int64, a *answer) {
	p := q.proxy
	r := reply{
		node:    node,
		kind:    kindOf(q.request, a),
		cluster: a.cluster(),
		origin:  p.clusters.originOf(a.cluster()),
		answer:  a,
	}
	q.replies = append(q.replies, r)
	host := p.nodes[node].Host
	if r.kind == stillChecking {
		q.failures = fmt.Errorf("%s: %.200s", host, parseReason(a.body))
	}
	if r.kind == nodeFailure {
		p.cfg.Logger.Debug("signer failed", "signer", host, "status", a.status, "answer", string(a.body))
	}
}

// learnFrom makes later requests begin with the node that has decided this one.
func (q *inquiry) learnFrom(decision, overruled *reply) {
	p := q.proxy
	knowsPod := decision.kind == podResult || decision.kind == shareResult
	if knowsPod && decision.origin != ownCluster && decision.cluster != "" {
		p.clusters.setOwn(decision.cluster)
	}
	if overruled != nil {
		p.agreedRefusals.forget()
	}
	if decision.node != q.first {
		p.switchTo(decision.node, q.failuresWith(overruled))
	}
}

// failuresWith adds the objection, which can be nil, to the errors of the nodes.
func (q *inquiry) failuresWith(objection *reply) error {
	if objection == nil {
		return q.failures
	}
	a := objection.answer
	text := strings.TrimSpace(parseReason(a.body))
	err := fmt.Errorf("a signer answered with status %d, which the other signers did not confirm: %.200s",
		a.status, text)
	return errors.Join(q.failures, err)
}
