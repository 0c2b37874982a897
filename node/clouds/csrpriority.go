package clouds

import (
	"sync"
	"time"
)

// priorityFor is how long other work in the cluster waits for a CSR that is being submitted or
// signed.
const priorityFor = time.Second

// csrPriority gives a CSR priority over other work in its Kubernetes cluster. While the priority
// lasts, tasks postpone creating other objects (see [cloudTask.waitForCertificates]).
type csrPriority struct {
	release func()
	limit   *time.Timer
}

// prioritize gives a CSR priority. The priority expires after [maxObjectDelay], unless
// [csrPriority.resetExpiry] sets another time.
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

// resetExpiry makes the priority expire [priorityFor] from now. It is called only when the CSR is
// about to be submitted, so that the CSR does not lose its priority while it waits behind other
// CSRs.
func (p *csrPriority) resetExpiry() { p.limit.Reset(priorityFor) }

func (p *csrPriority) end() {
	p.limit.Stop()
	p.release()
}
