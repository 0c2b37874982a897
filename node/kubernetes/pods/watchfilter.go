package pods

import (
	"slices"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
)

// shortWatch works around a rule of client-go's reflector: if a watch ends within a second and without events, the reflector
// lists everything again instead of resuming the watch. So watchFilter delays the end of such a watch until it has lasted this
// long.
const shortWatch = 1100 * time.Millisecond

// watchFilter wraps a watch. It passes each event to a callback before the reflector receives it. It also hides connection
// errors from the reflector, which would otherwise list everything again and miss the events in between.
type watchFilter struct {
	from   watch.Interface
	result chan watch.Event
	done   chan struct{}
	once   sync.Once
}

func newWatchFilter(from watch.Interface, onEvent func(watch.Event)) *watchFilter {
	f := &watchFilter{from: from, result: make(chan watch.Event), done: make(chan struct{})}
	go f.run(onEvent) // The goroutine is ended by Stop, which readers must call.
	return f
}

func (f *watchFilter) run(onEvent func(watch.Event)) {
	defer close(f.result)
	began := time.Now()
	events := 0
	for e := range f.from.ResultChan() {
		if isConnectionError(e) {
			f.from.Stop()
			break
		}
		events++
		onEvent(e)
		select {
		case f.result <- e:
		case <-f.done:
			return
		}
	}
	if events == 0 {
		timer := time.NewTimer(shortWatch - time.Since(began))
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-f.done:
		}
	}
}

// isConnectionError reports whether an event stands for a connection error, not for an error of the
// API server.
func isConnectionError(e watch.Event) bool {
	if e.Type != watch.Error {
		return false
	}
	status, ok := e.Object.(*metav1.Status)
	return ok && status.Details != nil && slices.ContainsFunc(status.Details.Causes, func(c metav1.StatusCause) bool {
		return c.Type == "ClientWatchDecoding"
	})
}

// Stop implements watch.Interface.
func (f *watchFilter) Stop() {
	f.once.Do(func() {
		close(f.done)
		f.from.Stop()
	})
}

// ResultChan implements watch.Interface.
func (f *watchFilter) ResultChan() <-chan watch.Event { return f.result }
