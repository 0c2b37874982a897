package signerproxy

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

// nodeClusters tracks the cluster ID that each node reports in its answers.
type nodeClusters struct {
	mu sync.RWMutex
	// byNode has an entry for each node. An entry is empty if the node's last answer had no cluster
	// ID.
	byNode []string
	// ownID is the last cluster that knew the pod and its keys.
	ownID string
}

// record stores the cluster ID from a node's answer, and reports whether the ID has changed.
func (c *nodeClusters) record(node int, cluster string) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed = c.byNode[node] != cluster
	c.byNode[node] = cluster
	return changed
}

func (c *nodeClusters) clusterOf(node int64) string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.byNode[node]
}

func (c *nodeClusters) setOwn(cluster string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ownID = cluster
}

func (c *nodeClusters) originOf(cluster string) clusterRelation {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.compare(cluster)
}

func (c *nodeClusters) compare(cluster string) clusterRelation {
	switch {
	case cluster == "" || c.ownID == "":
		return unknownCluster
	case cluster == c.ownID:
		return ownCluster
	}
	return otherCluster
}

// order returns all nodes, beginning with the given one. Nodes of other clusters come last. They
// are not left out, because the pod may have moved to their cluster.
func (c *nodeClusters) order(first int64) []int64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	count := int64(len(c.byNode))
	nodes := make([]int64, 0, count)
	var others []int64
	for i := range count {
		if n := (first + i) % count; c.compare(c.byNode[n]) == otherCluster {
			others = append(others, n)
		} else {
			nodes = append(nodes, n)
		}
	}
	return append(nodes, others...)
}

func (c *nodeClusters) all() []string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Clone(c.byNode)
}

// count returns how many different clusters the nodes name.
func (c *nodeClusters) count() int {
	names := slices.DeleteFunc(c.all(), func(name string) bool { return name == "" })
	slices.Sort(names)
	return len(slices.Compact(names))
}

// recordCluster stores a node's cluster ID, and logs a warning if the configured addresses lead to
// different clusters.
func (p *Proxy) recordCluster(node int, cluster string) {
	if !p.clusters.record(node, cluster) || p.clusters.count() < 2 {
		return
	}
	var list []string
	for i, name := range p.clusters.all() {
		if name != "" {
			list = append(list, fmt.Sprintf("%s: %s", p.nodes[i].Host, name))
		}
	}
	p.cfg.Logger.Warn("signers belong to different clusters: correct --signer", "clusters", list)
}

// countAddresses returns how many different addresses of nodes the proxy has.
func (p *Proxy) countAddresses() int {
	hosts := make(map[string]bool)
	for _, node := range p.nodes {
		hosts[node.Host] = true
	}
	return len(hosts)
}

// discoverEvery is the time between two requests to the nodes that [Proxy.keepWarm] does not
// contact.
const discoverEvery = time.Minute

// discoverClusters periodically reads the cluster IDs of the nodes that [Proxy.keepWarm] does not
// contact, until the context ends. It keeps no connection to them.
func (p *Proxy) discoverClusters(ctx context.Context) {
	for sleep.For(ctx, discoverEvery) == nil {
		order := p.clusters.order(p.current.Load())
		for _, n := range order[min(warmNodes, len(order)):] {
			asking, cancel := context.WithTimeout(ctx, p.totalTime)
			if r, err := http.NewRequestWithContext(asking, http.MethodGet, "/upcheck", nil); err == nil {
				r.Close = true
				_, _ = p.askNode(asking, p.nodes[n], r, nil) // Only the answer's header matters.
			}
			cancel()
		}
	}
}
