package httpserver

import (
	"net/http"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/sleep"
)

// roundSize is how many changes of a batch run at once. They share log entries, so it also limits
// what the decision about a block can have to wait for.
const roundSize = 16

// Batch is a list of changes, each of which is checked and recorded as if it had its own request.
type Batch struct {
	Size int
	// Object returns the resource of a change, as Access.Object does for a request.
	Object func(i int) (access.Object, error)
	// MayFail reports whether the state suggests that a change will be refused. Such a change runs
	// alone, so that its refusal stops all later ones.
	MayFail func(i int) bool
	// Change makes a change. It is called concurrently.
	Change func(c *Call, i int) error
}

// RunBatch makes the changes in order until one fails, or [wire.BatchTime] has passed. It returns a
// problem for each change that it has tried, which is the zero value after a success.
//
// If the first change fails in a way that says nothing about its object, that is the error of the
// request. So a client is redirected and waits as usual, and every answer brings it further.
func (c *Call) RunBatch(b Batch) ([]wire.Problem, error) {
	deadline := time.Now().Add(wire.BatchTime)
	var problems []wire.Problem
	for {
		failures, took := c.runRound(b, len(problems))
		hasFailed := false
		for _, err := range failures {
			if err == nil {
				problems = append(problems, wire.Problem{})
				continue
			}
			p := c.server.problemOf(err, c.Request())
			if len(problems) == 0 && concernsRequest(p) {
				return nil, err
			}
			c.logFailure(err, p)
			if p.Kind == problem.NotLeader {
				p = problem.New(problem.NoLeader, "this node is no longer the leader: send the change again")
			}
			problems = append(problems, p.Body(c.id))
			hasFailed = true
		}
		if hasFailed || len(problems) == b.Size || time.Now().After(deadline) || !c.mayContinue(took) {
			return problems, nil
		}
	}
}

func concernsRequest(p *problem.Problem) bool {
	isTemporary := p.Kind.Status == http.StatusServiceUnavailable || p.Kind.Status == http.StatusTooManyRequests
	return isTemporary || p.Kind == problem.NotLeader || p.Kind == problem.InvalidField
}

// mayContinue leaves the log to other callers for as long as the last round has used it. It then
// reports whether the caller is still connected and still has her access.
func (c *Call) mayContinue(took time.Duration) bool {
	const maxPause = 100 * time.Millisecond
	if sleep.For(c.Context(), min(took, maxPause)) != nil {
		return false
	}
	again := *c // A failure would clear the caller, whom the answer still needs.
	if again.AdmitAgain() != nil {
		return false
	}
	c.Caller = again.Caller
	return true
}

// runRound runs the next changes at once, and returns the error of each.
func (c *Call) runRound(b Batch, first int) (failures []error, took time.Duration) {
	calls, denial := c.admitRound(b, first)
	began := time.Now()
	failures = make([]error, len(calls))
	var running sync.WaitGroup
	for i, call := range calls {
		running.Go(func() {
			failures[i] = call.recoverPanic(func(call *Call) error { return b.Change(call, first+i) })
		})
	}
	running.Wait()
	if denial != nil {
		failures = append(failures, denial) //nolint:makezero // the errors of the calls come first
	}
	return failures, time.Since(began)
}

// admitRound returns a call for each change of the next round, and the error of a change that is
// denied after them. The first change of a batch runs alone, because what refuses it may refuse all.
func (c *Call) admitRound(b Batch, first int) (calls []*Call, denial error) {
	for i := first; i < min(first+roundSize, b.Size); i++ {
		runsAlone := i == 0 || b.MayFail(i)
		if runsAlone && i > first {
			break
		}
		if i > 0 { // The request has paid for the first change.
			if err := c.server.gate.PaceChange(c.Context(), c.Caller); err != nil {
				return calls, err
			}
		}
		call := *c
		if err := call.permit(Access{Object: func(*Call) (access.Object, error) { return b.Object(i) }}); err != nil {
			return calls, err
		}
		calls = append(calls, &call)
		if runsAlone {
			break
		}
	}
	return calls, nil
}
