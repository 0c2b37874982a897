package faults

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/failpoint"
)

// Cluster is a cluster into which faults can be injected: nodes with TLS and failpoints, and the
// links between them. The caller must close it.
type Cluster struct {
	Nodes *local.Nodes
	// Points is the folder that controls the failpoints of all nodes (failpoint.Variable).
	Points failpoint.Folder
	Links  *Links
	// PodLinks is nil without [Cluster.RelaySigners].
	PodLinks *Links
}

// Open prepares a cluster in a new folder. Nothing runs yet.
func Open(ctx context.Context, dir, keysteward string, count int) (s Cluster, err error) {
	s.Points = failpoint.Folder(filepath.Join(dir, "failpoints"))
	if err := os.MkdirAll(string(s.Points), 0o700); err != nil {
		return s, fmt.Errorf("folder of failpoints: %w", err)
	}
	s.Nodes, err = local.OpenNodes(ctx,
		local.NodesOptions{Dir: filepath.Join(dir, "cluster"), Keysteward: keysteward, Count: count, TLS: true})
	if err != nil {
		return s, fmt.Errorf("prepare the nodes: %w", err)
	}
	addresses := make([]string, count)
	for i := range addresses {
		addresses[i] = s.Nodes.RaftAddress(i)
	}
	s.Links, err = NewLinks(ctx, addresses)
	if err != nil {
		return Cluster{}, errors.Join(err, s.Close())
	}
	return s, nil
}

// Start starts all nodes with additional flags and waits until they are ready.
func (s Cluster) Start(ctx context.Context, chain local.ClusterChain, flags ...string) error {
	all := func(i int) []string { // nodes advertise the address of their proxy
		own := []string{"--raft-addr", net.JoinHostPort(memberHost(i), strconv.Itoa(s.Nodes.RaftPort(i)))}
		return slices.Concat(own, s.signerFlags(i), flags)
	}
	if err := s.Nodes.Start(ctx, chain, all, []string{failpoint.Variable + "=" + string(s.Points)}); err != nil {
		return fmt.Errorf("start the nodes: %w", err)
	}
	return nil
}

// Close stops everything and keeps the folder.
func (s Cluster) Close() error {
	var err error
	if s.Nodes != nil {
		err = s.Nodes.Close()
	}
	if s.Links != nil {
		s.Links.Close()
	}
	if s.PodLinks != nil {
		s.PodLinks.Close()
	}
	return err
}
