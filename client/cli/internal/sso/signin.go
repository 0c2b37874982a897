// Package sso signs a person in through the browser, for "login --sso" and for kubectl's plugin.
package sso

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// patience is how long a person may take in the browser.
const patience = 5 * time.Minute

// ErrNoAnswer means that the browser did not return in time.
var ErrNoAnswer = errors.New("the sign-in was not confirmed in the browser within five minutes")

// Browser has the flags that say how a person reaches the sign-in page.
type Browser struct {
	onlyPrint bool
	port      uint16
}

func (b *Browser) AddTo(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&b.onlyPrint, "no-browser", false, "to sign in, only print the address to open")
	cmd.Flags().Uint16Var(&b.port, "sso-port", 0, "port of 127.0.0.1 to which the browser returns after signing in (default: a free one)")
}

// SignIn returns a new session. It uses the servers and the CA of the connection, and none of its credentials.
func (b *Browser) SignIn(ctx context.Context, cmd *cobra.Command, a *kit.App, n *kit.Connection) (client.Token, error) {
	c, err := client.New(n.WithoutCredentials(cmd, a))
	if err != nil {
		return "", err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeoutCause(ctx, patience, ErrNoAnswer)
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
	fmt.Fprintf(cmd.ErrOrStderr(), "If the browser is on another computer, first run there: ssh -L %d:127.0.0.1:%[1]d THIS-HOST\n", port)
	return awaitBrowser(ctx, listener, attempt)
}
