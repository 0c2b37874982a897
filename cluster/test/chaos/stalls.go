package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// The test wakes up after each wakeGap. Being late by up to usualDelay is normal.
	wakeGap    = 20 * time.Millisecond
	usualDelay = 20 * time.Millisecond
	// The test syncs a file after each syncGap. Taking up to usualSync is normal.
	syncGap   = 100 * time.Millisecond
	usualSync = 50 * time.Millisecond
)

// stallMonitor records when the test's own machine stalls. It measures only the test's own process
// and file, which no injected fault affects.
type stallMonitor struct {
	mu     sync.Mutex
	stalls []span // sorted by their beginnings
}

// measure runs until stop is called. It also measures the disk of syncedFile, unless that is empty.
func (m *stallMonitor) measure(ctx context.Context, syncedFile string) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	var measuring sync.WaitGroup
	var err error
	measuring.Go(func() { m.measureScheduling(ctx) })
	if syncedFile != "" {
		measuring.Go(func() { err = m.measureSyncs(ctx, syncedFile) })
	}
	return func() error {
		cancel()
		measuring.Wait()
		return err
	}
}

func (m *stallMonitor) addStall(s span) {
	m.mu.Lock()
	defer m.mu.Unlock()
	at, _ := slices.BinarySearchFunc(m.stalls, s, func(a, b span) int { return a.since.Compare(b.since) })
	m.stalls = slices.Insert(m.stalls, at, s)
}

// stalledIn returns how long the machine stalled within a span. A time in which both the processor
// and the disk stalled counts only once.
func (m *stallMonitor) stalledIn(s span) (sum time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, stall := range m.stalls {
		if shared := stall.overlap(s); shared > 0 {
			sum += shared
			s.since = stall.until
		}
	}
	return sum
}

// stalledPercent returns the share of the last period in which the machine stalled.
func (m *stallMonitor) stalledPercent(period time.Duration) int {
	now := time.Now()
	return int(100 * m.stalledIn(span{now.Add(-period), now}) / period)
}

// measureScheduling records the times at which the machine kept this process waiting for a
// processor, until the context ends.
func (m *stallMonitor) measureScheduling(ctx context.Context) {
	for due := time.Now().Add(wakeGap); sleep.For(ctx, time.Until(due)) == nil; due = time.Now().Add(wakeGap) {
		if time.Since(due) > usualDelay {
			m.addStall(span{due, time.Now()})
		}
	}
}

// measureSyncs records the times at which the disk of this file was slow, until the context ends.
func (m *stallMonitor) measureSyncs(ctx context.Context, path string) error {
	file, err := os.Create(path)
	if err != nil {
		return fmt.Errorf("measure the disk: %w", err)
	}
	defer file.Close()
	for sleep.For(ctx, syncGap) == nil {
		began := time.Now()
		_, err := file.Write([]byte{0})
		if err == nil {
			err = file.Sync()
		}
		if err != nil {
			return fmt.Errorf("measure the disk: %w", err)
		}
		if time.Since(began) > usualSync {
			m.addStall(span{began, time.Now()})
		}
	}
	return nil
}
