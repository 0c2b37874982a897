package validators

import (
	"fmt"
	"io"
	"net/http"

	"github.com/keysteward/keysteward/api/httpserver"
)

// WantsHTML reports whether the request prefers HTML to the formats of [Assignments].
func WantsHTML(r *http.Request) bool { return negotiate(r.Header.Get("Accept")) == httpserver.HTMLType }

// Assignments lists which pod holds which public key, as plain text or JSON.
func Assignments(c *httpserver.Call) (httpserver.Answer, error) { return ofKnownPool(assignments)(c) }

func assignments(c *httpserver.Call) (httpserver.Answer, error) {
	a := httpserver.Stream(httpserver.TextType, reading{c}.writeLines)
	if negotiate(c.Request().Header.Get("Accept")) == httpserver.JSONType {
		a = httpserver.Stream(httpserver.JSONType, reading{c}.writeJSON)
	}
	a.Header = http.Header{"Vary": {"Accept"}, "Cache-Control": {"no-cache"}}
	return a, nil
}

// writeLines writes a line "pod=0xpubkey" for every key that a pod serves. The pod's name is prefixed with its namespace,
// except in the namespace "default". The prefix does not depend on other pods, so a line stays the same when pods come and
// go.
func (r reading) writeLines(w io.Writer) error {
	for h := range r.holdings() {
		if !h.Serves() {
			continue
		}
		name := h.Pod.GetName()
		if namespace := h.Pod.GetNamespace(); namespace != "default" {
			name = namespace + "/" + name
		}
		for _, pubkey := range h.Keys {
			if _, err := fmt.Fprintf(w, "%s=0x%x\n", name, pubkey); err != nil {
				return fmt.Errorf("write: %w", err)
			}
		}
	}
	return nil
}
