package pqcache

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/link"
)

// Members of 0.12.0 answer 404 at these paths of the Raft port, and so count as having no cache.
const (
	inventoryPath = "/peer/v1/pq-caches"
	contentPath   = "/peer/v1/pq-cache"
)

const (
	// maxAsked is the number of caches in one question, which then has less than maxQuestion bytes.
	maxAsked    = 1000
	maxQuestion = 1 << 20
	// stallTimeout is how long the transfer of a cache may make no progress.
	stallTimeout = 30 * time.Second
)

// question asks a member which of these caches it has, or for the content of the only one.
type question struct {
	// Member keeps a node that has taken over the address from being counted as that voter.
	Member string  `json:"member"`
	Caches []asked `json:"caches"`
	// Urgent means that a caller waits for the member to fetch what it lacks.
	Urgent bool `json:"urgent,omitempty"`
}

type asked struct {
	File

	// Parameter identifies the key, which the member's state may lack so far.
	Parameter []byte `json:"parameter"`
}

// Handlers returns the handlers for other members' requests, by path.
func (s *Store) Handlers() map[string]http.Handler {
	return map[string]http.Handler{
		inventoryPath: s.answering(s.serveInventory),
		contentPath:   s.answering(s.serveContent),
	}
}

func (s *Store) answering(serve func(http.ResponseWriter, *http.Request, question)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var q question
		body, err := io.ReadAll(io.LimitReader(r.Body, maxQuestion))
		switch {
		case err != nil || json.Unmarshal(body, &q) != nil || len(q.Caches) == 0:
			http.Error(w, "invalid request for caches", http.StatusBadRequest)
		case q.Member != s.cfg.Node.Status().NodeID:
			http.Error(w, "another node answers at this address", http.StatusConflict)
		default:
			serve(w, r, q)
		}
	}
}

// serveInventory answers with one boolean for each cache.
func (s *Store) serveInventory(w http.ResponseWriter, _ *http.Request, q question) {
	files := make([]File, len(q.Caches))
	for i, a := range q.Caches {
		files[i] = a.File
		files[i].Key = &fsmpb.PQKey{Parameter: a.Parameter}
	}
	_ = json.NewEncoder(w).Encode(s.inventory(files, q.Urgent)) //nolint:errchkjson // the member disconnected
}

// serveContent sends a cache of this member's own state. So another member's word never makes a
// file count as damaged.
func (s *Store) serveContent(w http.ResponseWriter, r *http.Request, q question) {
	link.AllowPauses(link.ConnOf(r.Context()))
	out := stallWriter{w, http.NewResponseController(w)}
	_ = out.deadlines.SetReadDeadline(time.Time{})
	k := s.cfg.Node.View().PQKey(q.Caches[0].Parameter)
	if k.GetTrees() == nil {
		http.Error(w, "this member's state does not list the cache yet", http.StatusGone)
		return
	}
	content, err := s.openOwn(FileOf(k, q.Caches[0].Tree))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		http.Error(w, "this member lacks the cache", http.StatusGone)
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	default:
		defer content.Close()
		_, _ = io.Copy(out, content) // The receiver checks the hash.
	}
}

// stallWriter extends the write deadline with each write.
type stallWriter struct {
	out       io.Writer
	deadlines *http.ResponseController
}

// Write implements io.Writer.
func (w stallWriter) Write(p []byte) (int, error) {
	_ = w.deadlines.SetWriteDeadline(time.Now().Add(stallTimeout))
	return w.out.Write(p)
}
