package sso

import (
	"context"
	"fmt"
	"html"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/keysteward/keysteward/client"
)

const (
	headerTimeout = 10 * time.Second
	// lastPageTimeout is how long the browser has to receive its last page. It can hold a spare connection for longer.
	lastPageTimeout = 250 * time.Millisecond
)

// callback finishes a sign-in with the first request that belongs to it.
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
		http.Error(w, "This request belongs to another sign-in. Open the address that your terminal shows.", http.StatusForbidden)
		return
	}
	c.once.Do(func() {
		c.token, c.err = c.attempt.Finish(ctx, r.URL.Query())
		defer close(c.done)
		if c.err != nil {
			sendPage(w, "You are not signed in", "Reason: "+strings.TrimSuffix(c.err.Error(), ".")+". You can close this tab.")
			return
		}
		sendPage(w, "You are signed in", "You can close this tab and return to the terminal.")
	})
}

const lastPage = `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="color-scheme" content="light dark">` +
	`<link rel="icon" href="data:,"><title>%[1]s · Keysteward</title>` +
	`<main style="font: 14px/1.5 system-ui, sans-serif; max-width: 520px; margin: 12vh auto"><h1>%[1]s</h1><p>%[2]s</p></main></html>`

func sendPage(w http.ResponseWriter, title, text string) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	fmt.Fprintf(w, lastPage, title, html.EscapeString(text))
}
