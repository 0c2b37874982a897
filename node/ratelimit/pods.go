package ratelimit

import "time"

// Pods limits the rate of what a credential does for one pod, and of what it does for all pods together. A pod is identified
// by its namespace and name, because a caller can choose the UID. The second limit exists because a credential that many pods
// share can choose the name too.
type Pods struct{ each, all *Buckets }

// NewPods creates a limit with this rate and burst for each pod. A credential gets the allowance of the given number of pods.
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
