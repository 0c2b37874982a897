package local

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// FindLeader returns the index of a node that reports itself as the leader, or -1.
func (c ClusterFile) FindLeader(ctx context.Context) int {
	token, _ := os.ReadFile(c.AdminTokenFile)
	tlsConfig, _ := c.TLSConfig()
	transport := &http.Transport{TLSClientConfig: tlsConfig, DisableKeepAlives: true}
	client := &http.Client{Transport: transport, Timeout: 5 * time.Second}
	return slices.IndexFunc(c.Nodes, func(n ClusterNode) bool {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, n.API+"/v1/cluster", nil)
		if err != nil {
			return false
		}
		request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
		answer, err := client.Do(request)
		if err != nil {
			return false
		}
		defer answer.Body.Close()
		var cluster wire.Cluster
		return json.NewDecoder(answer.Body).Decode(&cluster) == nil && cluster.Leader == n.ID
	})
}
