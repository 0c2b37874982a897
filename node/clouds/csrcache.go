package clouds

import (
	"fmt"
	"sync"

	certificates "k8s.io/api/certificates/v1"
	"k8s.io/client-go/tools/cache"
)

// csrCache caches our CSRs as a watch reports them, and wakes the task that waits for a CSR when it
// changes.
type csrCache struct {
	mu      sync.Mutex
	objects map[string]*certificates.CertificateSigningRequest
	waiters map[string]chan struct{}
}

var _ cache.ReflectorStore = (*csrCache)(nil)

func newCSRCache() *csrCache {
	return &csrCache{
		objects: make(map[string]*certificates.CertificateSigningRequest),
		waiters: make(map[string]chan struct{}),
	}
}

// subscribe returns a channel that receives a value when the named CSR may have changed. Only one
// caller at a time may subscribe to a name. The function stop ends the subscription.
func (s *csrCache) subscribe(name string) (changed <-chan struct{}, stop func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ch := make(chan struct{}, 1)
	s.waiters[name] = ch
	return ch, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.waiters[name] == ch {
			delete(s.waiters, name)
		}
	}
}

// get returns the cached CSR, or nil if there is none.
func (s *csrCache) get(name string) *certificates.CertificateSigningRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.objects[name]
}

func (s *csrCache) wake(name string) {
	select {
	case s.waiters[name] <- struct{}{}:
	default: // The waiter is already notified, or there is none and the channel is nil.
	}
}

func requestOf(obj any) (*certificates.CertificateSigningRequest, error) {
	request, ok := obj.(*certificates.CertificateSigningRequest)
	if !ok {
		return nil, fmt.Errorf("unexpected %T in the list of CSRs", obj)
	}
	return request, nil
}

// Add implements cache.ReflectorStore.
func (s *csrCache) Add(obj any) error {
	request, err := requestOf(obj)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[request.Name] = request
	s.wake(request.Name)
	return nil
}

// Update implements cache.ReflectorStore.
func (s *csrCache) Update(obj any) error { return s.Add(obj) }

// Delete implements cache.ReflectorStore.
func (s *csrCache) Delete(obj any) error {
	request, err := requestOf(obj)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, request.Name)
	s.wake(request.Name)
	return nil
}

// Replace implements cache.ReflectorStore.
func (s *csrCache) Replace(list []any, _ string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.objects)
	for _, obj := range list {
		request, err := requestOf(obj)
		if err != nil {
			return err
		}
		s.objects[request.Name] = request
	}
	return s.wakeAll()
}

// Resync implements cache.ReflectorStore.
func (s *csrCache) Resync() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.wakeAll()
}

func (s *csrCache) wakeAll() error {
	for name := range s.waiters {
		s.wake(name)
	}
	return nil
}
