package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"
)

// commandLimit is when a command is stopped, so that a slow version does not take hours.
const commandLimit = time.Minute

// commandTimer times commands of the real command line. After an error, its methods do nothing.
type commandTimer struct {
	*localCluster

	bench *bench
	// size ends the name of each figure, as in "500 keys".
	size string
	err  error
}

// floor is the time of work that a command cannot avoid, or of the cheapest command like it.
type floor struct {
	what string
	took time.Duration
}

func (t *commandTimer) path(name string) string { return filepath.Join(t.Dir, name) }

// do runs a step and returns its duration.
func (t *commandTimer) do(step func() error) time.Duration {
	begin := time.Now()
	if t.err == nil {
		t.err = step()
	}
	return time.Since(begin)
}

// run runs a command for which no figure is added.
func (t *commandTimer) run(ctx context.Context, args ...string) (cost commandCost) {
	t.do(func() (err error) {
		cost, err = t.measureCommand(ctx, append(args, "--quiet"))
		return err
	})
	return cost
}

// floorOf runs a command that serves as a floor.
func (t *commandTimer) floorOf(ctx context.Context, what string, args ...string) floor {
	return floor{what, t.run(ctx, args...).elapsed}
}

// oneRequest is the floor of commands that read or change one object.
func (t *commandTimer) oneRequest(ctx context.Context) floor {
	return t.floorOf(ctx, "whoami, which sends one request", "whoami")
}

// measure adds the figures of a command and of its floor. The cost is zero if the command has failed,
// or was stopped at [commandLimit].
func (t *commandTimer) measure(ctx context.Context, name string, f floor, args ...string) commandCost {
	if t.err != nil {
		return commandCost{}
	}
	limited, cancel := context.WithTimeout(ctx, commandLimit)
	defer cancel()
	cost := t.run(limited, args...)
	took := cost.elapsed
	switch {
	case t.err == nil:
	case errors.Is(limited.Err(), context.DeadlineExceeded):
		t.err = nil
		name += " (stopped unfinished)"
		took = commandLimit
	default:
		t.err = fmt.Errorf("%s, %s: %w", name, t.size, t.err)
		return commandCost{}
	}
	t.add(name, "s", took.Seconds())
	t.add(name+": floor: "+f.what, "s", f.took.Seconds())
	return cost
}

func (t *commandTimer) add(name, unit string, value float64) {
	if t.err == nil {
		t.bench.figures = append(t.bench.figures, figure{Name: t.size + ", " + name, Unit: unit, Value: value, Runs: 1})
	}
}
