package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	pb "github.com/wealdtech/eth2-signer-api/pb/v1"
)

// load asks for one attestation of each key, until the keys or the time are used up. All keys vote
// alike.
type load struct {
	Keys  [][]byte
	Epoch uint64
	// AtOnce attestations are in progress at a time: in one call if Batch is true, and otherwise
	// each in its own.
	AtOnce   int
	Batch    bool
	Duration time.Duration
}

type result struct {
	Signed int
	Took   time.Duration
}

// attesterDomain begins with DOMAIN_BEACON_ATTESTER, which Dirk checks.
var attesterDomain = append([]byte{1}, make([]byte, 31)...)

func (l load) requests() (list []*pb.SignBeaconAttestationRequest) {
	root := make([]byte, 32)
	data := &pb.AttestationData{
		Slot: 32 * l.Epoch, BeaconBlockRoot: root,
		Source: &pb.Checkpoint{Epoch: l.Epoch - 1, Root: root}, Target: &pb.Checkpoint{Epoch: l.Epoch, Root: root},
	}
	for _, key := range l.Keys {
		list = append(list, &pb.SignBeaconAttestationRequest{
			Id: &pb.SignBeaconAttestationRequest_PublicKey{PublicKey: key}, Domain: attesterDomain, Data: data,
		})
	}
	return list
}

func (l load) run(ctx context.Context, signer pb.SignerClient) (result, error) {
	workers := l.AtOnce
	size := 1
	if l.Batch {
		workers, size = size, workers
	}
	calls := slices.Collect(slices.Chunk(l.requests(), size))
	failures := make([]error, workers)
	var next, signed atomic.Int64
	var all sync.WaitGroup
	begin := time.Now()
	for worker := range workers {
		all.Go(func() {
			for failures[worker] == nil && time.Since(begin) < l.Duration {
				i := int(next.Add(1)) - 1
				if i >= len(calls) {
					return
				}
				failures[worker] = l.call(ctx, signer, calls[i])
				signed.Add(int64(len(calls[i])))
			}
		})
	}
	all.Wait()
	return result{Signed: int(signed.Load()), Took: time.Since(begin)}, errors.Join(failures...)
}

func (l load) call(ctx context.Context, signer pb.SignerClient, requests []*pb.SignBeaconAttestationRequest) error {
	if !l.Batch {
		answer, err := signer.SignBeaconAttestation(ctx, requests[0])
		return check(err, answer)
	}
	answers, err := signer.SignBeaconAttestations(ctx, &pb.SignBeaconAttestationsRequest{Requests: requests})
	if err == nil && len(answers.GetResponses()) != len(requests) {
		err = fmt.Errorf("%d answers for %d requests", len(answers.GetResponses()), len(requests))
	}
	return check(err, answers.GetResponses()...)
}

func check(err error, answers ...*pb.SignResponse) error {
	if err != nil {
		return fmt.Errorf("ask Dirk: %w", err)
	}
	for _, answer := range answers {
		if answer.GetState() != pb.ResponseState_SUCCEEDED {
			return fmt.Errorf("ask Dirk: no signature: %s", answer.GetState())
		}
	}
	return nil
}
