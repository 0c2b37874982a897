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

// clusters knows which cluster each node has named.
type clusters struct {
	mu sync.RWMutex
	// named has an entry for each node. It is empty if the node's last answer named no cluster.
	named []string
	// ownID is the last cluster that knew the pod and its keys.
	ownID string
}

// note records a node's answer, and reports whether its cluster is new.
func (c *clusters) note(node int, cluster string) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed = c.named[node] != cluster
	c.named[node] = cluster
	return changed
}

func (c *clusters) namedBy(node int64) string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.named[node]
}

func (c *clusters) setOwn(cluster string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ownID = cluster
}

func (c *clusters) originOf(cluster string) origin {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.compare(cluster)
}

func (c *clusters) compare(cluster string) origin {
	switch {
	case cluster == "" || c.ownID == "":
		return unknownCluster
	case cluster == c.ownID:
		return ownCluster
	}
	return otherCluster
}

// order returns all nodes, beginning with the given one. Those of other clusters come last. None is left out,
// because the pod may have moved.
func (c *clusters) order(first int64) []int64 {
	c.mu.RLock()
	defer c.mu.RUnlock()
	count := int64(len(c.named))
	nodes := make([]int64, 0, count)
	var others []int64
	for i := range count {
		if n := (first + i) % count; c.compare(c.named[n]) == otherCluster {
			others = append(others, n)
		} else {
			nodes = append(nodes, n)
		}
	}
	return append(nodes, others...)
}

func (c *clusters) snapshot() []string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Clone(c.named)
}

// count returns how many different clusters the nodes name.
func (c *clusters) count() int {
	names := slices.DeleteFunc(c.snapshot(), func(name string) bool { return name == "" })
	slices.Sort(names)
	return len(slices.Compact(names))
}

// noteCluster logs if the configured addresses lead to different clusters.
func (p *Proxy) noteCluster(node int, cluster string) {
	if !p.clusters.note(node, cluster) || p.clusters.count() < 2 {
		return
	}
	var list []string
	for i, name := range p.clusters.snapshot() {
		if name != "" {
			list = append(list, fmt.Sprintf("%s: %s", p.nodes[i].Host, name))
		}
	}
	p.cfg.Logger.Warn("signers belong to different clusters: correct --signer", "clusters", list)
}

// surveyEvery is the time between two questions to the nodes that [Proxy.keepWarm] does not greet.
const surveyEvery = time.Minute

// survey learns the clusters of those nodes until the context ends. It keeps no connection to them.
func (p *Proxy) survey(ctx context.Context) {
	for sleep.For(ctx, surveyEvery) == nil {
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
