package credential

import (
	"context"
	"time"
)

const (
	// refreshTimeout bounds the requests to the cluster while a valid credential is cached.
	refreshTimeout = 5 * time.Second
	// retryInterval is how long the plugin waits before it asks an unreachable cluster again.
	retryInterval = 30 * time.Second
	// renewalPollInterval is the interval at which the kubectl credential plugin polls the cluster
	// for a new certificate, once the cached one is due for renewal.
	renewalPollInterval = time.Minute
	// minReportedLifetime is the shortest lifetime that the plugin reports to client-go, unless the
	// credential really expires sooner.
	minReportedLifetime = 10 * time.Second
)

// Meaning classifies an error from Source.Fetch, and so decides what happens to the cached
// credential.
type Meaning int

const (
	// Failed means that a local error occurred. It says nothing about the cached credential.
	Failed Meaning = iota
	// Away means that the cluster is unreachable. The cached credential may be used.
	Away
	// Pending means that the next certificate is not issued yet.
	Pending
	// Gone means that the cluster rejected the request. The cached credential is invalid.
	Gone
)

// Source gets credentials from a cache if possible, and otherwise from the cluster.
type Source struct {
	// Cache may be nil.
	Cache *Cache
	// For is how long a cached credential is used without asking the cluster.
	For time.Duration
	// Fetch gets a credential from the cluster. If wait is true, it waits until a credential is
	// issued.
	Fetch func(ctx context.Context, wait bool) (Credential, error)
	// Current reports whether a credential is still the newest one. Unlike Fetch it creates no
	// audit record.
	Current func(ctx context.Context, c Credential) (bool, error)
	// Means classifies an error of Fetch or Current.
	Means func(error) Meaning
	// Warn receives errors that do not prevent an answer.
	Warn func(error)
	// Now defaults to time.Now.
	Now func() time.Time
}

// Get returns a credential and the time until which client-go may use it.
func (s *Source) Get(ctx context.Context) (Credential, time.Time, error) {
	if s.Now == nil {
		s.Now = time.Now
	}
	if s.Cache == nil {
		c, err := s.Fetch(ctx, true)
		return s.answer(record{credential: c, Fetched: s.Now()}, err)
	}
	if r, ok := s.Cache.load(); ok && s.isFresh(r) {
		return s.answer(r, nil)
	}
	unlock, err := s.Cache.lock(ctx)
	if err != nil {
		s.Warn(err)
	} else {
		defer unlock()
	}
	// The cache is read again, because another process may have saved a credential in the meantime.
	r, cached := s.Cache.load()
	if cached && s.isFresh(r) {
		return s.answer(r, nil)
	}
	if !cached || !r.credential.valid(s.Now()) {
		return s.fetch(ctx)
	}
	return s.refresh(ctx, r)
}

// isFresh reports whether a record can be used without asking the cluster.
func (s *Source) isFresh(r record) bool {
	now := s.Now()
	return r.credential.valid(now) && !now.Before(r.Fetched) && now.Before(s.nextCheck(r))
}

// nextCheck returns the time at which the cluster must be asked again.
func (s *Source) nextCheck(r record) time.Time {
	until := r.Fetched.Add(s.For)
	if renewal := laterOf(r.credential.renewAt(), r.Fetched.Add(renewalPollInterval)); renewal.Before(until) {
		until = renewal
	}
	return laterOf(until, r.Failed.Add(retryInterval))
}

func laterOf(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// answer returns the record's credential and the time until which client-go may use it. If err is
// not nil, it returns only err.
func (s *Source) answer(r record, err error) (Credential, time.Time, error) {
	if err != nil {
		return Credential{}, time.Time{}, err
	}
	until := laterOf(s.nextCheck(r), s.Now().Add(minReportedLifetime))
	if end := r.credential.NotAfter.Add(-expiryMargin); end.Before(until) {
		until = end
	}
	return r.credential, until, nil
}

func (s *Source) fetch(ctx context.Context) (Credential, time.Time, error) {
	c, err := s.Fetch(ctx, true)
	if err != nil {
		if m := s.Means(err); m == Gone || m == Pending {
			s.Cache.remove()
		}
		return s.answer(record{}, err)
	}
	return s.saveAndAnswer(record{credential: c, Fetched: s.Now()})
}

func (s *Source) saveAndAnswer(r record) (Credential, time.Time, error) {
	if err := s.Cache.save(r); err != nil {
		s.Warn(err)
	}
	return s.answer(r, nil)
}

// refresh looks for a newer credential while the cached one is valid.
func (s *Source) refresh(ctx context.Context, r record) (Credential, time.Time, error) {
	short, cancel := context.WithTimeout(ctx, refreshTimeout)
	defer cancel()
	next := record{credential: r.credential, Fetched: s.Now()}
	current, err := s.Current(short, r.credential)
	if err == nil && !current {
		next.credential, err = s.Fetch(short, false)
		next.Fetched = s.Now()
	}
	if err == nil {
		return s.saveAndAnswer(next)
	}
	switch s.Means(err) {
	case Away:
		s.Warn(err)
		r.Failed = s.Now()
		return s.saveAndAnswer(r)
	case Pending:
		// The cached credential is outdated, because the logical cloud has changed. Delete it, and
		// wait for the new one.
		s.Cache.remove()
		return s.fetch(ctx)
	case Gone:
		s.Cache.remove()
	case Failed:
	}
	return s.answer(record{}, err)
}
