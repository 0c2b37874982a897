package signerproxy

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"
)

// logEvery is the time between two log lines for one status.
const logEvery = 10 * time.Second

// failures counts the answers other than 200, by status.
type failures struct {
	mu       sync.Mutex
	byStatus map[int]failureCount
}

type failureCount struct {
	total  int64
	logged time.Time
}

// failure is the body of such an answer. Nimbus reads Error, other clients Message.
type failure struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
	Error   string `json:"error"`
}

func reasonIn(body []byte) string {
	f := failure{Message: string(body)}
	_ = json.Unmarshal(body, &f) // else it is text
	return f.Message
}

// fail answers a request that no node has answered.
func (p *Proxy) fail(w http.ResponseWriter, r *http.Request, status int, err error) {
	p.logFailure(r, status, err.Error())
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(failure{status, err.Error(), err.Error()}) //nolint:errchkjson // the client disconnected
}

// logFailure is the only place where the operator of some validator clients can read the reason.
func (p *Proxy) logFailure(r *http.Request, status int, reason string) {
	f := &p.failures
	f.mu.Lock()
	if f.byStatus == nil {
		f.byStatus = make(map[int]failureCount)
	}
	count := f.byStatus[status]
	count.total++
	due := time.Since(count.logged) >= logEvery
	if due {
		count.logged = time.Now()
	}
	f.byStatus[status] = count
	f.mu.Unlock()
	if due {
		p.cfg.Logger.Warn("request failed", "status", status, "count", count.total,
			"path", fmt.Sprintf("%.128s", r.URL.Path), "reason", fmt.Sprintf("%.1000s", reason))
	}
}

// fault is the state of something that is tried again and again.
type fault struct {
	what   string
	err    error
	logged time.Time
	text   string // that was logged
}

// set logs a new error at once, and a changed one after a pause.
func (f *fault) set(log *slog.Logger, err error) {
	f.err = err
	switch {
	case err == nil && f.text != "":
		f.text = ""
		log.Info("step recovered", "step", f.what)
	case err != nil && (f.text == "" || err.Error() != f.text && time.Since(f.logged) >= logEvery):
		f.text = err.Error()
		f.logged = time.Now()
		log.Warn("step failed", "step", f.what, "error", err)
	}
}
