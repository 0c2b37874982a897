package clouds

import (
	"sync"
	"time"
)

// priorityFor is how long other work in the cluster waits for a CSR that is being submitted or
// signed.
const priorityFor = time.Second

// csrPriority puts a CSR before other work in its Kubernetes cluster. While it lasts, tasks put off
// creating other objects (see [cloudTask.waitForCertificates]).
type csrPriority struct {
	release func()
	limit   *time.Timer
}

// prioritize begins a priority. Unless its countdown has begun by then, it ends after
// [maxObjectDelay].
func (w *clusterWorker) prioritize() *csrPriority {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expectedCertificates++
	if w.expectedCertificates == 1 {
		w.idle = make(chan struct{})
	}
	release := sync.OnceFunc(func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.expectedCertificates--
		if w.expectedCertificates == 0 {
			close(w.idle)
		}
	})
	return &csrPriority{release: release, limit: time.AfterFunc(maxObjectDelay, release)}
}

// beginCountdown lets the priority end after [priorityFor]. It is called once the CSR has its turn,
// so that the CSR does not lose its priority while it waits behind other CSRs.
func (p *csrPriority) beginCountdown() { p.limit.Reset(priorityFor) }

func (p *csrPriority) end() {
	p.limit.Stop()
	p.release()
}
