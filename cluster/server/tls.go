package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/cluster/membership"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/link"
	"github.com/keysteward/keysteward/node/outside"
	"github.com/keysteward/keysteward/node/pki"
)

// tlsOptions are the flags about the certificates of the API port and the Raft port.
type tlsOptions struct {
	api, raft pki.Files
}

func (t *tlsOptions) bind(f *pflag.FlagSet) {
	f.StringVar(&t.api.Cert, "tls-cert", "",
		"certificate chain of the API (PEM); all TLS files are reloaded when they change")
	f.StringVar(&t.api.Key, "tls-key", "", "private key of --tls-cert (PEM); must not be accessible to all users")
	f.StringVar(&t.api.CA, "tls-client-ca", "",
		"CAs of client certificates (PEM); without it, callers can only use tokens")
	f.StringVar(&t.raft.Cert, "raft-tls-cert", "",
		"certificate chain for connections between members (PEM); "+
			"must be valid for server and client authentication, and for the host of --advertise-raft")
	f.StringVar(&t.raft.Key, "raft-tls-key", "",
		"private key of --raft-tls-cert (PEM); must not be accessible to all users")
	f.StringVar(&t.raft.CA, "raft-tls-ca", "", "CAs that issue certificates to members and to no other party (PEM)")
}

func (t *tlsOptions) check(listen *listenOptions) error {
	raft := 0
	for _, path := range []string{t.raft.Cert, t.raft.Key, t.raft.CA} {
		if path != "" {
			raft++
		}
	}
	switch {
	case (t.api.Cert == "") != (t.api.Key == ""):
		return errors.New("--tls-cert and --tls-key must be set together")
	case t.api.CA != "" && t.api.Cert == "":
		return errors.New("--tls-client-ca needs --tls-cert: client certificates need TLS")
	case raft != 0 && raft != 3:
		return errors.New("--raft-tls-cert, --raft-tls-key and --raft-tls-ca must be set together")
	case raft == 0 && !outside.IsLoopback(listen.raftAddr):
		return fmt.Errorf("--raft-addr %s: addresses other than loopback need --raft-tls-cert, "+
			"--raft-tls-key and --raft-tls-ca (see keysteward tls init)", listen.raftAddr)
	case t.api.Cert == "" && !outside.IsLoopback(listen.apiAddr):
		return fmt.Errorf(
			"--api-addr %s: addresses other than loopback need --tls-cert and --tls-key (see keysteward tls init)",
			listen.apiAddr)
	}
	return nil
}

// certificates has the certificate sources of the API port and the Raft port. A source is nil if
// its port has no TLS.
type certificates struct {
	api, raft *pki.Source
}

func (t *tlsOptions) open(raftHost string, log *slog.Logger) (c certificates, err error) {
	if t.api.Cert != "" {
		c.api, err = pki.Open(pki.Config{Port: "api", Files: t.api, Logger: log})
		if err != nil {
			return c, fmt.Errorf("--tls-cert, --tls-key, --tls-client-ca: %w", err)
		}
	}
	if t.raft.Cert == "" {
		return c, nil
	}
	c.raft, err = pki.Open(pki.Config{Port: "raft", Files: t.raft, Mutual: true, Host: raftHost, Logger: log})
	if err != nil {
		return c, fmt.Errorf("--raft-tls-cert, --raft-tls-key, --raft-tls-ca: %w", err)
	}
	if c.api == nil {
		return c, nil
	}
	if shared := c.api.Shared(c.raft); shared != nil {
		return c, fmt.Errorf("--tls-client-ca and --raft-tls-ca both contain %s: the members' CA must not issue "+
			"certificates to API clients",
			shared.Subject)
	}
	return c, nil
}

func (c certificates) linkSecurity(initialMembers []membership.Peer, log *slog.Logger) link.Security {
	s := link.Security{Certificates: c.raft, AllowHost: membership.PatternOf(initialMembers).MatchesHost, Logger: log}
	for _, f := range initialMembers {
		s.Founders = append(s.Founders, f.Raft)
	}
	return s
}

func (c certificates) sources() []*pki.Source {
	var list []*pki.Source
	for _, s := range []*pki.Source{c.api, c.raft} {
		if s != nil {
			list = append(list, s)
		}
	}
	return list
}

// checks returns a readiness check for each port with TLS, because clients reject a port whose
// certificates are not valid.
func (c certificates) checks() []node.Check {
	var list []node.Check
	for _, s := range c.sources() {
		detail, ok := s.State()
		list = append(list, node.Check{Name: "tls-" + s.Port(), OK: ok, Detail: detail})
	}
	return list
}

// whyUnfitToLead returns why this node should not lead, or an empty string. A node with expired
// certificates keeps its open connections to other members and could stay the leader, although no
// client can connect to it.
func (c certificates) whyUnfitToLead() string {
	for _, check := range c.checks() {
		if !check.OK {
			return check.Name + ": " + check.Detail
		}
	}
	return ""
}

func (c certificates) registerMetrics(r prometheus.Registerer) error {
	for _, s := range c.sources() {
		// The sources export metrics with the same names, which differ in a label.
		if err := r.Register(s); err != nil {
			return fmt.Errorf("metrics of certificates: %w", err)
		}
	}
	return nil
}

// checkCAs returns an error if the CAs in use are unsuitable, for example if the Raft port would
// accept an API caller's certificate. Such an error prevents the bootstrap of a new cluster. An
// existing cluster keeps running and only reports the error, because an upgrade would otherwise
// stop its validators.
func (c certificates) checkCAs() error {
	if c.api != nil && c.raft != nil {
		if callers, members := c.raft.Covers(c.api); callers != nil {
			return fmt.Errorf("an API client's certificate can authenticate as a member, because %s in "+
				"--raft-tls-ca is the same as, or an issuer of, %s in --tls-client-ca: put only the members' "+
				"own intermediate or CA into --raft-tls-ca",
				members.Subject, callers.Subject)
		}
	}
	for _, source := range c.sources() {
		if err := source.Unsuitable(); err != nil {
			return err
		}
	}
	return nil
}

// caNotes returns a line for /readyz while [certificates.checkCAs] fails.
func (c certificates) caNotes() []node.Check {
	if err := c.checkCAs(); err != nil {
		return []node.Check{{Name: facts.AuthoritiesCheck, Detail: err.Error()}}
	}
	return nil
}

// refuseUnsuitableCAs refuses to start a node whose certificate authorities cannot lead to a safe,
// working cluster.
func (c *components) refuseUnsuitableCAs(ctx context.Context) error {
	caErr := c.certificates.checkCAs()
	if caErr == nil {
		return nil
	}
	if raft := c.certificates.raft; raft != nil && !c.node.HasState() {
		// The members would reject this node, so it could not even ask them whether a cluster
		// exists.
		if err := raft.Unsuitable(); err != nil {
			return fmt.Errorf("--raft-tls-cert, --raft-tls-ca: %w", err)
		}
	}
	if err := c.cluster.CheckBootstrap(ctx); err != nil {
		return err
	}
	c.log.Error("unsuitable certificate authority", "reason", caErr)
	return nil
}
