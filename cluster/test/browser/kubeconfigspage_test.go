//go:build integration

package browser

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/pki"
	"github.com/keysteward/keysteward/node/backup"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/shell"
	"github.com/keysteward/keysteward/node/test/porttest"
	"github.com/keysteward/keysteward/node/test/programs"
)

const (
	repository      = "../../.."
	kubeconfigsPage = "docs/start/kubeconfigs.md"
	companyValues   = "cluster/deploy/company/keysteward.yaml"
	// addressOnPage is the only part of the page's commands that the test replaces.
	addressOnPage = "https://keys.example.org"
	madeUpSecret  = "only-for-this-test"
	otherCloud    = `{apiVersion: keysteward.io/v1, kind: LogicalCloud, metadata: {project: shop, name: %s},
  spec: {namespace: %[1]s, clusters: [acme/eu], users: [ci], clusterRoles: [view]}}`
)

// TestManualForTeamKubeconfigsWorks runs the commands of docs/start/kubeconfigs.md as they are
// printed, with its values. Helm, the Kubernetes API, Traefik, the provider, the browser and the S3
// server are real. [fakeKubelet] stands in for what runs pods. The manual's settings for nginx
// serve the same members.
func TestManualForTeamKubeconfigsWorks(t *testing.T) {
	t.Parallel()
	in := newInstallation(t)
	require.Len(t, regexp.MustCompile(`(?m)^## \d`).FindAllString(readFile(t, repository, kubeconfigsPage), -1), 7)
	for step := 1; step <= 5; step++ {
		in.follow(step)
	}
	require.Regexp(t, "^[0-9a-f]{64}\n?$", readFile(t, in.operator.home, "kek.txt"))
	for _, what := range []string{"get nodes", "list pods --all-namespaces", "get pods --namespace keysteward"} {
		in.operator.fails(
			in.operator.start("kubectl auth can-i --as system:serviceaccount:keysteward:keysteward "+what), "no\n")
	}
	nina := in.firstKubectl("dev-nina")
	nina.fails(nina.start(getPods+" --namespace keysteward"), "Forbidden")
	nina.open("/")
	nina.sees("Your clouds", "shop/web")
	in.run("keysteward tokens create browser --role admin --out admin.token")
	admin := newLaptop(t, in.company)
	admin.signIn(strings.TrimSpace(readFile(t, in.operator.home, "admin.token")))
	admin.open("/ui/clouds")
	admin.sees("shop/web")

	leader := regexp.MustCompile(`keysteward-\d`).
		FindString(in.run("keysteward cluster status -o json | jq -r .leader"))
	in.machine.kill(leader)
	in.updateEndpoints()
	in.firstKubectl("dev-omar")
	nina.succeeds(nina.start(getPods))
	in.requireLive(admin, "after-kill")
	in.machine.restart(leader)
	in.updateEndpoints()

	in.startBucket()
	in.follow(7)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		out, _ := in.start("keysteward backup list")()
		require.Contains(c, out, ".ksbackup")
	}, Patience, time.Second)
	in.firstKubectl("dev-paula")
	in.requireLive(admin, "after-upgrade")
	in.requireStreamsPass(in.company.url)
	in.requireStreamsPass("https://" + in.nginx.String())
}

// requireLive checks that an open list of clouds shows a new one automatically.
func (in *installation) requireLive(l *laptop, name string) {
	writeFile(in.t, in.operator.home, "other.yaml", fmt.Sprintf(otherCloud, name))
	in.run("keysteward apply -f other.yaml")
	l.sees("shop/" + name)
}

// requireStreamsPass checks that a proxy holds back no events, and lets a large file reach a
// member.
func (in *installation) requireStreamsPass(address string) {
	curl := fmt.Sprintf(`curl -sS --cacert %q --oauth2-bearer "$(cat admin.token)" `, in.company.caFile)
	// The stream never ends, so curl fails, at the latest when it cannot write the next heartbeat.
	require.EventuallyWithT(in.t, func(c *assert.CollectT) {
		out, _ := in.start(curl + "--no-buffer --max-time 10 " + address + "/v1/events | sed '/^event: /q'")()
		require.Contains(c, out, "event: ")
	}, Patience, time.Second)
	// A member judges a backup only after its last byte.
	writeFile(in.t, in.operator.home, "large", strings.Repeat("x", 3<<20))
	upload := "--upload-file large -H 'Content-Type: " + backup.MediaType + "' "
	require.Contains(in.t, in.run(curl+upload+address+"/v1/snapshot?dryRun=true"), "not-a-backup")
}

// installation is what the page's reader has.
type installation struct {
	t        *testing.T
	company  *company
	operator *laptop
	machine  *fakeKubelet
	// public is the address of Traefik. nginx serves Keysteward too, and at issuer the provider,
	// whose own address is provider.
	public, nginx, issuer netip.AddrPort
	provider              string
}

func newInstallation(t *testing.T) *installation {
	t.Helper()
	in := &installation{t: t, public: porttest.Reserve(t), nginx: porttest.Reserve(t), issuer: porttest.Reserve(t)}
	home := t.TempDir()
	in.company = &company{
		url:         fmt.Sprint("https://localhost:", in.public.Port()),
		caFile:      writePublicCertificate(t, home),
		providerDir: t.TempDir(),
	}
	issuer := "https://" + in.issuer.String()
	in.provider = in.company.startProvider(t, issuer, madeUpSecret)
	kubernetes := kubetest.Start(t, kubetest.WithSigner())
	in.machine = newFakeKubelet(t, kubernetes, in.company.caFile)

	path := []string{
		filepath.Dir(programs.Path(t, "keysteward")), filepath.Dir(programs.Path(t, "helm")), os.Getenv("PATH"),
	}
	programs.Path(t, "kubectl") // It is beside helm.
	in.operator = &laptop{tab: &tab{T: t}, home: home, env: []string{
		"HOME=" + home, "PATH=" + strings.Join(path, ":"), "KUBECONFIG=" + filepath.Join(home, ".kube/config"),
	}}
	for _, folder := range []string{"cluster/deploy/chart", "cluster/deploy/company"} {
		require.NoError(t, os.CopyFS(filepath.Join(home, folder), os.DirFS(filepath.Join(repository, folder))))
	}
	writeFile(t, home, ".kube/config", readFile(t, kubernetes.AdminKubeconfig))
	writeFile(t, home, "oidc/client-secret", madeUpSecret+"\n")
	in.editValues(addressOnPage, in.company.url)
	in.editValues("https://id.example.org", issuer)
	in.installGatewayAPI()
	return in
}

// writePublicCertificate writes tls.crt and tls.key, and returns the file of their CA, which stands
// for a public one.
func writePublicCertificate(t *testing.T, dir string) (caFile string) {
	t.Helper()
	authority, _, err := pki.NewAuthority("Public", nil, time.Now(), time.Hour)
	require.NoError(t, err)
	request := pki.Request{
		Name:     "localhost",
		Hosts:    []string{"localhost", "127.0.0.1"},
		Server:   true,
		Lifetime: time.Hour,
	}
	pair, err := authority.Issue(request, time.Now())
	require.NoError(t, err)
	writeFile(t, dir, "tls.crt", string(pair.Certificate))
	writeFile(t, dir, "tls.key", string(pair.Key))
	return writeFile(t, dir, "public-ca.crt", string(authority.PEM()))
}

func (in *installation) editValues(old, edited string) { in.edit(companyValues, old, edited) }

func (in *installation) edit(file, old, edited string) {
	text := readFile(in.t, in.operator.home, file)
	require.Contains(in.t, text, old)
	writeFile(in.t, in.operator.home, file, strings.ReplaceAll(text, old, edited))
}

// indentedLines returns the indented lines under the heading that begins like this.
func indentedLines(t *testing.T, page, heading string) (lines []string) {
	t.Helper()
	_, rest, _ := strings.Cut(readFile(t, repository, page), "# "+heading)
	section, _, _ := strings.Cut(rest, "\n#")
	for _, match := range regexp.MustCompile(`(?m)^ {4}(.+)$`).FindAllStringSubmatch(section, -1) {
		lines = append(lines, match[1])
	}
	require.NotEmpty(t, lines, "%s prints nothing under %q", page, heading)
	return lines
}

func (in *installation) follow(step int) {
	for _, command := range indentedLines(in.t, kubeconfigsPage, fmt.Sprint(step, ". ")) {
		switch {
		case strings.HasPrefix(command, "helm install "):
			helm := in.start(command)
			in.machine.runJob()
			in.startNginx()
			in.startTraefik()
			in.machine.rollOut()
			in.operator.succeeds(helm)
			in.updateEndpoints()
		case strings.HasPrefix(command, "helm upgrade "):
			helm := in.start(command)
			in.machine.runJob()
			in.machine.rollOut()
			in.operator.succeeds(helm)
		case strings.HasSuffix(command, " status"): // It fails until the cluster has settled.
			require.Eventually(in.t, func() bool {
				_, err := in.start(command)()
				return err == nil
			}, Patience, time.Second, command)
		default:
			in.run(command)
		}
	}
}

func (in *installation) start(command string) func() (string, error) {
	return in.operator.start("bash -o pipefail -c " + shell.Quote(command))
}

func (in *installation) run(command string) string { return in.operator.succeeds(in.start(command)) }

// firstKubectl follows step 6 on a new laptop.
func (in *installation) firstKubectl(account string) *laptop {
	l := newLaptop(in.t, in.company)
	// Without a context, kubectl would fall back to its default address.
	l.env = append(l.env, "KUBECONFIG="+filepath.Join(l.home, ".kube/config"),
		"KUBERNETES_MASTER="+in.machine.admin.Host)
	var out string
	for _, command := range indentedLines(in.t, kubeconfigsPage, "6. ") {
		wait := sync.OnceValues(l.start(strings.ReplaceAll(command, addressOnPage, in.company.url)))
		in.t.Cleanup(func() { _, _ = wait() }) // This logs the output if the browser's part fails.
		if strings.HasPrefix(command, "keysteward login ") {
			l.openNextAddress()
			l.enterAccount(account)
			l.confirm()
		}
		out = l.succeeds(wait)
	}
	require.Contains(in.t, out, "No resources found in web namespace")
	return l
}

// startBucket prepares step 7.
func (in *installation) startBucket() {
	home := in.operator.home
	address := porttest.Reserve(in.t).String()
	in.run("mkdir -p bucket/data/backups bucket/meta")
	server := exec.CommandContext(in.t.Context(), programs.Path(in.t, "versitygw"),
		"--access", madeUpSecret, "--secret", madeUpSecret,
		"--port", address, "--cert", filepath.Join(home, "tls.crt"), "--key", filepath.Join(home, "tls.key"),
		"posix", "--sidecar", filepath.Join(home, "bucket/meta"), filepath.Join(home, "bucket/data"))
	require.NoError(in.t, server.Start())
	in.t.Cleanup(func() { _ = server.Wait() })
	awaitListener(in.t, address)
	writeFile(in.t, home, "s3/credentials",
		fmt.Sprintf("[default]\naws_access_key_id = %s\naws_secret_access_key = %[1]s\n", madeUpSecret))
	in.editValues("# backups:", "backups:")
	in.editValues("BUCKET/PREFIX", "backups/keysteward")
	in.editValues("REGION", fmt.Sprintf("us-east-1, endpoint: %q, pathStyle: true", "https://"+address))
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(text)
}

func writeFile(t *testing.T, dir, name, text string) (path string) {
	t.Helper()
	path = filepath.Join(dir, name)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
