package access

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDelegationsWorkBetweenVersions(t *testing.T) {
	t.Parallel()
	const releasedPurpose = "forwarded request"
	type released struct {
		Session session `json:"session"`
	}
	g := &Gate{cookies: newCookies(nil)}
	r := httptest.NewRequest(http.MethodPost, "/v1/tokens", nil)
	r.Header.Set("Authorization", "Bearer secret")

	for audience, readable := range map[Audience]bool{AnyLeader: true, CurrentLeader: false} {
		text, err := g.Delegate(r, audience)
		require.NoError(t, err)
		var d released
		require.Equal(t, readable, g.cookies.decrypt(releasedPurpose, text, &d))
		require.Equal(t, readable, d.Session.TokenHash != nil)
	}

	fromOlderFollower := func(life time.Duration) (*http.Request, bool) {
		text, err := g.cookies.encrypt(releasedPurpose, released{session{Expires: time.Now().Add(life)}})
		require.NoError(t, err)
		return g.Delegated(r, text)
	}
	inner, valid := fromOlderFollower(time.Hour)
	require.True(t, valid)
	require.NotZero(t, g.SessionEnd(inner), "it must count as a session")
	require.False(t, HasBearer(inner))
	_, valid = fromOlderFollower(-time.Second)
	require.False(t, valid)
}
