package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// overloadStep is the time between two groups of requests.
	overloadStep = 100 * time.Millisecond
	// overloadBacklog limits the number of unanswered requests to as many as are sent in this time.
	// A client that falls behind in reading its answers would otherwise spend all its time on new
	// connections.
	overloadBacklog = 1500 * time.Millisecond
)

// measureOverload asks for more signatures than the cluster can make.
func measureOverload(ctx context.Context, b *bench) error {
	return withBuilds(ctx, b, "overload", func(all builds) error {
		if err := b.add(measureOnSeparateCores(ctx, b, all)); err != nil {
			return err
		}
		return b.add(all.inTurns(func(s *shortEpochs) ([]figure, error) {
			return s.measure(ctx, "overload, all share the cores: ")
		}))
	})
}

// measureOnSeparateCores gives the nodes half of the cores, and the pods the other half. On shared
// cores, the requests that the proxies refuse take processor time from the nodes.
func measureOnSeparateCores(ctx context.Context, b *bench, all builds) (_ []figure, err error) {
	cores, _ := usableCores(ctx)
	if len(cores) < 2 {
		b.leftOut = append(b.leftOut, "overload of nodes with cores of their own, which needs taskset and two cores")
		return nil, nil
	}
	var nodes []int
	pods := []int{os.Getpid()}
	for _, s := range all {
		itsNodes, itsPods, err := s.processIDs()
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, itsNodes...)
		pods = append(pods, itsPods...)
	}
	defer func() { err = errors.Join(err, pinToCores(ctx, nodes, cores), pinToCores(ctx, pods, cores)) }()
	half := len(cores) / 2
	if err := errors.Join(pinToCores(ctx, nodes, cores[:half]), pinToCores(ctx, pods, cores[half:])); err != nil {
		return nil, err
	}
	return all.inTurns(func(s *shortEpochs) ([]figure, error) {
		return s.measure(ctx, "overload, nodes apart from pods: ")
	})
}

// measure overloads the cluster with twice its highest rate. It measures that rate both before and
// after the overload, because the speed of a virtual machine drifts within a minute.
func (s *shortEpochs) measure(ctx context.Context, name string) ([]figure, error) {
	logProgress("  " + name + "the highest rate")
	rateBefore, err := s.highestRate(ctx)
	if err != nil {
		return nil, err
	}
	termBefore, err := s.cluster.highestTerm(ctx)
	if err != nil {
		return nil, err
	}
	logProgress("  twice that rate")
	var blocks clientResult
	var proposing sync.WaitGroup
	proposing.Go(func() { blocks, err = attestInOwnProcess(ctx, s.blocks(1)) })
	asked, signed := s.flood(ctx, 2*rateBefore)
	proposing.Wait()
	if err != nil {
		return nil, err
	}
	for second, took := range blocks.Latencies {
		if took > time.Second/2 {
			logProgress(fmt.Sprintf("  the block of second %d took %s", second, took.Round(time.Millisecond)))
		}
	}
	termAfter, err := s.cluster.highestTerm(ctx)
	if err != nil {
		return nil, err
	}
	logProgress("  the highest rate again")
	rateAfter, err := s.highestRate(ctx)
	if err != nil {
		return nil, err
	}
	highest := (rateBefore + rateAfter) / 2
	s.hadProblems = s.hadProblems || termAfter > termBefore || blocks.Missed > 0
	return []figure{
		{Name: name + "highest rate before it", Unit: "per second", Value: rateBefore},
		{Name: name + "highest rate after it", Unit: "per second", Value: rateAfter},
		{Name: name + "attestations requested", Unit: "per second", Value: asked},
		{Name: name + "attestations signed", Unit: "per second", Value: signed},
		{Name: name + "the same, of the highest rate", Unit: "%", Value: 100 * signed / highest},
		median(name+"a block, median", blocks.Latencies),
		extreme(name+"a block, slowest", blocks.Latencies, 1),
		{
			Name:  name + "blocks without a signature",
			Unit:  "blocks",
			Value: float64(blocks.Missed),
			Runs:  len(blocks.Latencies),
		},
		{Name: name + "elections", Unit: "terms", Value: float64(termAfter - termBefore)},
	}, nil
}

// highestRate lets all keys attest again and again for half of loadTime, with as many concurrent
// requests as a slot has duties. The time spent waiting for the next epoch does not count.
func (s *shortEpochs) highestRate(ctx context.Context) (float64, error) {
	var signed int
	var took time.Duration
	for took < s.loadTime/2 {
		if err := sleep.For(ctx, shortEpoch); err != nil {
			return 0, err
		}
		list := s.next(s.signingKeys)
		begin := time.Now()
		pass, err := s.conns.attestAll(ctx, list, slotDuties, s.loadTime/2-took)
		took += time.Since(begin)
		signed += pass.Runs
		// On a slow machine, this load is an overload already, so the proxies refuse a part of it.
		if errors.Is(err, errUnavailable) && pass.Runs > 0 {
			logProgress("  failed requests do not count: " + err.Error())
			s.hadProblems = true
		} else if err != nil {
			return 0, err
		}
	}
	return float64(signed) / took.Seconds(), sleep.For(ctx, shortEpoch)
}

// flood asks for attestations at a rate, without waiting for the answers. It returns the rates of
// requests and of signatures, measured up to its last request.
func (s *shortEpochs) flood(ctx context.Context, perSecond float64) (asked, signed float64) {
	var signatures atomic.Int64
	defer s.conns.closeIdle()
	var requests sync.WaitGroup
	defer requests.Wait()
	unanswered := make(chan struct{}, int(perSecond*overloadBacklog.Seconds()))
	begin := time.Now()
	for end := overloadStep; end <= s.loadTime && ctx.Err() == nil; end += overloadStep {
		for _, d := range s.next(int(perSecond * overloadStep.Seconds())) {
			asked++
			unanswered <- struct{}{}
			requests.Go(func() {
				defer func() { <-unanswered }()
				if s.conns.sign(ctx, d) == nil {
					signatures.Add(1)
				}
			})
		}
		time.Sleep(end - time.Since(begin))
	}
	took := time.Since(begin).Seconds()
	return asked / took, float64(signatures.Load()) / took
}
