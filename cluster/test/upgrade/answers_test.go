//go:build integration

package upgrade

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
)

// answers are the decoded JSON answers of the API by request path.
type answers map[string]any

// paged are the paths of lists with pages. One page contains everything here.
var paged = []string{"/v1/keys", "/v1/deposits", "/v1/audit"}

// parts are the subresources of a logical cloud.
var parts = []string{"cluster-references", "user-permissions", "cluster-quotas", "kv-pairs", "status"}

// readAll reads every list of a cluster from one node, with stale reads where possible, because
// each node must have the same data.
func readAll(t *testing.T, api, tokenFile string) answers {
	t.Helper()
	a := answers{}
	read := func(path string) any {
		query := "?consistency=stale"
		if slices.Contains(paged, path) {
			query += "&limit=10000"
		}
		a[path] = get(t, api+path+query, tokenFile)
		return a[path]
	}
	for _, path := range []string{"/v1/seed", "/v1/seal", "/v1/cluster", "/v1/signing/pauses"} {
		a[path] = get(t, api+path, tokenFile)
	}
	unpaged := []string{
		"/v1/allocations", "/v1/tokens", "/v1/restore", "/v1/stake-changes", "/v1/suspensions", "/v1/lost-keys",
	}
	for _, path := range slices.Concat(paged, unpaged) {
		read(path)
	}
	for _, pool := range externalPools(t, read("/v1/pools")) {
		path := "/v1/pools/" + pool + "/deposit-data"
		a[path] = get(t, api+path, tokenFile)
	}
	for _, provider := range names(t, read("/v2/cluster-providers")) {
		read("/v2/cluster-providers/" + provider + "/clusters")
	}
	for _, project := range names(t, read("/v2/projects")) {
		clouds := "/v2/projects/" + project + "/logical-clouds"
		for _, cloud := range names(t, read(clouds)) {
			for _, part := range parts {
				read(clouds + "/" + cloud + "/" + part)
			}
		}
	}
	return a
}

// externalPools returns the names of the pools in a list that offer keys.
func externalPools(t *testing.T, list any) (found []string) {
	t.Helper()
	text, err := json.Marshal(list)
	require.NoError(t, err)
	var pools wire.PoolList
	require.NoError(t, json.Unmarshal(text, &pools))
	for _, pool := range pools.Pools {
		if pool.Spec.Payer == wire.PoolSpecPayerPayerExternal {
			found = append(found, pool.Name)
		}
	}
	return found
}

// names returns the names of the objects in a list.
func names(t *testing.T, list any) (found []string) {
	t.Helper()
	objects, isList := list.([]any)
	require.True(t, isList, "%v", list)
	for _, o := range objects {
		//nolint:forcetypeassert // a panic fails the test
		found = append(found, o.(map[string]any)["metadata"].(map[string]any)["name"].(string))
	}
	return found
}

// get repeats a GET request until it succeeds, and decodes the JSON answer.
func get(t *testing.T, url, tokenFile string) (answer any) {
	t.Helper()
	token, err := os.ReadFile(tokenFile)
	require.NoError(t, err)
	var body []byte
	require.Eventually(t, func() bool {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		if err != nil {
			return false
		}
		request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
		response, err := http.DefaultClient.Do(request) // follows redirects to the leader
		if err != nil {
			return false
		}
		defer response.Body.Close()
		body, err = io.ReadAll(response.Body)
		return err == nil && response.StatusCode == http.StatusOK
	}, patience, 10*time.Millisecond, "%s", url)
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	require.NoError(t, decoder.Decode(&answer), "%s: %s", url, body)
	return answer
}

// missing returns the differences between two answers. The new answer can have more fields, and
// more elements at the end of lists whose path matches grows. Paths that match except are ignored.
func missing(before, now any, place string, grows *regexp.Regexp, except ...*regexp.Regexp) (differences []string) {
	if slices.ContainsFunc(except, func(e *regexp.Regexp) bool { return e.MatchString(place) }) {
		return nil
	}
	switch old := before.(type) {
	case map[string]any:
		current, _ := now.(map[string]any)
		for name, value := range old {
			differences = append(differences, missing(value, current[name], place+"."+name, grows, except...)...)
		}
	case []any:
		current, _ := now.([]any)
		wronglyGrown := len(current) > len(old) && !grows.MatchString(place)
		if len(current) < len(old) || wronglyGrown {
			return []string{fmt.Sprintf("%s: had %d elements, has %d", place, len(old), len(current))}
		}
		for i, value := range old {
			differences = append(differences,
				missing(value, current[i], fmt.Sprintf("%s[%d]", place, i), grows, except...)...)
		}
	default:
		if before != now {
			return []string{fmt.Sprintf("%s: was %v, is %v", place, before, now)}
		}
	}
	return differences
}
