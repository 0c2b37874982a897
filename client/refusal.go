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

// This file decides whether one server's refusal counts as the cluster's. The server may have other
// tokens or an older version, belong to another cluster, or be no Keysteward node.

const (
	// stateHeader is set if a node has answered from the cluster's state.
	stateHeader = "X-Keysteward-Applied-Index"
	// sharedRefusalLifetime is how long a refusal that all servers have shared is taken from the
	// first one.
	sharedRefusalLifetime = 5 * time.Second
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

// recordServerCluster records which cluster a server has named. It returns an error if that is new,
// and differs from another server's.
func (c *Client) recordServerCluster(server *url.URL, cluster string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clusterByOrigin[origin(server)] == cluster {
		return nil
	}
	c.clusterByOrigin[origin(server)] = cluster
	return differentClustersError(c.clusterByOrigin)
}

// isForeign needs the mutex.
func (c *Client) isForeign(cluster string) bool {
	return cluster != "" && c.ownClusterID != "" && cluster != c.ownClusterID
}

// refusalRank orders refusals by how likely they are the cluster's.
type refusalRank int

const (
	ofForeignCluster refusalRank = iota
	ofAnyToken
	ofAnyCluster
	ofOwnCluster
)

func (c *Client) rankRefusal(f refusal) refusalRank {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch cluster := f.reply.cluster(); {
	case c.isForeign(cluster), f.problem.Type == typeBlank:
		return ofForeignCluster
	case cluster != "" && cluster == c.ownClusterID:
		return ofOwnCluster
	case f.problem.Status == http.StatusUnauthorized:
		return ofAnyToken
	}
	return ofAnyCluster
}

// mayBeServerSpecific reports whether the other servers should be asked before a refusal is
// returned. A change goes on only if this server has certainly not made it, and never after the
// cluster has considered it: a foreign cluster might accept it.
func (c *Client) mayBeServerSpecific(q call, f refusal) bool {
	status := f.problem.Status
	isRead := q.method == http.MethodGet
	unknown := status == http.StatusNotFound || status == http.StatusMethodNotAllowed
	unknownOrForbidden := unknown || status == http.StatusForbidden
	switch w := c.rankRefusal(f); {
	case isTemporary(status), q.retriesAfterGatewayError(f.problem):
		return false
	case w == ofForeignCluster:
		return isRead || status < http.StatusInternalServerError
	case c.isSharedRefusal(f.class()):
		return false
	case w == ofOwnCluster && f.reply.header.Get(stateHeader) != "":
		return false
	}
	return status == http.StatusUnauthorized || (isRead && unknownOrForbidden)
}

func (c *Client) isSharedRefusal(class refusalClass) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return class == c.sharedRefusal && c.config.Clock.Now().Sub(c.sharedRefusalAt) < sharedRefusalLifetime
}

// deferRefusal keeps a refusal for the end of the round if it may be the server's own, and reports
// whether it has done so.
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

// finalRefusal returns the refusal with which the call ends after a round without a final answer.
// It ends with none while servers that are more likely the cluster's may still answer.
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
	left := s.serversToAsk(c.candidates())
	w := c.rankRefusal(best)
	isFinal = c.allServersRefused(s) || w == ofOwnCluster
	if !isFinal && w != ofForeignCluster {
		isFinal = !c.anyInOtherCluster(left, best.reply.cluster())
	}
	if isFinal && same && len(s.refusals) > 1 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.sharedRefusal = best.class()
		c.sharedRefusalAt = c.config.Clock.Now()
	}
	return best, isFinal
}

// allServersRefused reports whether every configured server has refused the call permanently. A
// member that the client has only learned may be out of its reach, as behind an ingress, so the
// call waits for such a member only while that answers.
func (c *Client) allServersRefused(s *callState) bool {
	answers := func(server *url.URL) bool { return isAnswer(s.reasons[origin(server)]) }
	return len(s.serversToAsk(c.servers)) == 0 && !slices.ContainsFunc(s.serversToAsk(c.candidates()), answers)
}

func (c *Client) anyInOtherCluster(servers []*url.URL, cluster string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(servers, func(server *url.URL) bool {
		named := c.clusterByOrigin[origin(server)]
		return named != "" && named != cluster
	})
}

// recordServingCluster makes the cluster that has served a request the client's own, if it has
// none, or if its own has refused the request.
func (c *Client) recordServingCluster(s *callState, r reply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	ownRefused := slices.ContainsFunc(s.refusals, func(f refusal) bool { return f.reply.cluster() == c.ownClusterID })
	if c.ownClusterID == "" || ownRefused {
		c.ownClusterID = r.cluster()
	}
}

// checkFromKeysteward rejects a success that no Keysteward node has sent, such as the start page of
// a web server.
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

// CompareServers asks all configured servers for their cluster, and returns an error if they name
// different ones. Servers that do not answer within a second, and those up to version 0.6.0, are
// left out.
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

func differentClustersError(named map[string]string) error {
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
