package access

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDelegationIsValidOnlyForItsRequestAndTime(t *testing.T) {
	t.Parallel()
	g := &Gate{cookies: newCookies(nil)}
	r := httptest.NewRequest(http.MethodPost, "/v1/tokens", nil)
	other := httptest.NewRequest(http.MethodDelete, "/v1/tokens", nil)
	valid := func(to *http.Request, digest []byte, life time.Duration) bool {
		d := delegation{Kind: kindSession, Session: session{Expires: time.Now().Add(life)}, Request: digest}
		text, err := g.cookies.encrypt(delegationPurpose, d)
		require.NoError(t, err)
		_, ok := g.Delegated(to, text)
		return ok
	}
	require.True(t, valid(r, requestDigest(r), time.Hour))
	require.False(t, valid(other, requestDigest(r), time.Hour))
	require.False(t, valid(r, nil, time.Hour))
	require.False(t, valid(r, requestDigest(r), -time.Second))

	text, err := g.Delegate(r)
	require.NoError(t, err)
	require.True(t, g.cookies.decrypt("forwarded request with its kind of credential", text, new(delegation)))
}
