package kit

import (
	"net/url"
	"slices"

	"github.com/spf13/cobra"
	"golang.org/x/net/http/httpproxy"
)

// IgnoredProxy is an annotation that is set if a variable such as HTTPS_PROXY names a proxy for the
// servers, but the command ignores it. Its value is the variable's name.
const IgnoredProxy = "keysteward-ignored-proxy"

// proxiedCommands are the commands that use HTTPS_PROXY. People need them to get their kubeconfigs.
// All other commands connect directly, because a proxy would learn which servers hold validator
// keys.
var proxiedCommands = []string{"login", "whoami", "kubeconfig get", "credential"}

// Proxy returns the value of [client.Config].Proxy for a command.
func (n *Connection) Proxy(cmd *cobra.Command, a *App) func(*url.URL) (*url.URL, error) {
	variable, address := a.firstVariable("HTTPS_PROXY", "https_proxy")
	if address == "" || n.Saved.Kubernetes.IsSet() {
		return nil
	}
	_, exempt := a.firstVariable("NO_PROXY", "no_proxy")
	proxyOf := (&httpproxy.Config{HTTPSProxy: address, NoProxy: exempt}).ProxyFunc()
	if slices.Contains(proxiedCommands, CommandPath(cmd)) {
		return proxyOf
	}
	hasProxy := func(server string) bool {
		u, err := url.Parse(server)
		if err != nil {
			return false
		}
		via, _ := proxyOf(u)
		return via != nil
	}
	if slices.ContainsFunc(n.Servers, hasProxy) {
		Annotate(cmd, IgnoredProxy, variable)
	}
	return nil
}

func (a *App) firstVariable(names ...string) (name, value string) {
	for _, name := range names {
		if value, _ := a.LookupEnv(name); value != "" {
			return name, value
		}
	}
	return "", ""
}

// ProxyStep returns advice for a command that has reached no server, if the command has ignored a
// proxy. Otherwise it returns "".
func ProxyStep(cmd *cobra.Command) string {
	variable := cmd.Annotations[IgnoredProxy]
	if variable == "" {
		return ""
	}
	return "check that the servers are running, and reachable without a proxy: this command ignores " + variable +
		"; only login, whoami, kubeconfig and kubectl's plugin use a proxy"
}
