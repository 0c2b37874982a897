package ratelimit

import "time"

// Pods applies two rate limits to each credential: one per pod, and one across all pods. A pod is identified by its namespace
// and name, because a caller can make up the UID. The limit across all pods is needed because a caller with a shared
// credential can make up the name too.
type Pods struct{ each, all *Buckets }

// NewPods creates a limiter that allows each pod the given rate and burst. For a credential as a whole, both values are
// multiplied by the parameter pods.
func NewPods(perSecond float64, burst, pods int) *Pods {
	return &Pods{each: New(perSecond, burst), all: New(perSecond*float64(pods), burst*pods)}
}

// Take counts one action and returns 0. If a limit is reached, it returns how long to wait. The refused actions of one pod do
// not count against the other pods of its credential.
func (p *Pods) Take(credential, namespace, name string, now time.Time) (wait time.Duration) {
	if wait := p.each.Take(credential+" "+namespace+"/"+name, now); wait > 0 {
		return wait
	}
	return p.all.Take(credential, now)
}
