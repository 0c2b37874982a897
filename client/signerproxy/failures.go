package signerproxy

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// logEvery rate-limits the log. It is the minimum time between two lines about responses with the
// same HTTP status, or about failures of the same recurring operation (see faultTracker).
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

func parseFailure(body []byte) wire.SignerFailure {
	f := wire.SignerFailure{Message: string(body)}
	_ = json.Unmarshal(body, &f) // If the body is not JSON, all of it is the message.
	return f
}

func parseReason(body []byte) string { return parseFailure(body).Message }

// fail logs an error of the proxy itself and sends it to the validator client.
func (p *Proxy) fail(w http.ResponseWriter, r *http.Request, status int, err error) {
	p.logFailure(r, status, err.Error())
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.WriteHeader(status)
	body := wire.SignerFailure{Code: status, Message: err.Error(), Error: err.Error()}
	_ = json.NewEncoder(w).Encode(body) //nolint:errchkjson // the client disconnected
}

// logFailure logs a failed request, at most once per logEvery for each status. Some validator
// clients do not log the response body, so their operators can find the reason only here.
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

// faultTracker tracks the last result of a step that is repeated continuously, so that its failures
// do not flood the log.
type faultTracker struct {
	what   string
	err    error
	logged time.Time
	text   string // text is the error that was logged last. It is empty after a recovery.
}

// set records the result of the step. It logs the first failure and the recovery at once. While the
// step keeps failing, it logs only an error that differs from the last one, and at most once per
// logEvery.
func (f *faultTracker) set(log *slog.Logger, err error) {
	f.err = err
	changeIsDue := err != nil && err.Error() != f.text && time.Since(f.logged) >= logEvery
	switch {
	case err == nil && f.text != "":
		f.text = ""
		log.Info("step recovered", "step", f.what)
	case err != nil && (f.text == "" || changeIsDue):
		f.text = err.Error()
		f.logged = time.Now()
		log.Warn("step failed", "step", f.what, "error", err)
	}
}
