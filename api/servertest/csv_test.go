package servertest

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Commands act on all keys of a CSV file, so it must have no key that was not meant.
func TestCSVHasNoKeyByAccident(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	keys := h.assignKeys("web", "uid", 40).Keys
	i := slices.IndexFunc(keys, regexp.MustCompile(`\d{6}$`).MatchString)
	require.GreaterOrEqual(t, i, 0, "no key ends with a decimal number")
	key := keys[i]
	number := key[len(key)-6:]

	assert.Contains(t, h.pageText("/assignments?by=key&q="+number), key[2:18], "the page shows these digits")
	assert.Contains(t, h.get("/assignments.csv?by=key&q="+number).Body.String(), key, "the page's link")
	assert.Contains(t, h.get("/assignments.csv?q=..."+number).Body.String(), key)
	for _, target := range []string{
		"/assignments?q=" + number, "/assignments.csv?q=" + number,
		"/assignments.csv?q=..." + number[5:], "/assignments.csv?q=" + key[:3] + "...",
	} {
		assert.NotContains(t, h.get(target).Body.String(), key, target)
	}

	require.Equal(t, http.StatusAccepted, h.allocate("web", "uid", 42, "").Code)
	require.Equal(t, []string{"default/web"}, h.pageRows("pod", "/assignments?state=waiting"))
	waiting := h.get("/assignments.csv?by=pod&state=waiting").Body.String()
	assert.True(t, strings.HasPrefix(waiting, "pubkey,"), waiting)
	assert.NotContains(t, waiting, key, "it is in use")
}

func TestCSVOfAPodHasNoPodWithALongerNumber(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	one, ten := h.assignKeys("validator-1", "a", 1).Keys[0], h.assignKeys("validator-10", "b", 1).Keys[0]
	for _, target := range []string{"/assignments.csv?by=pod&q=default/validator-1", "/assignments?q=validator-1"} {
		assert.Contains(t, h.get(target).Body.String(), one, target)
		assert.NotContains(t, h.get(target).Body.String(), ten, target)
	}
}
