package pqcache

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/keysteward/keysteward/node/gauge"
)

// Report is what a member knows about its caches. It counts only those of keys that [IsNeeded]
// accepts. Members of different versions exchange it, so its JSON must stay compatible.
type Report struct {
	// Missing counts the caches that this member lacks, and MissingBytes is their size.
	Missing      int   `json:"missing,omitempty"`
	MissingBytes int64 `json:"missingBytes,omitempty"`
	// WithoutMajority counts those of them that a majority of the voters may lack too.
	WithoutMajority int `json:"withoutMajority,omitempty"`
	// Lost counts those of them that no answering member has, and LostRequested those of the lost
	// whose key is in a request. LostExample is a validator with one, preferably with a request.
	Lost          int    `json:"lost,omitempty"`
	LostRequested int    `json:"lostRequested,omitempty"`
	LostExample   []byte `json:"lostExample,omitempty"`
	// Problem says why the last round could not fetch a cache.
	Problem string `json:"problem,omitempty"`
	// Damaged counts the damaged files that this process has found.
	Damaged int `json:"damaged,omitempty"`
	// Unsaved counts the caches that the destination of scheduled backups lacks, and BackupProblem
	// says why. Only the leader reports them.
	Unsaved       int    `json:"unsaved,omitempty"`
	BackupProblem string `json:"backupProblem,omitempty"`
}

// Report returns what this member has last found. It does not wait for the disk.
func (s *Store) Report() Report {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.report
}

func (s *Store) update(change func(*Report)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.report)
}

var (
	missingDesc = gauge.Desc("pq_caches_missing", "Caches of post-quantum keys that this member lacks.")
	damagedDesc = prometheus.NewDesc("keysteward_pq_caches_damaged_total",
		"Damaged caches of post-quantum keys that this member has found.", nil, nil)
)

// Describe implements prometheus.Collector.
func (s *Store) Describe(ch chan<- *prometheus.Desc) {
	ch <- missingDesc
	ch <- damagedDesc
}

// Collect implements prometheus.Collector.
func (s *Store) Collect(ch chan<- prometheus.Metric) {
	r := s.Report()
	gauge.To(ch)(missingDesc, float64(r.Missing))
	ch <- prometheus.MustNewConstMetric(damagedDesc, prometheus.CounterValue, float64(r.Damaged))
}
