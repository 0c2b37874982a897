package podtoken

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/sleep"
)

// This file detects periods in which Kubernetes does not answer token reviews. A probe is a review
// that is sent only to find out whether reviews work.

const (
	// A probe is sent if no review has ended for probeAfter. During an outage, probeAgainAfter
	// applies instead.
	probeAfter      = 20 * time.Second
	probeAgainAfter = 2 * time.Second
	// maxFailures caps health.failures. So an outage ends after at most that many answered reviews
	// in a row.
	maxFailures = 5
	// A token counts as unused if it was not reviewed for unusedAfter. That is longer than an
	// Ethereum epoch, and every validator signs once per epoch.
	unusedAfter = 10 * time.Minute
)

// health sums up the recent reviews.
type health struct {
	// failures rises with each failed review and falls with each answered one, so that occasional
	// answers do not end an outage.
	failures          int
	since, lastReview time.Time
	reason            string
}

// Outage describes a period in which most reviews fail. The members of the cluster send it to each
// other, so its JSON must stay compatible.
type Outage struct {
	Reason string `json:"reason"`
	// Lasted is how long the outage has lasted. It is a duration and not a start time, because the
	// clocks of members can differ.
	Lasted time.Duration `json:"lasted"`
	// FirstExpiry is the earliest time at which a pod has no valid token left. It is zero if no
	// token is in use.
	FirstExpiry time.Time `json:"firstExpiry,omitzero"`
	// NoKeys means that [Cache.Presume] lacks the public keys, for example because the node started
	// during the outage.
	NoKeys bool `json:"noKeys,omitempty"`
}

func (c *Cache) noteReview(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := &c.health
	h.lastReview = time.Now()
	if err == nil || errors.Is(err, ErrRefused) {
		h.failures = max(h.failures-1, 0)
		return
	}
	if h.failures == 0 {
		h.since = h.lastReview
	}
	h.failures = min(h.failures+1, maxFailures)
	h.reason = strings.TrimPrefix(err.Error(), ErrUnavailable.Error()+": ")
}

// Probe sends probes until the context ends, so that [Cache.Outage] stays current while pods cause
// no reviews. That happens if the pods use other members, or if their tokens have expired.
func (c *Cache) Probe(ctx context.Context) {
	for pause := probeAfter; sleep.For(ctx, pause) == nil; pause = probeAgainAfter {
		if c.probeIsDue() {
			probeCtx, cancel := context.WithTimeout(ctx, reviewTimeout)
			_, _ = c.review(probeCtx, "")
			cancel()
		}
	}
}

func (c *Cache) probeIsDue() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	quiet := time.Since(c.health.lastReview)
	return quiet >= probeAfter || (c.health.failures > 0 && quiet >= probeAgainAfter)
}

// Outage returns nil while reviews work. FirstExpiry covers only the pods for which needsToken
// returns true.
func (c *Cache) Outage(needsToken func(Pod) bool) *Outage {
	c.mu.Lock()
	h := c.health
	c.mu.Unlock()
	if h.failures == 0 {
		return nil
	}
	outage := &Outage{Reason: h.reason, Lasted: time.Since(h.since), NoKeys: c.keys.Load() == nil}
	for pod, expires := range c.newestTokens() {
		isFirst := outage.FirstExpiry.IsZero() || expires.Before(outage.FirstExpiry)
		if isFirst && expires.After(h.since) && needsToken(pod) {
			outage.FirstExpiry = expires
		}
	}
	return outage
}

// newestTokens returns when the newest token of each pod expires. It omits a token that its pod
// stopped sending before it expired, because the pod may now be sending a newer token to another
// member.
func (c *Cache) newestTokens() map[Pod]time.Time {
	now := failpoint.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	newest := make(map[Pod]time.Time)
	for _, v := range c.accepted {
		unused := min(now.Sub(v.used), v.expires.Sub(v.used)) > unusedAfter
		if !v.rejected && !unused && v.expires.After(newest[v.pod]) {
			newest[v.pod] = v.expires
		}
	}
	return newest
}
