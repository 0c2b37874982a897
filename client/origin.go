package client

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strings"
	"unicode"

	"github.com/keysteward/keysteward/node/outside"
)

// ErrServer is wrapped by errors about a malformed or forbidden server URL.
var ErrServer = errors.New("unusable server URL")

const (
	schemeHTTP  = "http"
	schemeHTTPS = "https"
)

// parseServer parses the base URL of a server, and rejects it if credentials must not be
// sent there.
func parseServer(text string) (*url.URL, error) {
	text = strings.TrimSpace(text)
	if bareAddress.MatchString(text) {
		return nil, missingScheme(text)
	}
	u, err := url.Parse(text)
	if err != nil {
		// Leave out the error of url.Parse, because it quotes the URL, which may contain a
		// password.
		return nil, fmt.Errorf("%w: not a URL: expected one such as https://node-1:8200", ErrServer)
	}
	if u.User != nil {
		return nil, fmt.Errorf("%w: %s: remove the user name, and use a token file", ErrServer, u.Host)
	}
	if err := checkTarget(u); err != nil {
		return nil, err
	}
	if u.RawQuery != "" || u.Fragment != "" {
		return nil, fmt.Errorf("%w: %s: remove the query and fragment", ErrServer, origin(u))
	}
	u.Path = strings.TrimSuffix(u.Path, "/")
	u.RawPath = strings.TrimSuffix(u.RawPath, "/")
	return u, nil
}

// bareAddress matches a host with an optional port. It matches nothing with a user name or
// password.
var bareAddress = regexp.MustCompile(`^([A-Za-z0-9.-]+|\[[0-9A-Fa-f:.]+\])(:[0-9]+)?/?$`)

func missingScheme(address string) error {
	advice := "write https://" + address
	parsed := url.URL{Host: strings.TrimSuffix(address, "/")}
	if outside.IsLoopback(parsed.Hostname()) {
		advice += ", or http://" + address + " for a server without TLS"
	}
	return fmt.Errorf("%w: %s has no scheme: %s", ErrServer, address, advice)
}

// checkTarget accepts all https URLs, and http URLs of loopback hosts.
func checkTarget(u *url.URL) error {
	unknownScheme := u.Scheme != schemeHTTP && u.Scheme != schemeHTTPS
	_, zone, _ := strings.Cut(u.Hostname(), "%")
	switch {
	case unknownScheme || u.Opaque != "":
		return fmt.Errorf("%w: %q: expected https://host:port, or http://127.0.0.1:port", ErrServer, u.Redacted())
	case u.Hostname() == "":
		return fmt.Errorf("%w: %q has no host", ErrServer, u.Redacted())
	case strings.ContainsFunc(zone, func(r rune) bool { return r > unicode.MaxASCII }):
		// url.Parse refuses the escaped form.
		return fmt.Errorf("%w: the IPv6 zone %q is not ASCII: use the number of the network interface", ErrServer, zone)
	case u.Scheme == schemeHTTP && !outside.IsLoopback(u.Hostname()):
		return fmt.Errorf("%w: %s: use https, because plain http would expose the token (only loopback accepts it)",
			ErrServer, origin(u))
	}
	return nil
}

// origin returns the normalized scheme, host and port (RFC 6454).
func origin(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = map[string]string{schemeHTTP: "80", schemeHTTPS: "443"}[u.Scheme]
	}
	normalized := url.URL{Scheme: u.Scheme, Host: net.JoinHostPort(strings.ToLower(u.Hostname()), port)}
	return normalized.String()
}
