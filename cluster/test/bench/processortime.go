package main

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// clockTick is the unit of processor time in /proc.
const clockTick = 10 * time.Millisecond

// processorTime returns the processor time used by this process, by the processes in others, and by
// their children. Unlike a rate, it hardly depends on other work on the machine. It is 0 without
// /proc.
func processorTime(others ...int) time.Duration {
	return processorTimeOf(slices.Concat(others, []int{os.Getpid()})...)
}

// processorTimeOf is [processorTime] without this process.
func processorTimeOf(wanted ...int) time.Duration {
	files, _ := filepath.Glob("/proc/[0-9]*/stat")
	ticks := 0
	for _, path := range files {
		raw, err := os.ReadFile(path)
		if err != nil {
			continue // it has ended
		}
		// The second field, the name in parentheses, may have spaces.
		fields := strings.Fields(string(raw[strings.LastIndexByte(string(raw), ')')+1:]))
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
		parent, _ := strconv.Atoi(fields[1])
		isChild := parent != os.Getpid() && slices.Contains(wanted, parent)
		if slices.Contains(wanted, pid) || isChild {
			user, _ := strconv.Atoi(fields[11])
			system, _ := strconv.Atoi(fields[12])
			ticks += user + system
		}
	}
	return time.Duration(ticks) * clockTick
}

// costOf measures the processor time per operation of a load, in milliseconds.
func costOf(name string, processes []int, load func() (figure, error)) (measured, cost figure, err error) {
	before := processorTime(processes...)
	measured, err = load()
	took := processorTime(processes...) - before
	cost = figure{
		Name:  name,
		Unit:  "ms",
		Value: took.Seconds() * 1000 / float64(max(1, measured.Runs)),
		Runs:  measured.Runs,
	}
	return measured, cost, err
}

// ownProcessorTime returns the processor time used by this process. It is more precise than /proc.
func ownProcessorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
