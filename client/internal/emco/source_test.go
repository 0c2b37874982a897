package emco

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/redirecttest"
)

func TestTokenFollowsNoRedirect(t *testing.T) {
	t.Parallel()
	from := Source{Token: "token"}
	im := &importer{from: from, http: from.httpClient()}
	_, err := im.get(t.Context(), redirecttest.Gateway(t), "application/json")
	require.Equal(t, http.StatusTemporaryRedirect, StatusOf(err))
}
