package servertest

import (
	"cmp"
	"flag"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/attention"
)

var update = flag.Bool("update", false, "rewrite the records of attention items in testdata")

const (
	recordFolder = "testdata/attention"
	updateAdvice = "run go test ./api/servertest -run AttentionItemsAsRecorded -update"
)

// TestAttentionItemsAsRecorded compares what each caller sees in [attentionScenes] with the files
// in [recordFolder].
//
//nolint:tparallel // each scene calls Parallel
func TestAttentionItemsAsRecorded(t *testing.T) {
	t.Parallel()
	t.Cleanup(func() { checkEveryKindIsRecorded(t) })
	for name, play := range attentionScenes { //nolint:paralleltest // each scene calls Parallel
		t.Run(name, func(t *testing.T) {
			records := &sceneRecords{}
			runningScenes.Store(t.Name(), records)
			t.Cleanup(func() { records.compare(t, filepath.Join(recordFolder, name+".txt")) })
			play(t)
		})
	}
}

func checkEveryKindIsRecorded(t *testing.T) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(recordFolder, "*"))
	require.NoError(t, err)
	var all strings.Builder
	for _, file := range files {
		_, hasScene := attentionScenes[strings.TrimSuffix(filepath.Base(file), ".txt")]
		assert.True(t, hasScene, "%s belongs to no scene: delete it", file)
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		all.Write(text)
	}
	for _, kind := range attention.All() {
		if !strings.Contains(all.String(), "\nitem "+kind.Code()+" ") {
			t.Errorf("no record has the item %s: add a test that raises it to attentionScenes, and %s",
				kind.Code(), updateAdvice)
		}
	}
}

// runningScenes maps the name of a scene's test to its [sceneRecords].
var runningScenes sync.Map

// sceneRecords has a record for each harness of a scene and its subtests.
type sceneRecords struct {
	mu   sync.Mutex
	list []*attentionRecord
}

func (s *sceneRecords) add(r *attentionRecord) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, r)
}

var (
	publicKeyText = regexp.MustCompile(`(0x[0-9a-f]{8})[0-9a-f]{88}`)
	tokenIDText   = regexp.MustCompile(`\b[0-9a-f]{16}\b`)
	tempFileText  = regexp.MustCompile(regexp.QuoteMeta(filepath.Clean(os.TempDir())) + `/Test\S+`)
)

// String shortens public keys, and replaces what is random.
func (s *sceneRecords) String() (text string) {
	slices.SortFunc(s.list, func(a, b *attentionRecord) int {
		return cmp.Or(cmp.Compare(a.test, b.test), cmp.Compare(a.text.String(), b.text.String()))
	})
	for _, r := range s.list {
		if r.text.Len() > 0 {
			text += "\n# " + cmp.Or(r.test, "a cluster") + "\n" + r.text.String()
		}
	}
	text = publicKeyText.ReplaceAllString(text, "$1…")
	text = tokenIDText.ReplaceAllString(text, "TOKEN-ID")
	text = tempFileText.ReplaceAllString(text, "FILE")
	return strings.TrimPrefix(text, "\n")
}

func (s *sceneRecords) compare(t *testing.T, file string) {
	t.Helper()
	if t.Failed() {
		return
	}
	text := s.String()
	require.NotEmpty(t, text, "the scene shows no item")
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	}
	known, err := os.ReadFile(file)
	require.NoError(t, err, updateAdvice)
	require.Equal(t, string(known), text, "the items or their callers have changed: if that is meant, "+updateAdvice)
}

func TestAttentionItemsAreRefusedToPodsUsersAndVisitors(t *testing.T) {
	t.Parallel()
	h := cloudWithPeople(t)
	pod := withBearer(h.tokenOfPod("web"))
	user := h.browserOf(person("alice", "user"))
	for _, path := range attentionPaths {
		require.Equal(t, http.StatusForbidden, h.do("", http.MethodGet, path, "", pod).Code, path)
		require.Equal(t, http.StatusForbidden, h.do("", http.MethodGet, path, "", user).Code, path)
		require.Equal(t, http.StatusUnauthorized, h.do("", http.MethodGet, path, "").Code, path)
	}
}
