package outside

import (
	"errors"
	"net"
	"net/netip"
	"net/url"
	"strings"
)

// ErrURL is the error for an invalid URL. It does not quote the URL, which can hold credentials.
var ErrURL = errors.New("expected a URL that begins with http:// or https:// and has a host; " +
	"in a password or key, write # as %23, / as %2F, ? as %3F, % as %25 and a space as %20")

// ParseURL parses the URL of a service. It can have a user and password, a path and a query.
func ParseURL(address string) (*url.URL, error) {
	u, err := url.Parse(strings.TrimSpace(address))
	if err != nil {
		return nil, ErrURL
	}
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	// In http://user:12#34@host, the user and the start of the password would be taken for the host
	// and its port.
	cutInPassword := strings.Contains(u.Fragment, "@")
	if !isHTTP || u.Host == "" || cutInPassword {
		return nil, ErrURL
	}
	return u, nil
}

func origin(u *url.URL) string { return u.Scheme + "://" + u.Host }

// IsLoopback reports whether a host, or host:port, is localhost or a loopback address. It does no
// DNS lookup.
func IsLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = address
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback()
	}
	return strings.EqualFold(host, "localhost")
}

// IsConfidential reports whether a request to the URL is safe from eavesdropping: the URL uses
// https, or http on loopback.
func IsConfidential(u *url.URL) bool {
	return u.Scheme == "https" || (u.Scheme == "http" && IsLoopback(u.Hostname()))
}
