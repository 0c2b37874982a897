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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// nginxConfiguration makes one process that writes only into its own folder. The second server gives the provider HTTPS.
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
        if ($host != %s) { return 404; }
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

// startIngress runs nginx with the host and the certificate of the chart's Ingress, and with the settings that the manual prints.
func (in *installation) startIngress() {
	t := in.t
	var host, secret string
	require.Eventually(t, func() bool {
		ingress, err := in.machine.api.NetworkingV1().Ingresses(release).Get(t.Context(), release, metav1.GetOptions{})
		if err == nil {
			host = ingress.Spec.Rules[0].Host
			secret = ingress.Spec.TLS[0].SecretName
		}
		return err == nil
	}, Patience, poll, "there is no Ingress")
	dir := t.TempDir()
	for name, text := range in.machine.secret(secret) {
		writeFile(t, dir, name, text)
	}
	writeFile(t, dir, "ca.crt", in.machine.secret("keysteward-api-tls")["ca.crt"])
	var members strings.Builder
	for _, pod := range podNames {
		fmt.Fprintf(&members, "server %s:8200 max_fails=0; ", in.machine.addresses[pod])
	}
	location := strings.Join(printed(t, "docs/start/kubernetes.md", "Ingress and proxies"), "\n")
	provider := strings.Replace(in.provider, "localhost", "127.0.0.1", 1)
	file := writeFile(t, dir, "nginx.conf", fmt.Sprintf(nginxConfiguration, &members, in.public, host, location, in.issuer, provider))

	nginx := exec.CommandContext(t.Context(), "/usr/sbin/nginx", "-e", "stderr", "-p", dir, "-c", file)
	nginx.Stderr = t.Output()
	require.NoError(t, nginx.Start(), "scripts/test/more programs installs nginx")
	t.Cleanup(func() { _ = nginx.Wait() })
	awaitListener(t, in.public.String())
}

func awaitListener(t *testing.T, address string) {
	t.Helper()
	require.Eventually(t, func() bool {
		conn, err := net.DialTimeout("tcp", address, time.Second)
		return err == nil && conn.Close() == nil
	}, Patience, poll, "nothing listens at %s", address)
}
