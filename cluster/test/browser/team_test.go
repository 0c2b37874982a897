//go:build integration

package browser

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

const withTeam = "users: [ci, web], identities: {web: {group: team-web}}"

func TestTeamNeedsNoOperator(t *testing.T) {
	t.Parallel()
	c := startCompany(t, "4h")
	c.apply(t, "web", withTeam)
	c.setInTeam(t, "dev-nina", false)
	l := newLaptop(t, c)
	l.login("dev-nina")
	l.fails(l.start("keysteward kubeconfig get shop/web"), "sign in again")

	c.setInTeam(t, "dev-nina", true)
	again := l.start("keysteward login")
	l.openNextAddress()
	l.confirm()
	require.Contains(t, l.succeeds(again), "shop/web")
	l.succeeds(l.start("keysteward kubeconfig get --merge"))
	require.Contains(t, l.succeeds(l.start(getPods)), "No resources found in web namespace")
	require.Contains(t, l.succeeds(l.start("kubectl --kubeconfig .kube/config auth whoami")),
		"web.dev-nina-at-example.org.")

	members := c.joinAcrossAKilledLeader(t, 300)
	l.succeeds(l.start(getPods))

	_, tokens := l.secrets()
	c.operate(t, "people", "suspend", "dev-nina@example.org")
	out, _ := l.start(getPods + " --token " + tokens[0])()
	require.Regexp(t, "Forbidden|Unauthorized|provide credentials", out)
	l.fails(l.start("keysteward kubeconfig get shop/web"), "dev-nina@example.org is suspended")
	for i, member := range members {
		require.NoError(t, listPods(t.Context(), member), "member %d", i)
	}

	c.operate(t, "people", "resume", "dev-nina@example.org")
	l.fails(l.start("keysteward kubeconfig get shop/web"), "a suspension ended the session")
	again = l.start("keysteward login")
	l.openNextAddress()
	l.confirm()
	l.succeeds(again)
	l.succeeds(l.start(
		"keysteward credential --ref shop/web/eu --user web --sso-context 127.0.0.1 --cache-for 1ms --server " + c.url))
	l.succeeds(l.start(getPods))
}

func (c *company) setInTeam(t *testing.T, account string, in bool) {
	t.Helper()
	mark := filepath.Join(c.providerDir, account+".left")
	require.NoError(t, os.WriteFile(mark, nil, 0o600))
	if in {
		require.NoError(t, os.Remove(mark))
	}
}

// joinAcrossAKilledLeader lets members get their first tokens, 20 at a time. Each token must work
// without a second try.
func (c *company) joinAcrossAKilledLeader(t *testing.T, n int) []*kubernetes.Clientset {
	t.Helper()
	members := make([]*kubernetes.Clientset, n)
	half := make(chan struct{})
	var joined atomic.Int64
	all, ctx := errgroup.WithContext(t.Context())
	slots := make(chan struct{}, 20)
	began := time.Now()
	for i := range n {
		browser := c.plainBrowser(t)
		all.Go(func() (err error) {
			slots <- struct{}{}
			defer func() { <-slots }()
			members[i], err = c.join(ctx, browser, fmt.Sprint("dev", i))
			if joined.Add(1) == int64(n/2) {
				close(half)
			}
			return err
		})
	}
	<-half
	c.killLeader(t)
	require.NoError(t, all.Wait())
	t.Logf("%d members joined in %v", n, time.Since(began))
	return members
}

// plainBrowser keeps cookies and follows redirects, which is enough for the provider's forms.
func (c *company) plainBrowser(t *testing.T) *http.Client {
	t.Helper()
	authority, err := os.ReadFile(c.caFile)
	require.NoError(t, err)
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12},
	}
	require.True(t, transport.TLSClientConfig.RootCAs.AppendCertsFromPEM(authority))
	t.Cleanup(transport.CloseIdleConnections)
	jar, err := cookiejar.New(nil)
	require.NoError(t, err)
	return &http.Client{Transport: transport, Jar: jar, Timeout: Patience}
}

// join repeats a step that fails, as a person would: the leader dies, and all sign-ins come from
// one address.
func (c *company) join(ctx context.Context, browser *http.Client, name string) (*kubernetes.Clientset, error) {
	var last error
	var text []byte
	signedIn := false
	err := wait.PollUntilContextTimeout(ctx, 500*time.Millisecond, 2*Patience, true,
		func(ctx context.Context) (bool, error) {
			if !signedIn {
				last = c.signInPlainly(ctx, browser, name)
				signedIn = last == nil
			}
			if signedIn {
				text, _, last = fetch(ctx, browser,
					c.url+"/v2/projects/shop/logical-clouds/web/cluster-references/eu/kubeconfig", nil)
			}
			return last == nil, nil
		})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, errors.Join(err, last))
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(text)
	if err != nil {
		return nil, err
	}
	member, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	return member, listPods(ctx, member)
}

func (c *company) signInPlainly(ctx context.Context, browser *http.Client, name string) error {
	page, at, err := fetch(ctx, browser, c.url+"/v1/session/oidc", nil)
	for err == nil && !strings.HasPrefix(at, c.url) {
		form := url.Values{"prompt": {"consent"}}
		if strings.Contains(string(page), `name="login"`) {
			form = url.Values{"prompt": {"login"}, "login": {name}, "password": {name}}
		}
		page, at, err = fetch(ctx, browser, at, form)
	}
	if err == nil {
		_, _, err = fetch(ctx, browser, c.url+"/v1/session", nil)
	}
	return err
}

// fetch posts the form if there is one. It returns the answer and its address, or an error unless
// the status is 200.
func fetch(
	ctx context.Context, browser *http.Client, address string, form url.Values,
) (body []byte, at string, err error) {
	method := http.MethodGet
	if form != nil {
		method = http.MethodPost
	}
	r, err := http.NewRequestWithContext(ctx, method, address, strings.NewReader(form.Encode()))
	if err != nil {
		return nil, "", err
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	answer, err := browser.Do(r)
	if err != nil {
		return nil, "", err
	}
	defer answer.Body.Close()
	body, err = io.ReadAll(answer.Body)
	if answer.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", address, answer.Status, body)
	}
	return body, answer.Request.URL.String(), err
}

func listPods(ctx context.Context, member *kubernetes.Clientset) error {
	_, err := member.CoreV1().Pods("web").List(ctx, metav1.ListOptions{})
	return err
}
