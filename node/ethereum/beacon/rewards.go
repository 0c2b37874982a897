package beacon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
)

// rewardsBatch is large because a beacon node computes the rewards of all validators for each request. The response
// has about 1 MB.
const rewardsBatch = 10_000

// outcome is what the chain recorded of a validator's attestation in an epoch.
type outcome uint8

const (
	// unclear is either included or notDue: during an inactivity leak neither has a reward or a penalty.
	unclear outcome = iota + 1
	included
	missed
	notDue
)

type reward struct {
	Index  *number      `json:"validator_index"`
	Source *json.Number `json:"source"`
	Target *json.Number `json:"target"`
}

// outcome gets whether attestations earned anything in the epoch. A vote that was not included in time has a penalty.
func (r reward) outcome(paid bool) (outcome, error) {
	if r.Source == nil || r.Target == nil {
		return 0, errors.New("a reward lacks source or target")
	}
	source, err1 := r.Source.Int64()
	target, err2 := r.Target.Int64()
	switch err := errors.Join(err1, err2); {
	case err != nil:
		return 0, err
	case source < 0 && target < 0:
		return missed, nil
	case source != 0 || target != 0:
		return included, nil
	case paid:
		return notDue, nil
	}
	return unclear, nil
}

func (r reward) isPaid() bool {
	if r.Source == nil {
		return false
	}
	source, _ := r.Source.Int64()
	return source > 0
}

// attestations returns the outcomes of an epoch, which are known once the next one has ended. They come from the
// chain's state, so a restart of the beacon node does not change them. A validator that the answer omits has none.
func (c *client) attestations(ctx context.Context, epoch uint64, indexes []uint64) (map[uint64]outcome, error) {
	outcomes := make(map[uint64]outcome, len(indexes))
	for batch := range slices.Chunk(indexes, rewardsBatch) { // never empty, which would mean all validators
		body := []byte{'['}
		for _, index := range batch {
			body = append(strconv.AppendUint(append(body, '"'), index, 10), '"', ',')
		}
		body[len(body)-1] = ']'
		answer, err := ask[struct {
			Optimistic *bool `json:"execution_optimistic"`
			Data       struct {
				Ideal []reward `json:"ideal_rewards"`
				Total []reward `json:"total_rewards"`
			} `json:"data"`
		}](ctx, c, http.MethodPost, fmt.Sprint("/eth/v1/beacon/rewards/attestations/", epoch), body)
		if err == nil {
			err = checkVerified(answer.Optimistic)
		}
		if err != nil {
			return nil, err
		}
		paid := slices.ContainsFunc(answer.Data.Ideal, reward.isPaid) || slices.ContainsFunc(answer.Data.Total, reward.isPaid)
		for _, r := range answer.Data.Total {
			if r.Index == nil {
				continue
			}
			outcomes[uint64(*r.Index)], err = r.outcome(paid)
			if err != nil {
				return nil, fmt.Errorf("rewards of validator %d in epoch %d from beacon node %s: %w", *r.Index, epoch, c.url, err)
			}
		}
	}
	return outcomes, nil
}

// hasStatus reports whether the beacon node answered with one of the statuses.
func hasStatus(err error, statuses ...int) bool {
	refused, is := errors.AsType[*statusError](err)
	return is && slices.Contains(statuses, refused.status)
}

func isUnsupported(err error) bool {
	return hasStatus(err, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented)
}

type proposerDuty struct {
	Index number `json:"validator_index"`
	Slot  number `json:"slot"`
}

func (c *client) proposers(ctx context.Context, epoch uint64) ([]proposerDuty, error) {
	return getData[[]proposerDuty](ctx, c, fmt.Sprint("/eth/v1/validator/duties/proposer/", epoch))
}

// blockOf returns the proposer of the canonical block of a slot, if there is one.
func (c *client) blockOf(ctx context.Context, slot uint64) (proposer uint64, exists bool, err error) {
	block, err := getData[struct {
		Canonical bool `json:"canonical"`
		Header    struct {
			Message struct {
				Slot     number `json:"slot"`
				Proposer number `json:"proposer_index"`
			} `json:"message"`
		} `json:"header"`
	}](ctx, c, fmt.Sprint("/eth/v1/beacon/headers/", slot))
	if hasStatus(err, http.StatusNotFound) {
		return 0, false, nil
	}
	m := block.Header.Message
	return uint64(m.Proposer), block.Canonical && uint64(m.Slot) == slot, err
}
