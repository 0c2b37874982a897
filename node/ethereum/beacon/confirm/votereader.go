package confirm

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// pollInterval is the time between two requests to a beacon node that does not have the slot's
	// block yet.
	pollInterval = 50 * time.Millisecond
	// maxEpochsBehind is the number of epochs without a block after which a chain can justify
	// nothing more.
	maxEpochsBehind = 2
)

// VoteReader is the only code that asks a beacon node for attestation data. That request can harm
// the node's other clients, so the reader keeps two rules for all its callers:
//
//  1. It asks only once the node has the slot's block, or the slot's attestations are due. Prysm
//     gives its first answer of a slot to all its clients, so after an earlier request they would
//     vote for an old head, and in an epoch's first slot for a wrong target.
//  2. It takes one answer from a node that is more than two epochs behind, because Lighthouse
//     processes every epoch since its head anew for each request. It asks again only after the
//     node's head has reached the slot of that request, or has moved and then stood still for an
//     epoch. A failed request is repeated after one slot, and the wait doubles up to an epoch.
//
// A request names its slot, so it is harmless if it is delayed into the next one. A VoteReader is
// not safe for concurrent use.
type VoteReader struct {
	client *beaconapi.Client
	clock  beaconapi.Clock
	// behind is the last request that the node got while it was far behind.
	behind voteAnswer
	// head is the slot of the node's head, as it has been since the slot headSince.
	head, headSince uint64
	// omitsIndex is set if the node has refused committee_index, and has answered without it.
	omitsIndex bool
}

// voteAnswer is the result of a request for a slot, and the slot of the node's head at that time.
type voteAnswer struct {
	slot, head uint64
	vote       *Vote
	err        error
	// retryAfter is the number of slots after which a failed request is repeated.
	retryAfter uint64
}

// VoteQuery asks what a beacon node would vote for in a slot.
type VoteQuery struct {
	Slot uint64
	// Schedule has the slot's deadlines. Its zero value stands for those before Gloas.
	Schedule *beaconapi.Schedule
	// Now is the clock from which the caller computes slots.
	Now func() time.Time
	// Head returns the slot of the node's head, or an error if the caller cannot use the node.
	Head func(context.Context) (uint64, error)
	// Waits, if set, is called each time that it is too early to ask.
	Waits func()
}

// NewVoteReader returns a reader for one beacon node.
func NewVoteReader(c *beaconapi.Client, clock beaconapi.Clock) *VoteReader {
	return &VoteReader{client: c, clock: clock}
}

// Read waits until the beacon node may be asked, and returns the source and target that it would
// attest to.
func (r *VoteReader) Read(ctx context.Context, q VoteQuery) (*Vote, error) {
	head, err := r.awaitBlockOrDeadline(ctx, q)
	if err != nil {
		return nil, err
	}
	if head/r.clock.PerEpoch+maxEpochsBehind >= q.Slot/r.clock.PerEpoch {
		return r.ask(ctx, q)
	}
	if head != r.head {
		r.head = head
		r.headSince = q.Slot
	}
	hasSettledElsewhere := head != r.behind.head && q.Slot >= r.headSince+r.clock.PerEpoch
	isRetryDue := r.behind.err != nil && head == r.behind.head && q.Slot >= r.behind.slot+r.behind.retryAfter
	switch {
	case head >= r.behind.slot, hasSettledElsewhere:
		r.askBehind(ctx, q, 1)
	case isRetryDue:
		r.askBehind(ctx, q, min(2*r.behind.retryAfter, r.clock.PerEpoch))
	}
	return r.recall(q.Slot, head)
}

func (r *VoteReader) askBehind(ctx context.Context, q VoteQuery, retryAfter uint64) {
	vote, err := r.ask(ctx, q)
	r.behind = voteAnswer{slot: q.Slot, head: r.head, vote: vote, err: err, retryAfter: retryAfter}
}

// awaitBlockOrDeadline returns the slot of the node's head, once the first rule allows a request.
func (r *VoteReader) awaitBlockOrDeadline(ctx context.Context, q VoteQuery) (uint64, error) {
	attestation, _ := q.Schedule.Deadlines(q.Slot/r.clock.PerEpoch, r.clock.Slot)
	due := r.clock.TimeOf(q.Slot).Add(attestation)
	for {
		head, err := q.Head(ctx)
		left := due.Sub(q.Now())
		if err != nil || head >= q.Slot || left <= 0 {
			return head, err
		}
		if q.Waits != nil {
			q.Waits()
		}
		if err := sleep.For(ctx, min(pollInterval, left)); err != nil {
			return 0, err
		}
	}
}

// recall answers for a node that is far behind and has been asked. While its head stays the same,
// so do the source of its votes and the root of their target.
//
// If its vote is not known, the node counts as syncing and never as silent. It may be behind
// because it rejects an invalid chain, and one failed request must not end its objection.
func (r *VoteReader) recall(slot, head uint64) (*Vote, error) {
	if head != r.behind.head {
		return nil, fmt.Errorf(
			"%w: its head is at slot %d, but the current slot is %d", beaconapi.ErrSyncing, head, slot)
	}
	if r.behind.err != nil {
		return nil, fmt.Errorf("%w: its head is at slot %d, and the request for its vote failed: %s",
			beaconapi.ErrSyncing, head, r.behind.err.Error())
	}
	vote := *r.behind.vote
	vote.Slot = slot
	vote.Target.Epoch = slot / r.clock.PerEpoch
	return &vote, nil
}

type attestationData struct {
	Source attestedCheckpoint `json:"source"`
	Target attestedCheckpoint `json:"target"`
}

type attestedCheckpoint struct {
	Epoch *beaconapi.Number  `json:"epoch"`
	Root  *beaconapi.Bytes32 `json:"root"`
}

// request sends committee_index first, also from Gloas on. The specification drops it there, but
// Lighthouse, Nimbus and Grandine still demand it.
func (r *VoteReader) request(ctx context.Context, slot uint64) (attestationData, error) {
	get := func(omitsIndex bool) (attestationData, error) {
		path := fmt.Sprint("/eth/v1/validator/attestation_data?slot=", slot)
		if !omitsIndex {
			path += "&committee_index=0"
		}
		data, err := beaconapi.GetData[attestationData](ctx, r.client, path)
		if err == nil {
			r.omitsIndex = omitsIndex
		}
		return data, err
	}
	data, err := get(r.omitsIndex)
	if beaconapi.HasStatus(err, http.StatusBadRequest) {
		return get(!r.omitsIndex)
	}
	return data, err
}

func (r *VoteReader) ask(ctx context.Context, q VoteQuery) (*Vote, error) {
	epoch := q.Slot / r.clock.PerEpoch
	data, err := r.request(ctx, q.Slot)
	if err != nil {
		return nil, err
	}
	source := data.Source
	target := data.Target
	hasSource := source.Epoch != nil && source.Root != nil
	hasTarget := target.Epoch != nil && target.Root != nil
	if !hasSource || !hasTarget || uint64(*target.Epoch) != epoch {
		return nil, fmt.Errorf("the attestation data of beacon node %s has no source, or has no target in epoch %d",
			r.client.Origin, epoch)
	}
	return &Vote{
		Slot:   q.Slot,
		Source: Checkpoint{uint64(*source.Epoch), *source.Root},
		Target: Checkpoint{epoch, *target.Root},
	}, nil
}
