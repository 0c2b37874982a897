package main

import (
	"context"
	"fmt"
	"os"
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

// measureScheduling records the times at which the machine kept this process waiting for a processor, until the context ends.
func (r *dutyRecord) measureScheduling(ctx context.Context) {
	for due := time.Now().Add(wakeGap); sleep.For(ctx, time.Until(due)) == nil; due = time.Now().Add(wakeGap) {
		if time.Since(due) > usualDelay {
			r.addStall(span{due, time.Now()})
		}
	}
}

// measureSyncs records the times at which the disk of this file was slow, until the context ends.
func (r *dutyRecord) measureSyncs(ctx context.Context, path string) error {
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
			r.addStall(span{began, time.Now()})
		}
	}
	return nil
}
