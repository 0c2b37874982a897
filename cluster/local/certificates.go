package local

import (
	"fmt"
	"time"

	"github.com/keysteward/keysteward/client/pki"
)

// certificates locates the certificate files of a cluster. The zero value stands for a cluster
// without TLS.
type certificates struct{ folder string }

// openCertificates creates missing CAs, and new certificates for all nodes.
func openCertificates(f *dataFolder, nodes int) (certificates, error) {
	c := certificates{folder: f.pathTo("tls")}
	authorities, err := pki.InitFolder(c.folder, nil, pki.AuthorityLifetime, time.Now())
	if err != nil {
		return c, fmt.Errorf("certificates: %w", err)
	}
	for i := range nodes {
		if err := c.issue(authorities, i, pki.Lifetime); err != nil {
			return c, err
		}
	}
	return c, nil
}

func (c certificates) issue(authorities *pki.Folder, i int, lifetime time.Duration) error {
	n := pki.Node{Name: nodeName(i), Hosts: []string{loopback}}
	if _, err := authorities.IssueNode(n, []string{"localhost"}, lifetime); err != nil {
		return fmt.Errorf("certificates of %s: %w", n.Name, err)
	}
	return nil
}

func (c certificates) scheme() string {
	if c.folder == "" {
		return "http"
	}
	return "https"
}

// ca returns the path of the API's CA, or an empty string without TLS.
func (c certificates) ca() string {
	if c.folder == "" {
		return ""
	}
	return c.folder + "/ca/api.crt"
}

func (c certificates) serverArgs(i int) []string {
	if c.folder == "" {
		return nil
	}
	in := func(name string) string { return c.folder + "/nodes/" + nodeName(i) + "/" + name }
	return []string{
		"--tls-cert", in("api.crt"), "--tls-key", in("api.key"), "--tls-client-ca", in("api-ca.crt"),
		"--raft-tls-cert", in("raft.crt"), "--raft-tls-key", in("raft.key"), "--raft-tls-ca", in("raft-ca.crt"),
	}
}

func (c certificates) clientArgs() []string {
	if c.folder == "" {
		return nil
	}
	return []string{"--ca-file", c.ca()}
}
