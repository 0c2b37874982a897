package faults

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
)

// Pods stands for all callers of the remote signers, in the place of a member's index in
// [Cluster.PodLinks].
const Pods = -1

// RelaySigners makes all traffic of the remote signers pass through PodLinks. Their URLs stay the
// same. Call it before Start.
func (s *Cluster) RelaySigners(ctx context.Context) (err error) {
	addresses := s.Nodes.Signers()
	for i, url := range addresses {
		addresses[i] = strings.TrimPrefix(url, "https://")
	}
	s.PodLinks, err = newLinks(ctx, addresses, true)
	return err
}

// signerFlags makes a node listen behind its proxy of PodLinks.
func (s Cluster) signerFlags(i int) []string {
	if s.PodLinks == nil {
		return nil
	}
	_, port, _ := net.SplitHostPort(s.PodLinks.addresses[i])
	return []string{"--signer-addr", net.JoinHostPort(memberHost(i), port)}
}

// BlockPods blocks traffic between a node's signer and all pods. It needs [Cluster.RelaySigners].
func (s Cluster) BlockPods(i int) Fault {
	return linkFault("block traffic between pods and "+NodeName(i), func() []func() {
		return []func(){s.PodLinks.Block(Pods, i), s.PodLinks.Block(i, Pods)}
	})
}

// Impostor makes a handler answer at the address of a node's signer, with that node's certificate.
// It needs [Cluster.RelaySigners].
func (s Cluster) Impostor(name string, i int, answer http.Handler) Fault {
	return New(name, func(context.Context) (func(context.Context) error, error) {
		args := s.Nodes.ServerArgs(i)
		file := func(flag string) string { return args[slices.Index(args, flag)+1] }
		pair, err := tls.LoadX509KeyPair(file("--tls-cert"), file("--tls-key"))
		if err != nil {
			return nil, fmt.Errorf("certificate of %s: %w", NodeName(i), err)
		}
		server := httptest.NewUnstartedServer(answer)
		server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS13}
		server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)
		server.StartTLS()
		undo := s.PodLinks.Divert(i, server.Listener.Addr().String())
		return func(context.Context) error {
			undo()
			server.Close()
			return nil
		}, nil
	})
}
