//go:build integration

package browser

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

const (
	withAlice = "users: [ci, alice], identities: {alice: {email: alice@example.org}}"
	// getPods names the kubeconfig, so that kubectl cannot fall back to its default address.
	getPods     = "kubectl --kubeconfig .kube/config get pods"
	getContexts = "kubectl --kubeconfig .kube/config config get-contexts --output name"
)

func TestSignedInPersonGetsHerKubeconfigs(t *testing.T) {
	t.Parallel()
	c := startCompany(t, "4h")
	c.apply(t, "web", withAlice)
	c.apply(t, "wiki", "users: [alice], identities: {alice: {subject: alice}}")
	c.apply(t, "payroll", "users: [bob], identities: {bob: bob@example.org}")
	l := newLaptop(t, c)

	l.open("/")
	l.sees("Continue with company account")
	require.NotContains(t, l.text(), "Access token")
	l.check("sign-in-company")
	l.click("Use an access token")
	l.sees("Access token", "make run")
	l.check("sign-in-company-token")

	// From here on, her programs trust the server only through the file that she has downloaded.
	l.env = append(l.env, "SSL_CERT_FILE=/dev/null")
	l.succeeds(l.start("cp " + c.caFile + " downloaded.pem"))
	login := l.start("keysteward login --sso --ca-file downloaded.pem --server " + c.url)
	l.openNextAddress()
	l.enterAccount("bob")
	l.sees("Kubernetes access of bob@example.org")
	l.click("Use another account")
	l.enterAccount("alice")
	l.sees("Kubernetes access of alice@example.org")
	l.check("sign-in-command-line")
	c.killLeader(t)
	l.confirm()
	require.Contains(t, l.succeeds(login), "your clouds: shop/web, shop/wiki")
	l.succeeds(l.start("rm downloaded.pem"))
	l.succeeds(l.start("keysteward kubeconfig get --merge"))
	require.Contains(t, l.succeeds(l.start(getPods)), "No resources found in web namespace")

	l.succeeds(l.start(getPods + " --context alice@eu/shop/wiki"))
	l.fails(l.start(getPods+" --namespace payroll"), "Forbidden")
	l.fails(l.start("keysteward kubeconfig get shop/payroll"),
		"alice@example.org is not a user of logical cloud shop/payroll")
	require.NotRegexp(t, "(?i)token|client-key|kss_",
		l.succeeds(l.start("sed /certificate-authority-data/d .kube/config")))
	l.open("/")
	l.sees("Your clouds", "shop/wiki", "keysteward login --sso --server "+c.url)
	require.NotContains(t, l.text(), "payroll")
	l.sees("Ready", "list on pods", "Download keysteward")
	shown := l.value(`[...document.querySelectorAll(".mine .copy")].map(e => e.textContent).join(" ")`)
	require.Equal(t, strings.Fields(shown), strings.Fields(l.succeeds(l.start(getContexts))),
		"the page shows what --merge writes")
	l.check("my-clouds")
	l.screen(375, "dark")
	l.check("my-clouds-phone-dark")

	plugin := "keysteward credential --ref shop/web/eu --user alice --sso-context 127.0.0.1 --cache-for 1ms --server " +
		c.url
	_, before := l.secrets()
	l.succeeds(l.start(plugin))
	_, after := l.secrets()
	require.ElementsMatch(t, before, after, "a token that is still right is not fetched again")
	c.operate(t, "clouds", "rotate-key", "shop/web", "--wait")
	l.succeeds(l.start(plugin))
	l.succeeds(l.start(getPods))

	signInAgain(l)

	_, tokens := l.secrets()
	c.apply(t, "web", "users: [ci]")
	c.apply(t, "wiki", "users: [alice]")
	for _, token := range tokens {
		for _, namespace := range []string{"web", "wiki"} {
			out, _ := l.start(getPods + " --namespace " + namespace + " --token " + token)()
			require.Regexp(t, "Forbidden|Unauthorized|provide credentials", out)
		}
	}
	l.fails(l.start("keysteward kubeconfig get --merge"), "ask the platform team to add your address alice@example.org")
	require.Empty(t, l.succeeds(l.start(getContexts)))
}

func signInAgain(l *laptop) {
	l.succeeds(l.start("keysteward logout"))
	sessions, tokens := l.secrets()
	require.Empty(l, append(sessions, tokens...))
	l.fails(l.start(getPods), "run keysteward login 127.0.0.1 --sso --server "+l.server)

	canceled := l.start("keysteward login")
	l.openNextAddress()
	l.click("Cancel")
	l.fails(canceled, "canceled in the browser")

	l.succeeds(l.start(onTerminal("kubectl __complete get pods --kubeconfig .kube/config x 2>/dev/null")))
	l.succeeds(l.start("rm -r .kube/cache"))
	canceled = l.start(onTerminal(getPods))
	l.openNextAddress()
	l.click("Cancel")
	l.fails(canceled, "canceled in the browser): run keysteward login")
	require.Len(l, l.addresses(), l.opened, "completion opens no browser, and a canceled kubectl only one")
	login := l.start("keysteward login --prefer-cloud shop/wiki")
	l.openNextAddress()
	l.confirm()
	l.succeeds(login)
	l.succeeds(l.start("keysteward logout"))

	var commands []func() (string, error)
	for range 5 {
		commands = append(commands, l.start(onTerminal(getPods)),
			l.start(onTerminal(getPods+" --context alice@eu/shop/wiki")))
	}
	l.openNextAddress()
	l.confirm()
	for _, command := range commands {
		require.Contains(l, l.succeeds(command), "No resources found")
	}
	require.Len(l, l.addresses(), l.opened, "ten commands open one browser")
	require.Contains(l, l.addresses()[l.opened-1], "&cloud=shop%2Fwiki", "the context keeps --prefer-cloud")
	sessions, tokens = l.secrets()
	require.Len(l, sessions, 1)
	require.Len(l, tokens, 2)
}

func TestSignInNeedsAValidAccount(t *testing.T) {
	t.Parallel()
	c := startCompany(t, "1m")
	c.apply(t, "web", withAlice)
	c.apply(t, "team", withTeam)
	nina := newLaptop(t, c)
	nina.login("dev-nina")
	nina.succeeds(nina.start("keysteward kubeconfig get --merge"))
	nina.succeeds(nina.start(getPods))
	c.setInTeam(t, "dev-nina", false)
	l := newLaptop(t, c)
	l.login("alice")
	l.succeeds(l.start("keysteward kubeconfig get --merge"))
	l.succeeds(l.start(getPods))
	c.disable(t, "alice")
	_, tokens := l.secrets()
	issued, expires := kubeconfig.TokenValidity(tokens[0])
	require.Equal(t, time.Hour, expires.Sub(issued), "whatever the cloud's expiration")

	mallory := newLaptop(t, c)
	require.Contains(t, mallory.login("mallory"), "no verified email address")
	mallory.fails(mallory.start("keysteward kubeconfig get shop/web --user alice"), "is not the user")
	mallory.open("/")
	mallory.sees("No cloud names you yet", "Ask the platform team")
	mallory.check("my-clouds-none")

	c.operate(t, "people", "suspend", "--subject", "mallory", "--reason", "She uses the address of another person")
	refused := mallory.start("keysteward login")
	mallory.openNextAddress()
	mallory.sees("Your account with the subject mallory is suspended")
	mallory.check("sign-in-refused")
	mallory.click("Return to the terminal")
	mallory.fails(refused, "Your account with the subject mallory is suspended in this cluster. Ask the platform team.")
	c.apply(t, "api",
		"users: [ci, web, bob, eve, mallory], identities: {web: {group: team-web}, mallory: {subject: mallory}}")
	mallory.signIn(c.AdminToken)
	mallory.open("/ui/clouds")
	mallory.sees("ci, web (group team-web), bob and 2 more", "Suspended people")
	mallory.check("clouds-people")
	mallory.click("shop/api")
	mallory.sees("all members of the group team-web", "This person is suspended")
	mallory.check("cloud-people")

	require.Eventually(t, func() bool {
		_, err := l.start(getPods)()
		return err != nil
	}, 2*Patience, 5*time.Second, "the session does not end")
	l.fails(l.start(getPods), "the session of alice@example.org ended")
	again := nina.start("keysteward login")
	nina.openNextAddress()
	nina.confirm()
	nina.succeeds(again)
	nina.fails(nina.start("keysteward kubeconfig get shop/team"),
		"dev-nina@example.org is not a user of logical cloud shop/team")
	l.open("/v1/session/oidc")
	l.open("/")
	l.sees("Continue with company account")
}
