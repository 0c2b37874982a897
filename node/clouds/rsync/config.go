package rsync

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

const (
	maxEndpoints = 9
	maxText      = 1024
	maxPEM       = 64 << 10
)

// Config says how to reach rsync, EMCO's resource synchronizer, and the etcd that rsync reads from.
// A Config contains secrets, so its JSON is stored encrypted.
type Config struct {
	Address       string   `json:"address"`
	TLS           *TLS     `json:"tls,omitempty"`
	EtcdEndpoints []string `json:"etcdEndpoints"`
	EtcdTLS       *TLS     `json:"etcdTls,omitempty"`
	EtcdUser      string   `json:"etcdUser,omitempty"`
	EtcdPassword  string   `json:"etcdPassword,omitempty"`
}

// TLS holds PEM texts, all of which are optional. Without a CA, the system's CAs are trusted.
type TLS struct {
	CA          string `json:"ca,omitempty"`
	Certificate string `json:"certificate,omitempty"`
	Key         string `json:"key,omitempty"`
}

// Check validates the configuration, and returns the JSON name of the first invalid field. The
// error never contains the field's value.
func (c *Config) Check() (field string, err error) {
	switch n := len(c.EtcdEndpoints); {
	case !isAddress(c.Address):
		return "address", errors.New("expected a host and port, such as rsync.emco:9031")
	case n == 0, n > maxEndpoints, slices.ContainsFunc(c.EtcdEndpoints, func(e string) bool { return !isAddress(e) }):
		return "etcdEndpoints", fmt.Errorf(
			"expected 1 to %d hosts with ports and without a scheme, such as emco-etcd.emco:2379",
			maxEndpoints)
	case (c.EtcdUser == "") != (c.EtcdPassword == ""), len(c.EtcdUser) > maxText, len(c.EtcdPassword) > maxText:
		return "etcdUser", fmt.Errorf("expected both a user and a password, of at most %d bytes each, or neither",
			maxText)
	}
	if _, err := c.TLS.config(); err != nil {
		return "tls", err
	}
	if _, err := c.EtcdTLS.config(); err != nil {
		return "etcdTls", err
	}
	return "", nil
}

func isAddress(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	n, err := strconv.ParseUint(port, 10, 16)
	name := strings.ToLower(strings.TrimSuffix(host, "."))
	return err == nil && n > 0 && (net.ParseIP(host) != nil || len(validation.IsDNS1123Subdomain(name)) == 0)
}

// config builds the TLS configuration. It returns nil if t is nil, which means a connection without
// TLS.
func (t *TLS) config() (*tls.Config, error) {
	if t == nil {
		return nil, nil
	}
	if max(len(t.CA), len(t.Certificate), len(t.Key)) > maxPEM {
		return nil, fmt.Errorf("CA, certificate and key can have at most %d bytes each", maxPEM)
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if t.CA != "" {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM([]byte(t.CA)) {
			return nil, errors.New("the CA contains no PEM certificate")
		}
	}
	if t.Certificate != "" || t.Key != "" {
		pair, err := tls.X509KeyPair([]byte(t.Certificate), []byte(t.Key))
		if err != nil {
			return nil, errors.New("expected a client certificate and its unencrypted key, both in PEM")
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
