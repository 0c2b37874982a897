//go:build integration

package browser

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/security"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/programs"
)

// laptop is the computer of a person who has only the programs keysteward and kubectl, and a
// browser.
type laptop struct {
	*tab

	home string
	env  []string
	// opened counts the addresses that the tab has taken from programs.
	opened int
}

func newLaptop(t *testing.T, c *company) *laptop {
	t.Helper()
	l := &laptop{tab: newTab(t, c.url), home: t.TempDir()}
	l.offline.Store(true) // The provider's pages ask for a font from the internet.
	l.must(chromedp.Call(l.ctx, security.SetIgnoreCertificateErrors,
		security.SetIgnoreCertificateErrorsParams{Ignore: true}))
	opener := filepath.Join(l.home, "open")
	require.NoError(t, os.WriteFile(opener, []byte(`echo "$1" >>"$HOME/addresses"`), 0o600))
	path := []string{
		filepath.Dir(programs.Path(t, "keysteward")), filepath.Dir(programs.Path(t, "kubectl")), os.Getenv("PATH"),
	}
	l.env = []string{
		"HOME=" + l.home, "BROWSER=sh " + opener, "PATH=" + strings.Join(path, ":"), "SSL_CERT_FILE=" + c.caFile,
	}
	return l
}

// start runs a line of shell without a terminal. The result waits for its output.
func (l *laptop) start(line string) func() (string, error) {
	ctx, cancel := context.WithTimeout(l.Context(), 2*Patience)
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+line)
	cmd.Env = l.env
	cmd.Dir = l.home
	cmd.WaitDelay = time.Second
	var out bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &out
	require.NoError(l, cmd.Start())
	return func() (string, error) {
		defer cancel()
		err := cmd.Wait()
		l.Logf("$ %s\n%s", line, &out)
		return out.String(), err
	}
}

func onTerminal(line string) string {
	return "script --quiet --return --command '" + line + "' /dev/null"
}

func (l *laptop) succeeds(wait func() (string, error)) string {
	l.Helper()
	out, err := wait()
	require.NoError(l, err)
	return out
}

func (l *laptop) fails(wait func() (string, error), reason string) {
	l.Helper()
	out, err := wait()
	require.Error(l, err)
	require.Contains(l, out, reason)
}

// addresses returns what programs have asked the browser to open.
func (l *laptop) addresses() []string {
	text, _ := os.ReadFile(filepath.Join(l.home, "addresses"))
	return strings.Fields(string(text))
}

func (l *laptop) openNextAddress() {
	l.Helper()
	require.Eventually(l, func() bool { return len(l.addresses()) > l.opened }, Patience,
		20*time.Millisecond, "no browser opens")
	l.value(fmt.Sprintf("location.href = %q", l.addresses()[l.opened]))
	l.opened++
}

// enterAccount fills in the provider's two forms. It waits for their autofocus, which can come
// after the page has loaded: if a click comes first, Chromium complains on the console.
func (l *laptop) enterAccount(name string) {
	l.Helper()
	l.await(`document.activeElement.name === "login"`)
	l.value(fmt.Sprintf("document.forms[0].login.value = document.forms[0].password.value = %q", name))
	l.click("Sign-in")
	l.await(`document.activeElement.innerText === "Continue"`)
	l.click("Continue")
}

func (l *laptop) confirm() {
	l.Helper()
	l.sees("Sign in the command line?")
	l.click("Continue")
	l.sees("You are signed in")
}

func (l *laptop) login(name string) string {
	l.Helper()
	login := l.start("keysteward login --sso --server " + l.server)
	l.openNextAddress()
	l.enterAccount(name)
	l.confirm()
	return l.succeeds(login)
}

// secrets returns the sessions and Kubernetes tokens in all files, and checks that only their owner
// can read those.
func (l *laptop) secrets() (sessions, tokens []string) {
	l.Helper()
	require.NoError(l, filepath.Walk(l.home, func(path string, info fs.FileInfo, err error) error {
		text, _ := os.ReadFile(path) //nolint:gosec // the test's own folder
		var cached struct{ Token string }
		switch {
		case bytes.Contains(text, []byte("kss_")):
			sessions = append(sessions, string(text))
		case json.Unmarshal(text, &cached) == nil && cached.Token != "":
			tokens = append(tokens, cached.Token)
		default:
			return err
		}
		require.Equal(l, fs.FileMode(0o600), info.Mode(), path)
		return nil
	}))
	return sessions, tokens
}
