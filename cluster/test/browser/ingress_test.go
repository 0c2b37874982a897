//go:build integration

package browser

import (
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// nginxConfiguration makes one process that writes only into its own folder. The second server
// gives the provider HTTPS.
const nginxConfiguration = `
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
    access_log off;
    client_body_temp_path temp; proxy_temp_path temp; fastcgi_temp_path temp; uwsgi_temp_path temp; scgi_temp_path temp;
    ssl_certificate tls.crt;
    ssl_certificate_key tls.key;
    upstream keysteward { %s }
    server {
        listen %s ssl;
        %s
    }
    server {
        listen %s ssl;
        location / {
            proxy_pass %s;
            proxy_set_header Host $http_host;
            proxy_set_header X-Forwarded-Proto https;
        }
    }
}`

// startNginx runs nginx with the settings that the manual prints.
func (in *installation) startNginx() {
	t := in.t
	dir := t.TempDir()
	for _, name := range []string{"tls.crt", "tls.key"} {
		writeFile(t, dir, name, readFile(t, in.operator.home, name))
	}
	writeFile(t, dir, "ca.crt", in.machine.secret("keysteward-api-tls")["ca.crt"])
	var members strings.Builder
	for _, pod := range podNames {
		fmt.Fprintf(&members, "server %s:8200 max_fails=0; ", in.machine.addresses[pod])
	}
	location := strings.Join(indentedLines(t, "docs/start/kubernetes.md", "Ingress and proxies"), "\n")
	provider := strings.Replace(in.provider, "localhost", "127.0.0.1", 1)
	file := writeFile(t, dir, "nginx.conf",
		fmt.Sprintf(nginxConfiguration, &members, in.nginx, location, in.issuer, provider))

	nginx := exec.CommandContext(t.Context(), "/usr/sbin/nginx", "-e", "stderr", "-p", dir, "-c", file)
	nginx.Stderr = t.Output()
	require.NoError(t, nginx.Start(), "scripts/test/more programs installs nginx")
	t.Cleanup(func() { _ = nginx.Wait() })
	awaitListener(t, in.nginx.String())
}

func awaitListener(t *testing.T, address string) {
	t.Helper()
	require.Eventually(t, func() bool {
		conn, err := net.DialTimeout("tcp", address, time.Second)
		return err == nil && conn.Close() == nil
	}, Patience, poll, "nothing listens at %s", address)
}
