//go:build !race

package server

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/chaintest"
)

var update = flag.Bool("update", false, "rewrite the records of requests in testdata")

// requestRecord counts the requests of the members to outside services.
type requestRecord struct {
	// from and until bound the time in which requests count. A slot begins at from.
	from, until time.Time

	mu     sync.Mutex
	counts map[recordRow]*[ordinaryMembers]int
}

type recordRow struct{ service, request string }

// watching returns a handler that records one member's requests, and passes them to the service.
// The function describe names the calls in a request.
func (rec *requestRecord) watching(
	member int, service string, describe func(*http.Request, []byte) []string, next http.Handler,
) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		arrived := time.Now()
		body, err := io.ReadAll(r.Body)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		calls := describe(r, body)
		next.ServeHTTP(w, r)
		// A watch counts if it was open at any time of the epoch.
		if !arrived.Before(rec.until) || time.Now().Before(rec.from) {
			return
		}
		rec.mu.Lock()
		defer rec.mu.Unlock()
		for _, call := range calls {
			row := recordRow{service, call}
			if rec.counts[row] == nil {
				rec.counts[row] = new([ordinaryMembers]int)
			}
			rec.counts[row][member]++
		}
	})
}

var (
	rootInRequest   = regexp.MustCompile(`0x[0-9a-f]{64}`)
	numberInRequest = regexp.MustCompile(`([/=])[0-9]+\b`)
	labelValue      = regexp.MustCompile(`=[^,]*`)
)

// describeBeacon names the route. A request for attestation data also has the time in the slot,
// because Prysm gives its first answer of a slot to all its clients.
func (rec *requestRecord) describeBeacon(r *http.Request, _ []byte) []string {
	route := rootInRequest.ReplaceAllString(r.URL.RequestURI(), "ROOT")
	route = numberInRequest.ReplaceAllString(route, "${1}N")
	if strings.HasSuffix(r.URL.Path, "/attestation_data") {
		into := time.Since(rec.from) % slotTime
		route += fmt.Sprintf(", %v into the slot", into.Truncate(time.Second))
	}
	return []string{r.Method + " " + route}
}

// describeExecution names each call of a batch, with the block if the call names it by a word.
func describeExecution(_ *http.Request, body []byte) (calls []string) {
	var batch []chaintest.Call
	if json.Unmarshal(body, &batch) != nil {
		return []string{"not a batch: " + string(body)}
	}
	for _, call := range batch {
		words := []string{call.Method}
		for _, parameter := range call.Params {
			word := strings.Trim(string(parameter), `"`)
			if slices.Contains([]string{"0x0", "latest", "pending", "safe", "finalized"}, word) {
				words = append(words, word)
			}
		}
		calls = append(calls, strings.Join(words, " "))
	}
	return append(calls, "(HTTP requests with these calls)")
}

// describeKubernetes names the verb, the path and what a list is limited by.
func describeKubernetes(r *http.Request, _ []byte) []string {
	query := r.URL.Query()
	text := r.Method + " " + r.URL.Path
	if query.Has("watch") {
		text = "WATCH " + r.URL.Path
	}
	if strings.HasPrefix(query.Get("labelSelector"), "!") {
		text += ", without our label"
	} else if query.Has("labelSelector") {
		text += ", by label"
	}
	if query.Has("fieldSelector") {
		text += ", by " + labelValue.ReplaceAllString(query.Get("fieldSelector"), "")
	}
	return []string{text}
}

const recordHeading = `# What a healthy cluster asks of other programs in one epoch of 384 s.
# Setup: %s.
# TestRequestsOfAnOrdinaryEpoch compares this file, and rewrites it with -update. A range is for
# requests at random intervals. It is written by hand, and stays while the count is within it.

leader followers
`

// compare compares the record with a file, or rewrites the file.
func (rec *requestRecord) compare(t *testing.T, file, setup string) {
	t.Helper()
	known, err := os.ReadFile(file)
	if !*update {
		require.NoError(t, err)
	}
	text := fmt.Sprintf(recordHeading, setup) + rec.render(rangesIn(string(known)))
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		return
	}
	require.Equal(t, string(known), text, "the cluster's requests have changed: if that harms no other user "+
		"of these services, run go test ./cluster/server -run OrdinaryEpoch -update, and explain the difference")
}

// rangesIn returns the leader's ranges in a file, such as "15-26".
func rangesIn(file string) map[recordRow]string {
	ranges := map[recordRow]string{}
	var service string
	for line := range strings.Lines(file) {
		words := strings.Fields(line)
		if name, isHeading := strings.CutSuffix(line, ":\n"); isHeading {
			service = name
		} else if len(words) > ordinaryMembers && strings.Contains(words[0], "-") {
			ranges[recordRow{service, strings.Join(words[ordinaryMembers:], " ")}] = words[0]
		}
	}
	return ranges
}

func (rec *requestRecord) render(ranges map[recordRow]string) string {
	rec.mu.Lock()
	defer rec.mu.Unlock()
	rows := slices.SortedFunc(maps.Keys(rec.counts), func(a, b recordRow) int {
		return strings.Compare(a.service+"\n"+a.request, b.service+"\n"+b.request)
	})
	var text strings.Builder
	for i, row := range rows {
		if i == 0 || row.service != rows[i-1].service {
			fmt.Fprintf(&text, "\n%s:\n", row.service)
		}
		counts := rec.counts[row]
		leader := strconv.Itoa(counts[0])
		var least, most int
		_, err := fmt.Sscanf(ranges[row], "%d-%d", &least, &most)
		if err == nil && least <= counts[0] && counts[0] <= most {
			leader = ranges[row]
		}
		fmt.Fprintf(&text, "%6s %4d %4d  %s\n", leader, counts[1], counts[2], row.request)
	}
	return text.String()
}
