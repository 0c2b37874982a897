package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/cluster/membership"
	"github.com/keysteward/keysteward/node/link"
)

// listenOptions are the flags for this node's API and Raft ports, and for the nodes that bootstrap
// the cluster.
type listenOptions struct {
	apiAddr, apiAdvertise   string
	raftAddr, raftAdvertise string
	peers                   []string
	invited                 bool
	forwardToLeader         bool
	maxConnections          int
}

func (o *listenOptions) bind(f *pflag.FlagSet) {
	f.StringVar(&o.apiAddr, "api-addr", "127.0.0.1:8200",
		"listen address of the API; needs --tls-cert unless it is a loopback address")
	f.StringVar(&o.apiAdvertise, "advertise-api", "", "URL at which clients reach this node (default: from --api-addr)")
	f.StringVar(&o.raftAddr, "raft-addr", "127.0.0.1:8300",
		"listen address for other members; needs --raft-tls-cert unless it is a loopback address")
	f.StringVar(&o.raftAdvertise, "advertise-raft", "",
		"HOST:PORT at which other members reach this node (default: --raft-addr)")
	f.StringSliceVar(&o.peers, "peers", nil,
		"initial members, as NAME=HOST:PORT,…; "+
			"nodes that continue the numbering (ks-3 after ks-2) join automatically (required)")
	f.BoolVar(&o.invited, "invited", false,
		"never bootstrap a cluster; wait until an operator adds this node with keysteward cluster join, "+
			"even if the node is in its own --peers")
	f.BoolVar(&o.forwardToLeader, "forward-to-leader", false,
		"make a follower forward API requests to the leader instead of redirecting them, "+
			"for use behind a load balancer")
	f.IntVar(&o.maxConnections, "max-connections", httpserver.DefaultMaxConnections,
		"maximum open connections, counted separately for the API and the signer; "+
			"at the limit, the longest idle connection is closed, or the new one is rejected if none is idle")
}

func (o *listenOptions) check() error {
	addresses := []struct{ flag, value string }{
		{"api-addr", o.apiAddr}, {"raft-addr", o.raftAddr}, {"advertise-raft", o.raftAdvertise},
	}
	for _, a := range addresses {
		if _, _, err := net.SplitHostPort(a.value); err != nil && (a.value != "" || a.flag != "advertise-raft") {
			return fmt.Errorf("--%s %q: expected HOST:PORT", a.flag, a.value)
		}
	}
	if o.apiAdvertise != "" {
		u, err := url.Parse(o.apiAdvertise)
		isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != ""
		if !isHTTP || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
			return fmt.Errorf("--advertise-api %q: expected http://HOST:PORT or https://HOST:PORT", o.apiAdvertise)
		}
	}
	return nil
}

func (o *listenOptions) open(ctx context.Context, c *components) (err error) {
	scheme := "http"
	if c.certificates.api != nil {
		c.tls = c.certificates.api.ServerConfig()
		scheme = "https"
	}
	c.listener, err = c.sockets.listen(ctx, o.apiAddr)
	if err != nil {
		return fmt.Errorf("--api-addr: %w", err)
	}
	c.apiURL = strings.TrimSuffix(o.apiAdvertise, "/")
	if c.apiURL == "" {
		c.apiURL = scheme + "://" + c.listener.Addr().String()
	}
	if c.certificates.raft != nil {
		c.link, err = link.ListenTLS(ctx, o.raftAddr, o.raftAdvertise,
			c.certificates.linkSecurity(c.initialMembers, c.log))
	} else {
		c.link, err = c.sockets.plainLink(ctx, o.raftAddr, o.raftAdvertise)
	}
	if err != nil {
		return fmt.Errorf("--raft-addr: %w", err)
	}
	return nil
}

var errNotAPeer = errors.New("--peers does not include this node")

// initialMembers parses --peers, which lists the nodes that bootstrap the cluster. It fails unless
// this node is in that list, matches the list's naming pattern, or was started with --invited.
func (o *listenOptions) initialMembers(name string) ([]membership.Peer, error) {
	if len(o.peers) == 0 {
		return nil, fmt.Errorf(
			"--peers is required: give NAME=HOST:PORT of every initial member, or --peers %s=%s for a single node",
			name, o.raftAddr)
	}
	peers, err := membership.ParsePeers(o.peers)
	if err != nil {
		return nil, fmt.Errorf("--peers: %w", err)
	}
	self := membership.Peer{Name: name, Raft: o.raftAdvertise}
	if self.Raft == "" {
		self.Raft = o.raftAddr
	}
	for _, p := range peers {
		if p.Name == name {
			return peers, nil
		}
	}
	if !o.invited && !membership.PatternOf(peers).Matches(self) {
		return nil, fmt.Errorf("%w: %s at %s does not match the naming pattern of the peers (name-N); add it to "+
			"--peers, or set --invited and let an operator add it", errNotAPeer, self.Name, self.Raft)
	}
	return peers, nil
}

// raftHost returns the host at which the other members reach this node, or "" if the flags name
// none.
func (o *listenOptions) raftHost() string {
	address := o.raftAdvertise
	if address == "" {
		address = o.raftAddr
	}
	host, _, err := net.SplitHostPort(address)
	if err != nil || host == "" || net.ParseIP(host).IsUnspecified() {
		return ""
	}
	return host
}

// reservedFiles is the number of file descriptors that the connections of clients must leave free.
// They are needed for up to 1,024 connections between members, for the log, and for the connections
// to the chain and to Kubernetes.
const reservedFiles = 1536

// connectionLimit returns the maximum number of connections on each of the client ports, which are
// the API port and the signer port. That is --max-connections, unless the process's limit on open
// files requires a lower number. If clients used all file descriptors, other members could not
// connect. Each port gets an equal part of the descriptors, so that a flood of API clients cannot
// displace the validators' connections.
func (o *listenOptions) connectionLimit(withSigner bool, log *slog.Logger) int {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return o.maxConnections
	}
	allowed := allowedConnections(limit.Cur, withSigner)
	wanted := o.maxConnections
	if wanted <= 0 {
		wanted = httpserver.DefaultMaxConnections
	}
	if wanted <= allowed {
		return wanted
	}
	log.Warn("open-file limit below --max-connections: raise ulimit -n",
		"maxConnections", o.maxConnections, "files", limit.Cur, "used", allowed)
	return allowed
}

// allowedConnections returns how many connections each client port may have if the process may
// open the given number of files. It leaves reservedFiles descriptors for other uses. With a low
// limit, the ports together still get half of the descriptors, and never fewer than 16.
func allowedConnections(files uint64, withSigner bool) int {
	const enough = 1 << 30
	files = min(files, enough)
	budget := int(max(16, files/2, files-min(files, reservedFiles)))
	if withSigner {
		return budget / 2
	}
	return budget
}
