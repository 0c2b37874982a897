package kubeconfig

import (
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// maxServer is the maximum length of an API server's URL in bytes.
const maxServer = 2048

// readCluster returns the public part of the current context's cluster.
func readCluster(c *clientcmdapi.Cluster) (Public, error) {
	switch {
	case c.InsecureSkipTLSVerify:
		return Public{}, refuse("cluster.insecure-skip-tls-verify",
			"not allowed, because it would trust any server: embed the cluster's CA as certificate-authority-data")
	case c.CertificateAuthority != "":
		return Public{}, refuse("cluster.certificate-authority",
			"files on this server are not read: embed the file as certificate-authority-data "+
				"(kubectl config view --minify --flatten --raw)")
	case c.ProxyURL != "":
		return Public{}, refuse("cluster.proxy-url",
			"proxies are not supported: use an address that this server reaches directly")
	}
	if err := CheckServer(c.Server); err != nil {
		return Public{}, err
	}
	if err := checkServerName(c.TLSServerName); err != nil {
		return Public{}, err
	}
	var ca []byte // ca stays empty if the server's certificate is from a public CA.
	if len(c.CertificateAuthorityData) > 0 {
		var err error
		ca, _, err = certificates("cluster.certificate-authority-data", c.CertificateAuthorityData, false)
		if err != nil {
			return Public{}, err
		}
	}
	return Public{Server: c.Server, TLSServerName: c.TLSServerName, CA: ca}, nil
}

// CheckServer checks the URL of an API server. The error is a [*Refused]. It never includes the
// URL, which may contain a password.
func CheckServer(server string) error {
	const field = "cluster.server"
	if server == "" {
		return refuse(field, "missing: set the URL of the API server, such as https://10.0.0.1:6443")
	}
	parsed, err := url.Parse(server)
	isUnprintable := func(r rune) bool { return r <= ' ' || r > '~' }
	switch {
	case err != nil || len(server) > maxServer || strings.ContainsFunc(server, isUnprintable):
		return refuse(field, "invalid URL: use one such as https://10.0.0.1:6443")
	case parsed.Scheme != "https":
		return refuse(field, "must be https: client certificates require it")
	case parsed.User != nil:
		return refuse(field, "must not contain a user or password: put a token or certificate into the user entry")
	case strings.ContainsAny(server, "?#"):
		return refuse(field, "must not have a query or fragment: remove what follows ? or #")
	case parsed.Hostname() == "":
		return refuse(field, "no host: use a URL such as https://10.0.0.1:6443")
	}
	if port := parsed.Port(); port != "" {
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return refuse(field, "port must be 1 to 65535")
		}
	}
	return nil
}

func checkServerName(name string) error {
	if name == "" || len(validation.IsDNS1123Subdomain(name)) == 0 {
		return nil
	}
	if _, err := netip.ParseAddr(name); err == nil {
		return nil
	}
	return refuse("cluster.tls-server-name", "must be a DNS name or an IP address")
}
