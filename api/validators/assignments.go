package validators

import (
	"fmt"
	"io"
	"iter"
	"net/http"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/format"
)

// This file serves /assignments, the list of which pod has which public keys. It only reads. These
// rules apply:
//
//  1. The caller sees only the pods that it may read ([visibleState.holdings]). A search selects
//     only among these pods.
//  2. The plain text lists the keys that a pod holds, or that it has as its share of a shared pool.
//     It leaves out keys in quarantine.
//  3. The format depends on the Accept header, and a cache must revalidate the answer.

// WantsHTML reports whether the request prefers HTML to the formats of [SearchAssignments].
func WantsHTML(r *http.Request) bool {
	return negotiate(r.Header.Get("Accept")) == httpserver.HTMLType
}

// SearchAssignments lists which pod holds which public key, as plain text or JSON. It lists only
// what search selects from all that the caller may read.
func SearchAssignments(
	c *httpserver.Call,
	search func(iter.Seq[shares.Holding]) iter.Seq[shares.Holding],
) (httpserver.Answer, error) {
	return requireKnownPool(func(c *httpserver.Call) (httpserver.Answer, error) {
		r := visibleState{c}
		found := search(r.holdings())
		a := httpserver.Stream(httpserver.TextType, func(w io.Writer) error {
			return writeLines(w, found)
		})
		if negotiate(c.Request().Header.Get("Accept")) == httpserver.JSONType {
			a = r.streamJSON(found)
		}
		a.Header = http.Header{"Vary": {"Accept"}, "Cache-Control": {"no-cache"}}
		return a, nil
	})(c)
}

// writeLines writes a line "pod=0xpubkey" for every key that a pod serves. The pod's name is
// prefixed with its namespace, except in the namespace "default". The prefix does not depend on
// other pods, so a line stays the same when pods come and go.
func writeLines(w io.Writer, holdings iter.Seq[shares.Holding]) error {
	for h := range holdings {
		if !h.Serves() {
			continue
		}
		name := h.Pod.GetName()
		if namespace := h.Pod.GetNamespace(); namespace != "default" {
			name = format.PodName(namespace, name)
		}
		for _, pubkey := range h.Keys {
			if _, err := fmt.Fprintf(w, "%s=0x%x\n", name, pubkey); err != nil {
				return fmt.Errorf("write: %w", err)
			}
		}
	}
	return nil
}
