package outside

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func redirectOnce(to string, requests *int) direct {
	return func(w http.ResponseWriter, r *http.Request) {
		*requests++
		if *requests == 1 {
			http.Redirect(w, r, to, http.StatusTemporaryRedirect)
		}
	}
}

func TestRedirectIsFollowedOnlyOnTheSameServer(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		from, to string
		requests int
	}{
		{"https://a.example/key", "/other", 2},
		{"https://a.example/key", "https://A.example:443/key/", 2},
		{"http://a.example/key", "https://a.example/key", 2},
		{"https://a.example/key", "https://b.example/key", 1},
		{"https://a.example/key", "https://sub.a.example/key", 1},
		{"https://a.example/key", "https://a.example:8443/key", 1},
		{"https://a.example/key", "http://a.example/key", 1},
		{"https://a.example/key", "http://a.example:443/key", 1},
		{"http://a.example:8545/key", "https://a.example/key", 1},
		{"http://a.example/key", "https://a.example:8443/key", 1},
	} {
		requests := 0
		err := call(t, serviceAt(t, c.from), redirectOnce(c.to, &requests))
		require.Equal(t, c.requests, requests, c)
		require.Equal(t, c.requests == 2, err == nil, "%v: %v", c, err)
	}
}

func TestRedirectIsFollowedFreelyWithoutCredentials(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]int{
		"https://a.example/":          2,
		"https://a.example/key":       1,
		"https://a.example?key=1":     1,
		"https://me:secret@a.example": 1,
	} {
		s, err := new(Services).At(address)
		require.NoError(t, err)
		requests := 0
		_ = call(t, s, redirectOnce("https://b.example", &requests))
		require.Equal(t, want, requests, address)
	}
	requests := 0
	require.Error(t, call(t, serviceAt(t, "https://a.example"), redirectOnce("https://b.example", &requests)),
		"it has a header")
}
