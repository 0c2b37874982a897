package httpserver

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/node"
)

// problemOf converts an error to the problem that the caller gets. The details of an unexpected
// error are logged, but not sent.
func (s *Server) problemOf(err error, r *http.Request) *problem.Problem {
	var p *problem.Problem
	var refusal *fsm.Refusal
	var echoErr *echo.HTTPError
	switch {
	case errors.As(err, &p):
		return p
	case isForLeader(err):
		return s.redirectToLeader(r)
	case errors.Is(err, node.ErrUnknownOutcome):
		return problem.New(problem.OutcomeUnknown,
			"outcome unknown: the change may have been applied; repeating it is safe")
	case errors.Is(err, node.ErrTooLarge):
		return problem.New(problem.BodyTooLarge, "the change is too large for one log entry")
	case errors.Is(err, node.ErrSealed):
		return s.sealedProblem()
	case errors.Is(err, node.ErrWrongNetwork):
		return problem.New(problem.WrongNetwork, "%s", err)
	case errors.As(err, &refusal):
		return refusalProblem(refusal)
	case errors.As(err, &echoErr):
		return echoProblem(echoErr)
	}
	return problem.New(problem.Internal, "internal error: search the server logs for the request ID")
}

// isForLeader reports whether a request failed only because this node does not lead.
func isForLeader(err error) bool {
	if err == nil {
		return false
	}
	return errors.Is(err, node.ErrNotLeader) || errors.Is(err, fsm.Refused(fsm.StaleSession))
}

// statusClientGone is the status that metrics and logs show if the client has disconnected.
const statusClientGone = 499

// confirmRetry is the Retry-After value for requests that are refused because an operator has not
// yet confirmed a restore.
const confirmRetry = 30 * time.Second

func refusalProblem(r *fsm.Refusal) *problem.Problem {
	known := map[fsm.Code]problem.Kind{
		fsm.StaleFence: problem.StaleFence, fsm.StaleNonce: problem.StaleStop,
		fsm.NotFound: problem.NotFound, fsm.Invalid: problem.InvalidField,
		fsm.KeyInUse: problem.KeyInUse, fsm.SeedExists: problem.SeedExists,
		fsm.PoolShort: problem.PoolShort, fsm.TokenExists: problem.TokenExists,
		fsm.TooManyTokens: problem.TooManyTokens, fsm.CustodyFixed: problem.CustodyFixed,
		fsm.Exists: problem.Exists, fsm.InUse: problem.InUse,
		fsm.WrongState: problem.WrongState, fsm.Incomplete: problem.Incomplete,
		fsm.TooMany:            problem.TooMany,
		fsm.StaleGeneration:    problem.StaleGeneration,
		fsm.AccountStopped:     problem.WrongState,
		fsm.FeatureRefused:     problem.FeatureLevel,
		fsm.RestoreUnconfirmed: problem.RestoreUnconfirmed, fsm.RestoreIncomplete: problem.RestoreIncomplete,
		fsm.DamagedBackup: problem.DamagedBackup, fsm.OffersUnknown: problem.OffersUnknown,
		fsm.NoKeystores: problem.NoKeystores, fsm.ExitLimit: problem.ExitLimit,
		fsm.NoKeysLeft: problem.NoKeysLeft,
	}
	if k, ok := known[r.Code]; ok {
		p := problem.New(k, "%s", refusaltext.Of(r.Detail))
		if k == problem.RestoreUnconfirmed {
			p.Retry = confirmRetry
		}
		return p
	}
	return problem.New(problem.Internal, "change rejected: %s", r.Code)
}

func echoProblem(err *echo.HTTPError) *problem.Problem {
	switch err.Code {
	case http.StatusNotFound:
		return problem.New(problem.NotFound, "no such path")
	case http.StatusMethodNotAllowed:
		return problem.New(problem.MethodNotAllowed, "method not allowed: see the header Allow")
	}
	return problem.New(problem.Internal, "internal error: status %d", err.Code)
}

func (s *Server) sealedProblem() *problem.Problem {
	reason, _ := s.cfg.Sealed()
	p := problem.New(problem.Sealed, "this node has no usable key-encryption key: %s", reason)
	p.Retry = 5 * time.Second
	return p
}

// fail answers with an error.
func (c *Call) fail(err error) {
	s := c.server
	e := c.echo
	if e.Response().Committed {
		s.cfg.Logger.Warn("response aborted", "request_id", c.id, "route", c.route.Path, "error", err)
		return
	}
	p := c.reportAbsence(s.problemOf(err, e.Request()))
	c.logFailure(err, p)
	if errors.Is(e.Request().Context().Err(), context.Canceled) {
		e.Response().WriteHeader(statusClientGone)
		return
	}
	p.Write(e.Response(), c.id)
}

func (c *Call) logFailure(err error, p *problem.Problem) {
	s := c.server
	c.LogDenied(err)
	if p.Kind == problem.Internal && !errors.Is(c.Context().Err(), context.Canceled) {
		s.cfg.Logger.Error("request failed", "request_id", c.id, "route", c.route.Path, "error", err)
	}
}

// LogDenied logs err if it comes from a denied request. A handler calls it only if it answers such
// an error itself instead of returning it.
func (c *Call) LogDenied(err error) {
	attempt := access.Attempt{RequestID: c.id, Method: c.route.Method, Route: c.route.Path, Caller: c.Caller}
	c.server.gate.LogAttempt(err, attempt, c.server.cfg.Logger)
}
