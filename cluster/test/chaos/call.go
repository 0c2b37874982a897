package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/cluster/test/chaos/history"
)

// callTime limits a request, because a paused node does not answer. Most requests have the limit
// shortTime instead, so that not all clients wait for a paused node.
const (
	callTime      = 3 * time.Second
	shortTime     = 700 * time.Millisecond
	longCallEvery = 4 // one request in four has the limit callTime
)

// caller sends requests and records them in the history. Unlike package client, it does not retry,
// so that each request is a separate operation. It is not safe for concurrent use.
type caller struct {
	apiClient

	id int
	// remote requests keys for the remote signer. Such keys stay in the cluster, so their release
	// needs no confirmation.
	remote bool
	apis   []string
	pids   func(i int) int
	rec    *history.Recorder
	seen   *observations
	calls  int
}

// observations is what all callers observed together.
type observations struct {
	leader   atomic.Int32 // node that answered the last change, from 0
	internal atomic.Int64 // responses with status 500
	changes  atomic.Int64 // changes that succeeded
}

// reply is the result of a request.
type reply struct {
	outcome history.Outcome
	reason  string
	status  int
	header  http.Header
	body    []byte
	node    int // the node that responded
	pid     int // the node's process; 0 if the process ended during the request
}

// send sends a request to a node and follows one redirect.
func (c *caller) send(ctx context.Context, node int, method, path string, query url.Values, body any) reply {
	var encoded []byte
	if body != nil {
		encoded, _ = json.Marshal(body) //nolint:errchkjson // types of the API
	}
	target := c.apis[node] + path
	if len(query) > 0 {
		target += "?" + query.Encode()
	}
	limit := shortTime
	c.calls++
	if c.calls%longCallEvery == 0 {
		limit = callTime
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	r := c.try(ctx, node, method, target, encoded)
	if r.status == http.StatusTemporaryRedirect {
		if to := r.header.Get("Location"); c.nodeAt(to) >= 0 {
			r = c.try(ctx, c.nodeAt(to), method, to, encoded)
		}
	}
	if r.outcome == history.Done && method != http.MethodGet {
		c.seen.leader.Store(int32(r.node)) //nolint:gosec // a handful
		c.seen.changes.Add(1)
	}
	return r
}

// nodeAt returns the node that a URL points to, or -1.
func (c *caller) nodeAt(to string) int {
	for i, api := range c.apis {
		if strings.HasPrefix(to, api+"/") {
			return i
		}
	}
	return -1
}

func (c *caller) try(ctx context.Context, node int, method, target string, body []byte) reply {
	r := reply{node: node, pid: c.pids(node), outcome: history.Unknown}
	request, err := c.request(ctx, method, target, body)
	if err != nil {
		r.reason = err.Error()
		r.outcome = history.Refused
		return r
	}
	response, err := c.http.Do(request)
	if err != nil {
		r.reason = err.Error()
		if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
			r.outcome = history.Refused // it was never sent
		}
		return r
	}
	defer response.Body.Close()
	r.status = response.StatusCode
	r.header = response.Header
	r.body, err = io.ReadAll(response.Body)
	if err != nil {
		r.reason = err.Error()
		return r
	}
	if c.pids(node) != r.pid {
		r.pid = 0
	}
	r.outcome, r.reason = c.classify(r)
	return r
}

// classify returns the outcome of a response and, unless it is a success, the reason.
func (c *caller) classify(r reply) (history.Outcome, string) {
	if r.status >= http.StatusOK && r.status < http.StatusMultipleChoices {
		return history.Done, ""
	}
	var p wire.Problem
	if json.Unmarshal(r.body, &p) != nil || p.Type == "" {
		return history.Unknown, "status " + strconv.Itoa(r.status)
	}
	switch p.Type {
	case "outcome-unknown":
		return history.Unknown, p.Type
	case "internal":
		c.seen.internal.Add(1)
		return history.Unknown, p.Type + ", request " + p.RequestID
	}
	return history.Refused, p.Type
}

// record records an operation with its result.
func (c *caller) record(o history.Op, r reply) history.Op {
	o.End = c.rec.Now()
	o.Client = c.id
	o.Outcome = r.outcome
	o.Why = r.reason
	o.Node = r.node
	o.PID = r.pid
	// The index is 0 for a change.
	o.Index, _ = strconv.ParseUint(r.header.Get("X-Keysteward-Applied-Index"), 10, 64)
	c.rec.Note(o)
	return o
}
