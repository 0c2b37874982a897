//go:build integration

package oncall

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/test/porttest"
)

// alertmanager is a real Alertmanager, together with all its receivers.
type alertmanager struct {
	address string

	mu       sync.Mutex
	received []notification
}

// notification is what a webhook gets.
type notification struct {
	Receiver     string
	CommonLabels labels
	Alerts       []struct {
		Status string
		Labels labels
	}
}

func (n notification) String() string {
	var alerts []string
	for _, a := range n.Alerts {
		alerts = append(alerts, a.Status+" "+a.Labels.String())
	}
	slices.Sort(alerts)
	return n.Receiver + ": " + strings.Join(alerts, "\n    and ")
}

// startAlertmanager uses the manual's configuration.
func startAlertmanager(t *testing.T) *alertmanager {
	t.Helper()
	a := &alertmanager{address: porttest.Reserve(t).String()}
	webhook := porttest.NewServer(t, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var n notification
		assert.NoError(t, json.NewDecoder(r.Body).Decode(&n))
		a.mu.Lock()
		defer a.mu.Unlock()
		a.received = append(a.received, n)
	}))
	t.Cleanup(webhook.Close)

	config := parseYAML(t, faster(configurationInManual(t)))
	for _, r := range config["receivers"].([]any) {
		receiver := r.(object)
		require.Len(t, receiver, 2, "a receiver has a name and webhooks, or the test would send beyond loopback")
		for _, hook := range receiver["webhook_configs"].([]any) {
			hook.(object)["url"] = webhook.URL
		}
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "alertmanager.yml")
	writeYAML(t, file, config)
	start(t, "alertmanager", "--config.file="+file, "--storage.path="+dir, "--web.listen-address="+a.address,
		"--cluster.listen-address=")
	require.EventuallyWithT(t, func(ct *assert.CollectT) {
		get(t.Context(), ct, "http://"+a.address+"/-/ready")
	}, patience, tick)
	return a
}

func configurationInManual(t *testing.T) string {
	t.Helper()
	const page = "../../../docs/operate/monitoring.md"
	found := regexp.MustCompile("(?s)```yaml\n(# alertmanager.yml\n.*?)```").FindStringSubmatch(read(t, page))
	require.NotNil(t, found, "%s has no alertmanager.yml", page)
	return found[1]
}

// notifications returns those about a cluster, the oldest first. One that names no cluster is about
// all of them.
func (a *alertmanager) notifications(job string) []notification {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(a.received), func(n notification) bool {
		return n.CommonLabels["job"] != job && n.CommonLabels["job"] != ""
	})
}

// await waits for the first notification about a cluster that contains a text.
func (a *alertmanager) await(t *testing.T, job, text string) {
	t.Helper()
	require.EventuallyWithT(t, func(ct *assert.CollectT) {
		require.Contains(ct, fmt.Sprint(a.notifications(job)), text)
	}, patience, tick)
}

// silence mutes the alerts that have all the labels.
func (a *alertmanager) silence(t *testing.T, of labels) {
	t.Helper()
	var matchers []object
	for name, value := range of {
		matchers = append(matchers, object{"name": name, "value": value, "isRegex": false})
	}
	body, err := json.Marshal(object{
		"matchers": matchers, "startsAt": time.Now(), "endsAt": time.Now().Add(time.Hour),
		"createdBy": t.Name(), "comment": "known",
	})
	require.NoError(t, err)
	call(t.Context(), t, http.MethodPost, "http://"+a.address+"/api/v2/silences", string(body))
}
