package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math/bits"
	"os"
	"slices"
	"time"

	"github.com/keysteward/keysteward/cluster/test/xmsspeer"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

const (
	// turnsPerRound is the number of pairs of runs for each of --rounds. The runs are short, so
	// that both of a pair meet the machine in the same condition.
	turnsPerRound = 5
	// A run on one core has 2^leafLevels leaves, 2^slotLevels slots, or signaturesPerTurn
	// signatures.
	leafLevels, slotLevels, signaturesPerTurn = 13, 19, 8
)

// measurePostQuantum compares package leanxmss with the official library, on one core and on all.
func measurePostQuantum(ctx context.Context, b *bench) (err error) {
	library, err := buildTool(ctx, b.tool, xmsspeer.Tool)
	if err != nil {
		return err
	}
	cores, err := usableCores(ctx)
	if err != nil {
		return err
	}
	self := []int{os.Getpid()}
	defer func() { err = errors.Join(err, pinToCores(context.WithoutCancel(ctx), self, cores)) }()
	for _, n := range slices.Compact([]int{1, len(cores)}) {
		// The library has no setting for threads. Its process inherits the cores.
		if err := pinToCores(ctx, self, cores[:n]); err != nil {
			return err
		}
		peer, err := xmsspeer.Start(ctx, library)
		if err != nil {
			return err
		}
		c := &keyComparison{bench: b, peer: peer, cores: n}
		if err := errors.Join(c.measure(ctx), peer.Close()); err != nil {
			return err
		}
	}
	return nil
}

type keyComparison struct {
	*bench
	peer  *xmsspeer.Peer
	cores int
}

// sameWork is one turn's work for both sides. Each returns what the other must return too.
type sameWork struct {
	ours   func() ([]byte, error)
	theirs []xmsspeer.Request
}

func (c *keyComparison) measure(ctx context.Context) error {
	secret := make([]byte, leanxmss.SeedLength)
	_, _ = rand.Read(secret)
	seed, err := leanxmss.AccountSeedFromBytes(secret)
	if err != nil {
		return err
	}
	more := bits.Len(uint(c.cores - 1))
	size := leanxmss.Size{XMSS: leafLevels + more, VRF: slotLevels + more}
	for tree, levels := range []int{leanxmss.XMSS: size.XMSS, leanxmss.VRF: size.VRF} {
		tree := leanxmss.Tree(tree)
		work := sameWork{
			ours: func() ([]byte, error) {
				cache, err := leanxmss.BuildTree(ctx, seed, tree, size, c.cores)
				if err != nil {
					return nil, err
				}
				return cache.Bytes()[2:], nil
			},
			theirs: []xmsspeer.Request{
				{Operation: "build", Tree: tree.String(), Seed: xmsspeer.TreeSeed(secret, tree), Levels: levels},
			},
		}
		what := fmt.Sprintf("%s tree with 2^%d leaves", tree, levels)
		if err := c.alternate(what, func() sameWork { return work }); err != nil {
			return err
		}
	}
	if c.cores > 1 {
		return nil // Both sides make a signature on one core.
	}
	return c.measureSigning(ctx, seed, size)
}

// measureSigning uses the peer's last XMSS key, which has only one subtree.
func (c *keyComparison) measureSigning(ctx context.Context, seed *leanxmss.AccountSeed, size leanxmss.Size) error {
	built, err := leanxmss.Build(ctx, seed, leanxmss.Size{XMSS: size.XMSS}, leanxmss.Options{Workers: 1})
	if err != nil {
		return err
	}
	signer, err := leanxmss.NewSigner(seed, built.Key, built.XMSS)
	if err != nil {
		return err
	}
	leaf := uint32(0)
	next := func() (work sameWork) {
		for range signaturesPerTurn {
			work.theirs = append(work.theirs, xmsspeer.Request{
				Operation: "sign", Message: make([]byte, len(leanxmss.Message{})), Index: leaf % (1 << size.XMSS),
			})
			leaf++
		}
		work.ours = func() (all []byte, err error) {
			for _, request := range work.theirs {
				signature, err := signer.Sign(leanxmss.Message(request.Message), request.Index)
				if err != nil {
					return nil, err
				}
				all = append(all, signature[:]...)
			}
			return all, nil
		}
		return work
	}
	// The first signature rebuilds the subtree, which both sides then keep.
	if _, _, err := c.turn(next()); err != nil {
		return err
	}
	return c.alternate(fmt.Sprint(signaturesPerTurn, " signatures"), next)
}

// alternate adds the medians of both sides, and those of their ratios in each turn.
func (c *keyComparison) alternate(what string, next func() sameWork) error {
	var ourTimes, theirTimes []time.Duration
	var byProcessor, byClock []float64
	for range c.rounds * turnsPerRound {
		ours, theirs, err := c.turn(next())
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		ourTimes, theirTimes = append(ourTimes, ours.processor), append(theirTimes, theirs.processor)
		byProcessor = append(byProcessor, theirs.processor.Seconds()/ours.processor.Seconds())
		byClock = append(byClock, theirs.elapsed.Seconds()/ours.elapsed.Seconds())
	}
	name := fmt.Sprintf("%s, %s, cores: %d", what, leanxmss.Kernel(), c.cores)
	speed := func(by string, ratios []float64) figure {
		slices.Sort(ratios)
		middle := ratios[len(ratios)/2]
		return figure{Name: name + ": speed by " + by, Unit: "times the library's", Value: middle, Runs: len(ratios)}
	}
	return c.add([]figure{
		median(name+": processor time", ourTimes), median(name+": the library's processor time", theirTimes),
		speed("processor time", byProcessor), speed("elapsed time", byClock),
	}, nil)
}

func (c *keyComparison) turn(work sameWork) (ours, theirs commandCost, err error) {
	start, used := time.Now(), ownProcessorTime()
	ourResult, err := work.ours()
	if err != nil {
		return ours, theirs, err
	}
	ours = commandCost{elapsed: time.Since(start), processor: ownProcessorTime() - used}
	var theirResult []byte
	for _, request := range work.theirs {
		answer, err := c.peer.Call(request)
		if err != nil {
			return ours, theirs, err
		}
		theirs.elapsed += answer.Elapsed
		theirs.processor += answer.Processor
		theirResult = slices.Concat(theirResult, answer.Cache, answer.Proof)
	}
	if !bytes.Equal(ourResult, theirResult) {
		return ours, theirs, errors.New("our result differs from the official library's")
	}
	return ours, theirs, nil
}
