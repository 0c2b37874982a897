package validators

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/httpserver"
)

func TestAcceptHeaderIsNegotiated(t *testing.T) {
	t.Parallel()
	for accept, want := range map[string]string{
		"": httpserver.TextType, "*/*": httpserver.TextType,
		"text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,*/*;q=0.8": httpserver.HTMLType,
		"application/json": httpserver.JSONType, "text/plain": httpserver.TextType, "text/html": httpserver.HTMLType,
		"application/json, text/plain, */*":        httpserver.JSONType,
		"text/plain;q=0.5, application/json;q=0.9": httpserver.JSONType,
		"text/html;q=0, */*;q=0.1":                 httpserver.TextType, "image/png": httpserver.TextType,
		"text/html;q=x": httpserver.TextType, ";;": httpserver.TextType,
		"application/*": httpserver.JSONType, "TEXT/HTML": httpserver.HTMLType,
		"application/json;charset=utf-8": httpserver.JSONType,
	} {
		require.Equal(t, want, negotiate(accept), accept)
	}
}
