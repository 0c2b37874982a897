package main

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/client/keystore"
)

const (
	fewKeystores  = 64
	manyKeystores = 1000
	// memoryInterval is the time between two samples of a command's memory.
	memoryInterval = 20 * time.Millisecond
)

// keystoreLoad is what an init container asks for.
type keystoreLoad struct {
	keys   int
	layout keystore.Layout
	kdf    keystore.KDF
}

func (l keystoreLoad) pod(round int) string {
	return fmt.Sprintf("%s-%s-%d-%d", l.layout, l.kdf, l.keys, round)
}

// allocateArgs is the command that writes a pod's keystores to a folder that is named after the
// pod.
func (c *localCluster) allocateArgs(load keystoreLoad, pod string) []string {
	return []string{
		"allocate", "--quiet", "--namespace", "bench", "--pod", pod, "--pod-uid", pod + "-uid",
		"--keys", strconv.Itoa(load.keys),
		"--layout", string(load.layout), "--kdf", string(load.kdf), "--out", filepath.Join(c.Dir, pod),
	}
}

// commandCost is the cost of one run of a command.
type commandCost struct {
	elapsed, processor time.Duration
	peakMiB            float64
}

// measureKeystores measures keysteward allocate of free keys, from its start until all files are
// synced.
func measureKeystores(ctx context.Context, b *bench) error {
	return b.withCluster(ctx, func(c *localCluster) ([]figure, error) {
		if _, err := c.fillPool(ctx, manyKeystores); err != nil {
			return nil, err
		}
		if err := b.compareKeystores(ctx, c, fewKeystores, keystore.Lighthouse); err != nil {
			return nil, err
		}
		if err := b.compareKeystores(ctx, c, manyKeystores, keystore.Layouts()...); err != nil {
			return nil, err
		}
		return c.measureAllocate(ctx, keystoreLoad{manyKeystores, keystore.Lighthouse, keystore.Scrypt}, b.rounds)
	})
}

// compareKeystores measures each layout beside a baseline that derives a key for each keystore. The
// baseline uses all cores, asks no cluster and syncs nothing.
func (b *bench) compareKeystores(ctx context.Context, c *localCluster, keys int, layouts ...keystore.Layout) error {
	start := time.Now()
	if err := makeKeystores(ctx, filepath.Join(b.dir, fmt.Sprint("baseline-", keys)), keys); err != nil {
		return err
	}
	baseline := time.Since(start).Seconds()
	name := fmt.Sprintf("baseline, %d keys, pbkdf2 for each", keys)
	b.figures = append(b.figures, figure{Name: name, Unit: "s", Value: baseline, Runs: 1})
	for _, layout := range layouts {
		figures, err := c.measureAllocate(ctx, keystoreLoad{keys, layout, keystore.PBKDF2}, b.rounds)
		if err != nil {
			return err
		}
		speed := figure{
			Name:  figures[0].Name + ": speed",
			Unit:  "times the baseline",
			Value: baseline / figures[0].Value,
		}
		b.figures = append(append(b.figures, figures...), speed)
	}
	return nil
}

// measureAllocate gives keys to one new pod in each round. The first figure is the time that the
// pod waits.
func (c *localCluster) measureAllocate(ctx context.Context, load keystoreLoad, rounds int) ([]figure, error) {
	var elapsed, processor, repeated []time.Duration
	peakMiB := 0.0
	for round := range rounds {
		pod := load.pod(round)
		args := c.allocateArgs(load, pod)
		first, err := c.measureCommand(ctx, args)
		if err != nil {
			return nil, err
		}
		second, err := c.measureCommand(ctx, args)
		if err != nil {
			return nil, err
		}
		elapsed = append(elapsed, first.elapsed)
		processor = append(processor, first.processor)
		repeated = append(repeated, second.elapsed)
		peakMiB = max(peakMiB, first.peakMiB, second.peakMiB)
		if err := c.releaseAll(ctx, pod); err != nil {
			return nil, err
		}
	}
	name := fmt.Sprintf("keysteward allocate, %d keys, %s, %s", load.keys, load.layout, load.kdf)
	return []figure{
		median(name, elapsed),
		median(name+": repeated", repeated),
		median(name+": processor time", processor),
		{Name: name + ": memory", Unit: "MiB", Value: peakMiB, Runs: rounds},
	}, nil
}

// shownMessageBytes is how much of a failed command's standard error is shown.
const shownMessageBytes = 1000

// measureCommand runs a client command. It samples the memory, because the peak that Linux reports
// for a child that has ended can be the parent's peak. The memory is 0 without /proc.
func (c *localCluster) measureCommand(ctx context.Context, args []string) (cost commandCost, err error) {
	cmd, err := c.command(ctx, args...)
	if err != nil {
		return cost, err
	}
	var messages bytes.Buffer
	cmd.Stderr = &messages
	start := time.Now()
	if err := cmd.Start(); err != nil {
		return cost, fmt.Errorf("start keysteward %s: %w", args[0], err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case <-time.After(memoryInterval):
			resident, _ := residentMemory(cmd.Process.Pid)
			cost.peakMiB = max(cost.peakMiB, resident)
		case err := <-ended:
			if err != nil {
				last := messages.Bytes()[max(0, messages.Len()-shownMessageBytes):]
				return cost, fmt.Errorf("keysteward %s: %w: %s", args[0], err, last)
			}
			cost.elapsed = time.Since(start)
			cost.processor = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
			return cost, nil
		}
	}
}
