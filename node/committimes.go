package node

import (
	"math"
	"sync"
	"time"
)

// CommitMinute summarizes the log entries that this node committed as leader during one minute.
type CommitMinute struct {
	Start       time.Time
	Entries     int64
	Median, P99 time.Duration
}

// The histogram's buckets range from 10 µs to 38 s. Each upper bound is 10 % above the previous one.
const (
	firstCommitBucket = 10 * time.Microsecond
	commitBucketRatio = 1.1
	commitBuckets     = 160
)

// commitTimes has a histogram for each minute of the last hour.
type commitTimes struct {
	mu      sync.Mutex
	minutes [60]commitHistogram
}

type commitHistogram struct {
	start   time.Time
	entries int64
	buckets [commitBuckets]int32
}

func (c *commitTimes) observe(now time.Time, took time.Duration) {
	bucket := int(math.Ceil(math.Log(max(1, float64(took)/float64(firstCommitBucket))) / math.Log(commitBucketRatio)))
	start := now.UTC().Truncate(time.Minute)
	c.mu.Lock()
	defer c.mu.Unlock()
	h := &c.minutes[start.Minute()]
	if !h.start.Equal(start) {
		*h = commitHistogram{start: start}
	}
	h.entries++
	h.buckets[min(bucket, commitBuckets-1)]++
}

// lastHour returns the statistics of each minute in the last hour that had commits, oldest first.
func (c *commitTimes) lastHour(now time.Time) (list []CommitMinute) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for ago := len(c.minutes) - 1; ago >= 0; ago-- {
		start := now.UTC().Truncate(time.Minute).Add(-time.Duration(ago) * time.Minute)
		if h := &c.minutes[start.Minute()]; h.start.Equal(start) {
			list = append(list, CommitMinute{Start: start, Entries: h.entries, Median: h.percentile(50), P99: h.percentile(99)})
		}
	}
	return list
}

func (h *commitHistogram) percentile(p int64) time.Duration {
	bucket := 0
	for sum := int64(h.buckets[0]); sum*100 < h.entries*p; sum += int64(h.buckets[bucket]) {
		bucket++
	}
	return time.Duration(float64(firstCommitBucket) * math.Pow(commitBucketRatio, float64(bucket)))
}

// Commits returns commit statistics for each minute of the last hour, oldest first. It omits the minutes in which this node
// committed nothing.
func (n *Node) Commits() []CommitMinute { return n.metrics.commits.lastHour(time.Now()) }
