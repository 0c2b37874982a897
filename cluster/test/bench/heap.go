package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
)

var heapAlloc = regexp.MustCompile(`(?m)^# HeapAlloc = ([0-9]+)$`)

// liveHeap returns the largest live heap of a node in bytes.
func (c *localCluster) liveHeap(ctx context.Context) (float64, error) {
	f, err := c.ReadFile()
	if err != nil {
		return 0, err
	}
	var heaps []float64
	for _, n := range f.Nodes {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, n.API+"/debug/pprof/heap?gc=1&debug=1", nil)
		if err != nil {
			return 0, fmt.Errorf("heap: %w", err)
		}
		req.Header.Set("Authorization", "Bearer "+c.token)
		resp, err := c.http.Do(req)
		if err != nil {
			return 0, fmt.Errorf("heap: %w", err)
		}
		profile, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		found := heapAlloc.FindSubmatch(profile)
		if err != nil {
			return 0, fmt.Errorf("heap: %w", err)
		}
		if found == nil {
			return 0, fmt.Errorf("%w: no heap size in an answer with status %d", errAnswer, resp.StatusCode)
		}
		heap, err := strconv.ParseFloat(string(found[1]), 64)
		if err != nil {
			return 0, fmt.Errorf("heap: %w", err)
		}
		heaps = append(heaps, heap)
	}
	return slices.Max(heaps), nil
}
