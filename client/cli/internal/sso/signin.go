// Package sso signs a person in through the browser, for "login --sso" and for kubectl's plugin.
package sso

import (
	"context"
	"errors"
	"fmt"
	"html"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// signInTimeout is how long a person may take in the browser.
const signInTimeout = 5 * time.Minute

// ErrNoAnswer means that the browser did not return in time.
var ErrNoAnswer = errors.New("the sign-in was not confirmed in the browser within five minutes")

// Browser has the flags that say how a person reaches the sign-in page.
type Browser struct {
	onlyPrint bool
	port      uint16
}

func (b *Browser) AddTo(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&b.onlyPrint, "no-browser", false, "print the sign-in address instead of opening a browser")
	cmd.Flags().Uint16Var(&b.port, "sso-port", 0,
		"port on 127.0.0.1 to which the browser is redirected after sign-in (default: any free port)")
}

// SignIn returns a new session. It uses the servers and the CA of the connection, and none of its
// credentials.
func (b *Browser) SignIn(ctx context.Context, cmd *cobra.Command, a *kit.App, n *kit.Connection) (client.Token, error) {
	c, err := client.New(n.WithoutCredentials(cmd, a))
	if err != nil {
		return "", err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeoutCause(ctx, signInTimeout, ErrNoAnswer)
	defer cancel()
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp4", fmt.Sprintf("127.0.0.1:%d", b.port))
	if err != nil {
		return "", fmt.Errorf("wait for the browser: %w: choose another --sso-port", err)
	}
	defer listener.Close()
	port := netip.MustParseAddrPort(listener.Addr().String()).Port()
	attempt, err := c.BeginSignIn(ctx, port)
	if err != nil {
		return "", err
	}
	if n.Saved.PreferredCloud != "" {
		attempt.PreferCloud(n.Saved.PreferredCloud)
	}
	request := "Open this address in a browser to sign in:"
	if !b.onlyPrint && openBrowser(a, attempt.URL) {
		request = "Sign in with your browser. If it does not open, use this address:"
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "%s\n\n  %s\n\n", request, attempt.URL)
	fmt.Fprintf(cmd.ErrOrStderr(),
		"If the browser is on another computer, first run this on that computer: ssh -L %d:127.0.0.1:%[1]d THIS-HOST\n",
		port)
	return awaitBrowser(ctx, listener, attempt)
}

// openBrowser reports whether it has started a program that opens the address. That program
// inherits no file descriptors, because kubectl reads the plugin's output until every process has
// closed it.
func openBrowser(a *kit.App, address string) bool {
	words := browserCommand(a, runtime.GOOS)
	if len(words) == 0 {
		return false
	}
	//nolint:gosec,noctx // the person's own browser, which outlives the command
	cmd := exec.Command(words[0], append(words[1:], address)...)
	if cmd.Start() != nil {
		return false
	}
	go func() { _ = cmd.Wait() }()
	return true
}

func browserCommand(a *kit.App, system string) []string {
	variable := func(name string) string {
		value, _ := a.LookupEnv(name)
		return value
	}
	chosen := variable("BROWSER")
	_, lookupErr := exec.LookPath(chosen)
	switch {
	case chosen != "" && lookupErr == nil:
		return []string{chosen}
	case chosen != "":
		return strings.Fields(chosen)
	case system == "darwin":
		return []string{"open"}
	case system == "windows":
		return []string{"rundll32", "url.dll,FileProtocolHandler"}
	case variable("DISPLAY")+variable("WAYLAND_DISPLAY") != "":
		return []string{"xdg-open"}
	}
	return nil
}

const (
	headerTimeout = 10 * time.Second
	// lastPageTimeout is how long the browser has to receive its last page. The wait is limited
	// because browsers can keep an unused connection open for much longer.
	lastPageTimeout = 250 * time.Millisecond
)

// callback finishes a sign-in with the first HTTP request that matches the attempt.
type callback struct {
	attempt *client.SignIn
	once    sync.Once
	done    chan struct{}
	token   client.Token
	err     error
}

func awaitBrowser(ctx context.Context, listener net.Listener, attempt *client.SignIn) (client.Token, error) {
	c := &callback{attempt: attempt, done: make(chan struct{})}
	server := &http.Server{
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { c.serve(ctx, w, r) }),
		ReadHeaderTimeout: headerTimeout,
	}
	defer server.Close()
	go func() { _ = server.Serve(listener) }()
	select {
	case <-ctx.Done():
		return "", context.Cause(ctx)
	case <-c.done:
	}
	closing, cancel := context.WithTimeout(ctx, lastPageTimeout)
	defer cancel()
	_ = server.Shutdown(closing)
	return c.token, c.err
}

func (c *callback) serve(ctx context.Context, w http.ResponseWriter, r *http.Request) {
	if !c.attempt.Matches(r.URL.Query()) {
		http.Error(w, "This request belongs to another sign-in. Open the address that your terminal shows.",
			http.StatusForbidden)
		return
	}
	c.once.Do(func() {
		c.token, c.err = c.attempt.Finish(ctx, r.URL.Query())
		defer close(c.done)
		if c.err != nil {
			sendPage(w, "You are not signed in",
				"Reason: "+strings.TrimSuffix(c.err.Error(), ".")+". You can close this tab.")
			return
		}
		sendPage(w, "You are signed in", "You can close this tab and return to the terminal.")
	})
}

const lastPage = `<!doctype html><html lang="en">` +
	`<meta charset="utf-8"><meta name="color-scheme" content="light dark">` +
	`<link rel="icon" href="data:,"><title>%[1]s · Keysteward</title>` +
	`<main style="font: 14px/1.5 system-ui, sans-serif; ` +
	`max-width: 520px; margin: 12vh auto"><h1>%[1]s</h1><p>%[2]s</p></main></html>`

func sendPage(w http.ResponseWriter, title, text string) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	fmt.Fprintf(w, lastPage, title, html.EscapeString(text))
}
