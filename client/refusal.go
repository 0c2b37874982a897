package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// This file decides whether one server's refusal counts as the cluster's. The server may have other tokens or an older version,
// belong to another cluster, or be no Keysteward node.

const (
	// stateHeader is set if a node has answered from the cluster's state.
	stateHeader = "X-Keysteward-Applied-Index"
	// sharedFor is how long a refusal that all servers have shared is taken from the first one.
	sharedFor = 5 * time.Second
)

// refusal is an answer that may be one server's own.
type refusal struct {
	server  string
	reply   reply
	problem *Problem
}

// refusalClass is what refusals must have in common to count as the same.
type refusalClass struct {
	cluster, kind string
	status        int
}

func (f refusal) class() refusalClass {
	return refusalClass{cluster: f.reply.cluster(), kind: f.problem.Type, status: f.problem.Status}
}

func (r reply) cluster() string { return r.header.Get(wire.ClusterHeader) }

// noteName records which cluster a server has named. It returns an error if that is new, and differs from another server's.
func (c *Client) noteName(server *url.URL, cluster string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.named[origin(server)] == cluster {
		return nil
	}
	c.named[origin(server)] = cluster
	return differentClusters(c.named)
}

// isForeign needs the mutex.
func (c *Client) isForeign(cluster string) bool {
	return cluster != "" && c.ownID != "" && cluster != c.ownID
}

// weight orders refusals by how likely they are the cluster's.
type weight int

const (
	ofForeignCluster weight = iota
	ofAnyToken
	ofAnyCluster
	ofOwnCluster
)

func (c *Client) weigh(f refusal) weight {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch cluster := f.reply.cluster(); {
	case c.isForeign(cluster), f.problem.Type == typeBlank:
		return ofForeignCluster
	case cluster != "" && cluster == c.ownID:
		return ofOwnCluster
	case f.problem.Status == http.StatusUnauthorized:
		return ofAnyToken
	}
	return ofAnyCluster
}

// mayBeOwn reports whether the other servers should be asked before a refusal is returned. A change goes on only if this server has
// certainly not made it, and never after the cluster has considered it: a foreign cluster might accept it.
func (c *Client) mayBeOwn(q call, f refusal) bool {
	status := f.problem.Status
	isRead := q.method == http.MethodGet
	unknownOrForbidden := status == http.StatusNotFound || status == http.StatusMethodNotAllowed || status == http.StatusForbidden
	switch w := c.weigh(f); {
	case isTemporary(status), q.outlasts(f.problem):
		return false
	case w == ofForeignCluster:
		return isRead || status < http.StatusInternalServerError
	case c.wasShared(f.class()):
		return false
	case w == ofOwnCluster && f.reply.header.Get(stateHeader) != "":
		return false
	}
	return status == http.StatusUnauthorized || (isRead && unknownOrForbidden)
}

func (c *Client) wasShared(class refusalClass) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return class == c.shared && c.config.Clock.Now().Sub(c.sharedAt) < sharedFor
}

// holdBack keeps a refusal for the end of the round if it may be the server's own, and reports whether it has done so.
func (c *Client) holdBack(t *callState, server *url.URL, r reply, err error) bool {
	p, isProblem := errors.AsType[*Problem](err)
	answered := r.status >= http.StatusMultipleChoices && r.status != http.StatusTemporaryRedirect
	f := refusal{origin(server), r, p}
	if !isProblem || !answered || !c.mayBeOwn(t.q, f) {
		return false
	}
	t.refusals = append(t.refusals, f)
	t.skipped[origin(server)] = true
	if r.from != nil { // A leader that has refused after a redirect need not be asked again.
		t.skipped[origin(r.from)] = true
	}
	return true
}

// standingRefusal returns the refusal with which the call ends after a round without a final answer. It ends with none while servers
// that are more likely the cluster's may still answer.
func (c *Client) standingRefusal(t *callState) (best refusal, stands bool) {
	if len(t.refusals) == 0 {
		return best, false
	}
	best = t.refusals[0]
	same := true
	for _, f := range t.refusals {
		same = same && f.class() == best.class()
		if c.weigh(f) > c.weigh(best) {
			best = f
		}
	}
	left := t.order(c.candidates())
	w := c.weigh(best)
	stands = c.isHopeless(t) || w == ofOwnCluster || (w != ofForeignCluster && !c.nameOtherCluster(left, best.reply.cluster()))
	if stands && same && len(t.refusals) > 1 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.shared = best.class()
		c.sharedAt = c.config.Clock.Now()
	}
	return best, stands
}

// isHopeless reports whether every configured server has refused the call for good. A member that the client has only learned may be
// out of its reach, as behind an ingress, so the call waits for such a member only while that answers.
func (c *Client) isHopeless(t *callState) bool {
	answers := func(server *url.URL) bool { return isAnswer(t.reasons[origin(server)]) }
	return len(t.order(c.servers)) == 0 && !slices.ContainsFunc(t.order(c.candidates()), answers)
}

func (c *Client) nameOtherCluster(servers []*url.URL, cluster string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(servers, func(server *url.URL) bool {
		named := c.named[origin(server)]
		return named != "" && named != cluster
	})
}

// noteServed makes the cluster that has served a request the client's own, if it has none, or if its own has refused the request.
func (c *Client) noteServed(t *callState, r reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ownRefused := slices.ContainsFunc(t.refusals, func(f refusal) bool { return f.reply.cluster() == c.ownID })
	if c.ownID == "" || ownRefused {
		c.ownID = r.cluster()
	}
}

// checkOurs rejects a success that no Keysteward node has sent, such as the start page of a web server.
func checkOurs(r reply, q call) error {
	expectsJSON := q.accept == "" && q.stream == nil
	if !expectsJSON || r.cluster() != "" || len(r.body) == 0 || json.Valid(r.body) {
		return nil
	}
	return fmt.Errorf("%w: %s did not answer with JSON: something other than Keysteward answers there", ErrAnswer, origin(r.from))
}

// ErrClustersDiffer is wrapped by the error of [Client.CompareServers].
var ErrClustersDiffer = errors.New("the servers belong to different clusters")

// CompareServers asks all configured servers for their cluster, and returns an error if they name different ones. Servers that do
// not answer within a second, and those up to version 0.6.0, are left out.
func (c *Client) CompareServers(ctx context.Context) error {
	if len(c.servers) < 2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var asking sync.WaitGroup
	for _, server := range c.servers {
		q := call{method: http.MethodGet, path: "/livez"}
		asking.Go(func() {
			if r, err := c.send(ctx, requestURL(server, q), q); err == nil {
				_ = c.noteName(server, r.cluster())
			}
		})
	}
	asking.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return differentClusters(c.named)
}

func differentClusters(named map[string]string) error {
	var list []string
	clusters := map[string]bool{}
	for _, server := range slices.Sorted(maps.Keys(named)) {
		if cluster := named[server]; cluster != "" {
			clusters[cluster] = true
			list = append(list, fmt.Sprintf("%s is in %.64q", server, cluster))
		}
	}
	if len(clusters) < 2 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrClustersDiffer, strings.Join(list, ", "))
}
