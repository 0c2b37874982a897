package servertest

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
)

// recordedCallers are a role, followed by its limits to the names that the scenes use, or to none
// of them. Callers that are limited to namespaces only are viewers, because another role would
// raise the item access-spans-pools.
var recordedCallers = []string{
	"admin", "operator", "auditor", "viewer",
	"viewer,namespace=default", "viewer,namespace=ns", "viewer,namespace=team", "viewer,namespace=staking",
	"admin,pool=default", "admin,pool=main", "admin,pool=a", "admin,pool=b", "auditor,pool=acme",
	"operator,namespace=default,pool=default", "operator,namespace=ns,pool=main", "operator,namespace=ns,pool=unused",
	"operator,project=p",
	"admin,pool=unused", "operator,project=unused", stranger,
}

// stranger has access to nothing. The record calls all who see the same "everyone else".
const stranger = "viewer,namespace=unused"

// possibleCallers leaves out the auditors while the scene's feature level lacks their role.
func possibleCallers(h *harness) []string {
	lacksRole := h.node.View().Meta().GetFeatureLevel() < fsm.NetworkChangeLevel
	return slices.DeleteFunc(slices.Clone(recordedCallers), func(caller string) bool {
		return lacksRole && strings.HasPrefix(caller, string(access.RoleAuditor))
	})
}

var attentionPaths = []string{"/v1/attention", "/v1/overview", "/v1/health"}

// attentionRecord describes what the server of one harness shows to [recordedCallers]. It looks
// whenever the test itself asks for one of [attentionPaths], and adds a moment if the items of some
// caller have changed in more than the numbers in their texts.
type attentionRecord struct {
	test string
	text strings.Builder
	// labels has the name of each item that the text has described, by that description.
	labels    map[string]string
	perCode   map[string]int
	lastItems string
}

// tokenEntries go into the file of tokens, because tokens in the state would change the scene.
func (*attentionRecord) tokenEntries() (entries []map[string]any) {
	for i, caller := range recordedCallers {
		words := strings.Split(caller, ",")
		hash := fmt.Sprintf("%x", sha256.Sum256([]byte(recordedToken(caller))))
		entry := map[string]any{"name": fmt.Sprint("recorded-", i), "role": words[0], "sha256": hash}
		for _, limit := range words[1:] {
			field, value, _ := strings.Cut(limit, "=")
			entry[field+"s"] = []string{value}
		}
		entries = append(entries, entry)
	}
	return entries
}

func recordedToken(caller string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(caller))) }

// askAs bypasses [harness.do], which would record again and is too slow for so many callers.
func askAs(h *harness, caller, path string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(h.Context(), http.MethodGet, path, nil)
	withBearer(recordedToken(caller))(r)
	w := httptest.NewRecorder()
	h.server.Handler().ServeHTTP(w, r)
	require.Equal(h, http.StatusOK, w.Code, "%s asks for %s: %s", caller, path, w.Body)
	return w
}

var numbers = regexp.MustCompile(`\d+`)

func (r *attentionRecord) observe(h *harness) {
	var items strings.Builder
	secrets := clusterSecrets(h)
	for _, caller := range possibleCallers(h) {
		for _, it := range read[wire.Attention](h.T, askAs(h, caller, "/v1/attention")).Items {
			if strings.Contains(caller, "=") {
				require.Empty(h, leakIn(it, secrets), "%s reads too much in %+v: give the item a Brief", caller, it)
			}
			fmt.Fprintln(&items, caller, it.Code, it.Object, numbers.ReplaceAllString(it.Title+it.Text+it.Action, ""))
		}
	}
	if items.String() != r.lastItems {
		r.lastItems = items.String()
		r.addMoment(h)
	}
}

func (r *attentionRecord) addMoment(h *harness) {
	fmt.Fprintf(&r.text, "\n## %s\n", cmp.Or(virtualTime(time.Now()), "next"))
	r.describeWithLinks(h)
	var views []string
	callers := make(map[string][]string)
	for _, caller := range possibleCallers(h) {
		view := r.viewOf(h, caller)
		if callers[view] == nil {
			views = append(views, view)
		}
		callers[view] = append(callers[view], caller)
	}
	ofStranger := r.viewOf(h, stranger)
	for _, view := range views {
		if view != ofStranger {
			fmt.Fprintf(&r.text, "to %s\n%s", strings.Join(callers[view], " | "), view)
		}
	}
	rest := "everyone else"
	if len(views) == 1 {
		rest = "everyone"
	}
	fmt.Fprintf(&r.text, "to %s\n%s", rest, ofStranger)
}

var verdictLevels = map[wire.VerdictLevel]string{
	wire.VerdictGood: "good", wire.VerdictNotice: "notice",
	wire.VerdictWarning: "warning", wire.VerdictCritical: "critical",
}

// viewOf returns a caller's items in their order, the verdict, and the pools and pods with items.
func (r *attentionRecord) viewOf(h *harness, caller string) string {
	o := read[wire.Overview](h.T, askAs(h, caller, "/v1/overview"))
	require.Equal(h, read[wire.Attention](h.T, askAs(h, caller, "/v1/attention")), o.Attention, caller)
	verdict := o.Verdict()
	var view strings.Builder
	fmt.Fprintf(&view, "    %s %q:%s\n", verdictLevels[verdict.Level], verdict.Concern, r.list(o.Attention.Items))
	for _, object := range read[wire.HealthList](h.T, askAs(h, caller, "/v1/health")).Objects {
		if health := object.Health; len(health.Items) > 0 {
			name := strings.TrimPrefix(object.Namespace+"/"+object.Name, "/")
			fmt.Fprintf(&view, "    %s %s is %s:%s\n", object.Kind, name, health.State, r.list(health.Items))
		}
	}
	return view.String()
}

func (r *attentionRecord) list(items []wire.AttentionItem) string {
	var labels strings.Builder
	for _, it := range items {
		labels.WriteString(" " + r.describe(it, ""))
	}
	return cmp.Or(labels.String(), " no items")
}

var (
	itemOnPage = regexp.MustCompile(`(?s)<li>\s*<h2 class="s .*?</li>`)
	linkOfItem = regexp.MustCompile(`act" href="([^"]*)"`)
)

// describeWithLinks describes the admin's items, with the targets of their buttons on the page.
func (r *attentionRecord) describeWithLinks(h *harness) {
	const admin = string(access.RoleAdmin)
	items := read[wire.Attention](h.T, askAs(h, admin, "/v1/attention")).Items
	onPage := itemOnPage.FindAllString(askAs(h, admin, "/ui/overview").Body.String(), -1)
	require.Len(h, onPage, len(items), "items on the page")
	for i, it := range items {
		link := ""
		if found := linkOfItem.FindStringSubmatch(onPage[i]); found != nil {
			link = html.UnescapeString(found[1])
		}
		r.describe(it, link)
	}
}

// describe returns the label of an item, and adds the item to the text if it is new.
func (r *attentionRecord) describe(it wire.AttentionItem, link string) (label string) {
	since := virtualTime(it.Since)
	if it.SinceUnknown {
		since += " or earlier"
	}
	description := fmt.Sprintf("(%s, %s)\n", it.Severity, it.Area) +
		recordLine("object", it.Object) + recordLine("since", since) + recordLine("title", it.Title) +
		recordLine("text", it.Text) + recordLine("action", it.Action) + recordLine("command", it.Command)
	if known := r.labels[description]; known != "" {
		return known
	}
	r.perCode[it.Code]++
	label = it.Code
	if n := r.perCode[it.Code]; n > 1 {
		label += fmt.Sprint("#", n)
	}
	r.labels[description] = label
	fmt.Fprintf(&r.text, "item %s %s%s", label, description, recordLine("link", link))
	return label
}

func recordLine(name, value string) string {
	if value == "" {
		return ""
	}
	return fmt.Sprintf("    %-8s %s\n", name+":", strings.TrimSpace(value))
}

// virtualTime returns how long after the start of virtual time t is. It is empty for a real time,
// which only scenes have in which no time needs to pass.
func virtualTime(t time.Time) string {
	start := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	if t.After(start.AddDate(20, 0, 0)) {
		return ""
	}
	return t.Sub(start).Round(time.Second).String()
}

// newAttentionRecord returns nil unless t runs as a scene.
func newAttentionRecord(t *testing.T) *attentionRecord {
	t.Helper()
	parent, rest, _ := strings.Cut(t.Name(), "/")
	name, subtest, _ := strings.Cut(rest, "/")
	scene, isScene := runningScenes.Load(parent + "/" + name)
	if !isScene {
		return nil
	}
	r := &attentionRecord{test: subtest, labels: make(map[string]string), perCode: make(map[string]int)}
	scene.(*sceneRecords).add(r)
	return r
}
