package podtoken

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// A probe is sent if no review has ended for probeAfter, or during an outage for
	// probeAgainAfter.
	probeAfter      = 20 * time.Second
	probeAgainAfter = 2 * time.Second
	// maxFailures is how many answered reviews in a row end any outage.
	maxFailures = 5
	// unusedAfter is longer than an epoch, in which every validator signs.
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

// Outage describes a period in which most reviews fail. Members exchange it, so its JSON must stay
// compatible.
type Outage struct {
	Reason string `json:"reason"`
	// Lasted is a duration, because the clocks of members can differ.
	Lasted time.Duration `json:"lasted"`
	// FirstExpiry is the earliest time at which a pod has no valid token left. It is zero if no
	// token is in use.
	FirstExpiry time.Time `json:"firstExpiry,omitzero"`
	// NoKeys means that [Cache.Presume] lacks the public keys, as after a start during the outage.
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

// Probe keeps [Cache.Outage] current while pods cause no reviews, until the context ends. They
// cause none at a member that they do not use, or once their tokens have expired.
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

// newestTokens returns when the newest token of each pod expires. It omits a token that went out of
// use while it was valid, because its pod may send a newer one to another member.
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
