package outside

import (
	"fmt"
	"net/http"
	"net/url"
)

// proxyOf returns the proxy that the environment selects for a URL, or nil.
func proxyOf(u *url.URL) *url.URL {
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: u}) // The transport reports an invalid setting.
	return proxy
}

func proxyNote(proxy *url.URL) string {
	if proxy == nil {
		return ""
	}
	return fmt.Sprintf(" (through the proxy %s of HTTP_PROXY or HTTPS_PROXY; NO_PROXY exempts a host)", proxy.Host)
}

// throughProxy adds the proxy's name to an error, unless proxy is nil.
func throughProxy(err error, proxy *url.URL) error {
	if proxy == nil {
		return err
	}
	return fmt.Errorf("%w%s", err, proxyNote(proxy))
}
