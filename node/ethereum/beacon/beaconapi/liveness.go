package beaconapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"

	"github.com/keysteward/keysteward/node/outside"
)

// livenessBatch is the number of validators in one request. The response has about 1 MB.
const livenessBatch = 25_000

// Live returns the validators among indexes that the beacon node saw active in the epoch, which
// must be recent. Unlike canonical blocks, this liveness request can reveal a vote on another fork.
// A validator's absence proves nothing: some beacon nodes see only part of the votes, forget them
// after a restart, or do not serve the request.
func (c *Client) Live(ctx context.Context, epoch uint64, indexes []uint64) (live Bits, err error) {
	for batch := range slices.Chunk(indexes, livenessBatch) {
		texts := make([]string, len(batch))
		for i, index := range batch {
			texts[i] = strconv.FormatUint(index, 10)
		}
		body, err := json.Marshal(texts)
		if err != nil {
			return nil, fmt.Errorf("encode %d validator indexes: %w", len(texts), err)
		}
		answer, err := Ask[struct {
			Data []struct {
				Index  *Number `json:"index"`
				IsLive bool    `json:"is_live"`
			} `json:"data"`
		}](ctx, c, http.MethodPost, fmt.Sprint("/eth/v1/validator/liveness/", epoch), body)
		if isUnsupported(err) || isTrackingOff(err) {
			return live, nil
		}
		if err != nil {
			return nil, err
		}
		for _, v := range answer.Data {
			if v.IsLive && v.Index != nil && *v.Index < MaxValidatorIndex {
				live.Set(uint64(*v.Index))
			}
		}
	}
	return live, nil
}

var trackingOff = regexp.MustCompile(`(?i)liveness tracking (is )?(not enabled|disabled)`)

// isTrackingOff recognizes the answer of Grandine without --track-liveness. Any other server error
// may hide a live validator.
func isTrackingOff(err error) bool {
	refused, is := errors.AsType[*outside.Refusal](err)
	return is && refused.Status == http.StatusInternalServerError && trackingOff.MatchString(refused.Reason)
}
