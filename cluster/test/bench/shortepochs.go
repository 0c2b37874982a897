package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/cluster/local"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/sleep"
)

// A key attests once per epoch. With epochs of two slots of a second, 20,000 keys can ask for
// 10,000 attestations a second.
const (
	shortEpochSlots = 2
	shortEpoch      = shortEpochSlots * time.Second
)

// shortEpochs is a cluster whose pods never run out of attestations, so that a load can last.
type shortEpochs struct {
	*signingBench

	chain   duties.Chain
	secrets []*validator.SecretKey
	// used counts the attestations so far. The keys take turns.
	used int
	// loadTime is how long a load lasts.
	loadTime time.Duration
}

func withShortEpochs(
	ctx context.Context, b *bench, name string, loadTime time.Duration, measure func(*shortEpochs) error,
) (err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	k, err := local.StartKubernetes(ctx, b.kubernetes, filepath.Join(b.dir, name+"-kubernetes"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, k.Close(ctx)) }()
	flags := append(signingFlags(k), "--seconds-per-slot=1", fmt.Sprint("--slots-per-epoch=", shortEpochSlots))
	c, err := startClusterWith(ctx, b.bin, filepath.Join(b.dir, name), true, flags...)
	if err != nil {
		return err
	}
	defer c.Stop()
	secrets, err := makeSecrets(b.signingKeys)
	if err != nil {
		return err
	}
	s := &signingBench{bench: b, cluster: c}
	s.api, err = c.apiClient(ctx)
	if err != nil {
		return err
	}
	defer s.api.Close()
	if _, err := s.prepare(ctx, k, secrets); err != nil {
		return err
	}
	o := &shortEpochs{signingBench: s, chain: s.votes.chain, secrets: secrets, loadTime: loadTime}
	o.chain.SecondsPerSlot = 1
	o.chain.SlotsPerEpoch = shortEpochSlots
	if err := o.createHistories(ctx); err != nil {
		return err
	}
	return measure(o)
}

// createHistories lets every key attest for the first time, which must be for the present epoch.
func (s *shortEpochs) createHistories(ctx context.Context) error {
	for s.used < s.signingKeys {
		if _, missed, err := s.conns.attest(ctx, s.next(min(slotDuties, s.signingKeys-s.used))); missed > 0 {
			return err
		}
	}
	return sleep.For(ctx, shortEpoch)
}

// next returns attestations of the present slot for the next keys.
func (s *shortEpochs) next(count int) []duty {
	message := s.chain.Attestation(s.chain.Slot(time.Now()), 0)
	list := make([]duty, count)
	for i := range list {
		list[i] = duty{validatorKey: s.votes.keys[s.used%len(s.votes.keys)], message: message}
		s.used++
	}
	return list
}

// blocks returns blocks for each slot of a load. The pods take turns.
func (s *shortEpochs) blocks(perSlot int) []duty {
	first := s.chain.Slot(time.Now())
	list := make([]duty, perSlot*int(s.loadTime/time.Second))
	for i := range list {
		list[i] = duty{
			validatorKey: s.votes.keys[i%len(s.votes.keys)], message: s.chain.Block(first+int64(i/perSlot), 0),
			due: time.Duration(i) * time.Second / time.Duration(perSlot),
		}
	}
	return list
}
