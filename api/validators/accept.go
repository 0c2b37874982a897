package validators

import (
	"mime"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/httpserver"
)

// negotiate returns the best media type for an Accept header (RFC 9110). That is the one with the
// highest quality value, or the first of several equal ones. The default is plain text, also for
// */*, which curl sends.
func negotiate(accept string) string {
	offers := map[string]string{
		"application/json":      httpserver.JSONType,
		"text/html":             httpserver.HTMLType,
		"application/xhtml+xml": httpserver.HTMLType,
		"text/plain":            httpserver.TextType,
		"text/*":                httpserver.TextType,
		"application/*":         httpserver.JSONType,
		"*/*":                   httpserver.TextType,
	}
	best := httpserver.TextType
	bestQuality := 0.0
	for part := range strings.SplitSeq(accept, ",") {
		media, params, err := mime.ParseMediaType(part)
		offer, offered := offers[media]
		if err != nil || !offered {
			continue
		}
		quality := 1.0
		if q, given := params["q"]; given {
			quality, err = strconv.ParseFloat(q, 64)
			if err != nil {
				continue
			}
		}
		if quality > bestQuality {
			best = offer
			bestQuality = quality
		}
	}
	return best
}
