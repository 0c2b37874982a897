package pki

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"
)

// ErrName is wrapped by errors about names that a certificate cannot contain.
var ErrName = errors.New("invalid name")

// Node is a member that gets certificates.
type Node struct {
	Name string
	// Hosts are the node's DNS names and IP addresses. Other members connect to the first one.
	Hosts []string
}

var (
	nodeName   = regexp.MustCompile(`^[A-Za-z0-9][-._A-Za-z0-9]{0,99}$`)
	clientName = regexp.MustCompile(`^[A-Za-z0-9][-._@A-Za-z0-9]{0,62}$`)
	hostName   = regexp.MustCompile(
		`^([A-Za-z0-9]([-A-Za-z0-9]{0,61}[A-Za-z0-9])?\.)*[A-Za-z0-9]([-A-Za-z0-9]{0,61}[A-Za-z0-9])?$`)
)

// Roles returns the roles of client certificates.
func Roles() []string { return []string{"admin", "operator", "auditor", "viewer"} }

// ParseNodes parses a list of nodes. An entry NAME=HOST begins a node, and each following entry
// without "=" is another host of that node.
func ParseNodes(list []string) ([]Node, error) {
	var nodes []Node
	for _, text := range list {
		host := text
		if name, first, ok := strings.Cut(text, "="); ok {
			if !nodeName.MatchString(name) {
				return nil, fmt.Errorf("%w: node %q: expected letters, digits, '-', '_' and '.'", ErrName, name)
			}
			if slices.ContainsFunc(nodes, func(n Node) bool { return n.Name == name }) {
				return nil, fmt.Errorf("%w: duplicate node %s", ErrName, name)
			}
			nodes = append(nodes, Node{Name: name})
			host = first
		}
		if len(nodes) == 0 {
			return nil, fmt.Errorf("%w: %q: expected NAME=HOST", ErrName, text)
		}
		if err := checkHost(host); err != nil {
			return nil, err
		}
		last := &nodes[len(nodes)-1]
		last.Hosts = append(last.Hosts, host)
	}
	return nodes, nil
}

func checkHost(host string) error {
	if ip := net.ParseIP(host); ip != nil && !ip.IsUnspecified() {
		return nil
	}
	if len(host) > 253 || !hostName.MatchString(host) || net.ParseIP(host) != nil {
		return fmt.Errorf("%w: host %q: expected a DNS name or an IP address, without port", ErrName, host)
	}
	return nil
}

// Caller is a person or program with a client certificate.
type Caller struct{ Name, Role string }

// ParseCaller parses NAME or NAME=ROLE; the default role is viewer.
func ParseCaller(text string) (Caller, error) {
	name, role, ok := strings.Cut(text, "=")
	if !ok {
		role = "viewer"
	}
	c := Caller{Name: name, Role: role}
	switch {
	case !clientName.MatchString(name):
		return c, fmt.Errorf("%w: client %q: expected at most 63 letters, digits, '-', '_', '.' and '@'", ErrName, name)
	case !slices.Contains(Roles(), role):
		return c, fmt.Errorf("%w: role %q: choose one of %s", ErrName, role, strings.Join(Roles(), ", "))
	}
	return c, nil
}

// Request returns a request for the client certificate. The caller's role is encoded in the
// certificate's Organization.
func (c Caller) Request(lifetime time.Duration) Request {
	return Request{Name: c.Name, Organization: "keysteward:" + c.Role, Client: true, Lifetime: lifetime}
}
