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

// This file decides whether one server's refusal counts as the answer of the whole cluster. A
// single server may accept different tokens, run an older version, belong to another cluster, or
// not be a Keysteward node at all. The client's own cluster is Client.ownClusterID, and any other
// cluster is called foreign.

const (
	// stateHeader is set if a node has answered from the cluster's state.
	stateHeader = "X-Keysteward-Applied-Index"
	// sharedRefusalLifetime is how long the client remembers a refusal on which the servers agreed.
	// During that time it accepts the same refusal from one server without asking the others.
	sharedRefusalLifetime = 5 * time.Second
)

// refusal is an error answer that may be specific to one server.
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

// recordServerCluster records the cluster ID that a server has reported. It returns an error if the
// server's ID has changed and the servers now disagree.
func (c *Client) recordServerCluster(server *url.URL, cluster string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clusterByOrigin[origin(server)] == cluster {
		return nil
	}
	c.clusterByOrigin[origin(server)] = cluster
	return differentClustersError(c.clusterByOrigin)
}

// isForeign reports whether a cluster ID is known to differ from the client's own. The caller must
// hold c.mu.
func (c *Client) isForeign(cluster string) bool {
	return cluster != "" && c.ownClusterID != "" && cluster != c.ownClusterID
}

// refusalRank orders refusals by how likely they are to be the answer of the client's own cluster,
// from least to most likely.
type refusalRank int

const (
	rankForeign refusalRank = iota
	rankUnauthenticated
	rankUnknownCluster
	rankOwnCluster
)

func (c *Client) rankRefusal(f refusal) refusalRank {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch cluster := f.reply.cluster(); {
	case c.isForeign(cluster), f.problem.Type == typeBlank:
		return rankForeign
	case cluster != "" && cluster == c.ownClusterID:
		return rankOwnCluster
	case f.problem.Status == http.StatusUnauthorized:
		return rankUnauthenticated
	}
	return rankUnknownCluster
}

// mayBeServerSpecific reports whether the other servers should be asked before a refusal is
// returned. A write is sent to another server only if this server has certainly not executed it. It
// is never sent on after the client's own cluster has evaluated it, because a foreign cluster might
// accept it.
func (c *Client) mayBeServerSpecific(q call, f refusal) bool {
	status := f.problem.Status
	isRead := q.isRead()
	unknown := status == http.StatusNotFound || status == http.StatusMethodNotAllowed
	unknownOrForbidden := unknown || status == http.StatusForbidden
	switch rank := c.rankRefusal(f); {
	case isTemporary(status), q.retriesAfterGatewayError(f.problem):
		return false
	case rank == rankForeign:
		return isRead || status < http.StatusInternalServerError
	case c.isSharedRefusal(f.class()):
		return false
	case rank == rankOwnCluster && f.reply.header.Get(stateHeader) != "":
		return false
	}
	return status == http.StatusUnauthorized || (isRead && unknownOrForbidden)
}

func (c *Client) isSharedRefusal(class refusalClass) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return class == c.sharedRefusal && c.config.Clock.Now().Sub(c.sharedRefusalAt) < sharedRefusalLifetime
}

// deferRefusal keeps a refusal for the end of the round if it may be specific to the server, and
// reports whether it has done so.
func (c *Client) deferRefusal(s *callState, server *url.URL, r reply, err error) bool {
	p, isProblem := errors.AsType[*Problem](err)
	answered := r.status >= http.StatusMultipleChoices && r.status != http.StatusTemporaryRedirect
	f := refusal{origin(server), r, p}
	if !isProblem || !answered || !c.mayBeServerSpecific(s.call, f) {
		return false
	}
	s.refusals = append(s.refusals, f)
	s.skipped[origin(server)] = true
	if r.from != nil { // A leader that has refused after a redirect need not be asked again.
		s.skipped[origin(r.from)] = true
	}
	return true
}

// finalRefusal returns the best-ranked refusal after a round without a final answer, and reports
// whether the call ends with it. The call continues if an answer may still come from a server that
// is more likely to belong to the right cluster.
func (c *Client) finalRefusal(s *callState) (best refusal, isFinal bool) {
	if len(s.refusals) == 0 {
		return best, false
	}
	best = s.refusals[0]
	same := true
	for _, f := range s.refusals {
		same = same && f.class() == best.class()
		if c.rankRefusal(f) > c.rankRefusal(best) {
			best = f
		}
	}
	remaining := s.serversToAsk(c.candidates())
	rank := c.rankRefusal(best)
	isFinal = c.allServersRefused(s) || rank == rankOwnCluster
	if !isFinal && rank != rankForeign {
		isFinal = !c.anyInOtherCluster(remaining, best.reply.cluster())
	}
	if isFinal && same && len(s.refusals) > 1 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.sharedRefusal = best.class()
		c.sharedRefusalAt = c.config.Clock.Now()
	}
	return best, isFinal
}

// allServersRefused reports whether every configured server has refused the call permanently.
// Members that the client has only discovered may be unreachable, for example behind an ingress. So
// the call waits for such a member only as long as the member answers.
func (c *Client) allServersRefused(s *callState) bool {
	answers := func(server *url.URL) bool { return isAnswer(s.reasons[origin(server)]) }
	return len(s.serversToAsk(c.servers)) == 0 && !slices.ContainsFunc(s.serversToAsk(c.candidates()), answers)
}

func (c *Client) anyInOtherCluster(servers []*url.URL, cluster string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(servers, func(server *url.URL) bool {
		reported := c.clusterByOrigin[origin(server)]
		return reported != "" && reported != cluster
	})
}

// recordServingCluster sets ownClusterID to the cluster that has served a request. It does so if
// ownClusterID is empty, or if the client's own cluster has refused this request.
func (c *Client) recordServingCluster(s *callState, r reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ownRefused := slices.ContainsFunc(s.refusals, func(f refusal) bool { return f.reply.cluster() == c.ownClusterID })
	if c.ownClusterID == "" || ownRefused {
		c.ownClusterID = r.cluster()
	}
}

// checkFromKeysteward rejects a successful answer that does not come from a Keysteward node, such
// as the start page of a web server.
func checkFromKeysteward(r reply, q call) error {
	expectsJSON := q.accept == "" && q.stream == nil
	if !expectsJSON || r.cluster() != "" || len(r.body) == 0 || json.Valid(r.body) {
		return nil
	}
	return fmt.Errorf("%w: %s did not answer with JSON: something other than Keysteward answers there",
		ErrAnswer, origin(r.from))
}

// ErrClustersDiffer is wrapped by the error of [Client.CompareServers].
var ErrClustersDiffer = errors.New("the servers belong to different clusters")

// CompareServers asks all configured servers for their cluster, and returns an error if they report
// different clusters. It ignores servers that do not answer within a second.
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
				_ = c.recordServerCluster(server, r.cluster())
			}
		})
	}
	asking.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	return differentClustersError(c.clusterByOrigin)
}

func differentClustersError(clusterByOrigin map[string]string) error {
	var list []string
	clusters := map[string]bool{}
	for _, server := range slices.Sorted(maps.Keys(clusterByOrigin)) {
		if cluster := clusterByOrigin[server]; cluster != "" {
			clusters[cluster] = true
			list = append(list, fmt.Sprintf("%s is in %.64q", server, cluster))
		}
	}
	if len(clusters) < 2 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrClustersDiffer, strings.Join(list, ", "))
}
