package devnet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// The devnet reads the beacon node directly, so that no fault of the product's client can hide a
// missed duty.

var errNotFound = errors.New("not found")

// Number is an integer that the Beacon API writes as a string.
type Number uint64

// UnmarshalText reads a decimal number.
func (n *Number) UnmarshalText(text []byte) error {
	value, err := strconv.ParseUint(string(text), 10, 64)
	*n = Number(value)
	return err
}

// Ask returns the field data of the beacon node's answer. It sends a POST if body is not empty, and
// otherwise a GET.
func Ask[T any](ctx context.Context, d *Devnet, path, body string) (T, error) {
	var answer struct{ Data T }
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(ctx, method, d.BeaconAPI+path, strings.NewReader(body))
	if err != nil {
		return answer.Data, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return answer.Data, err
	}
	defer response.Body.Close()
	raw, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
	case response.StatusCode == http.StatusNotFound:
		err = fmt.Errorf("%w: %.200s", errNotFound, raw)
	case response.StatusCode != http.StatusOK:
		err = fmt.Errorf("%s: %.200s", response.Status, raw)
	default:
		err = json.Unmarshal(raw, &answer)
	}
	if err != nil {
		return answer.Data, fmt.Errorf("%s %s: %w", method, path, err)
	}
	return answer.Data, nil
}

// Finalized is the finalized epoch; 0 if the beacon node does not answer.
func (d *Devnet) Finalized(ctx context.Context) uint64 {
	a, _ := Ask[struct{ Finalized struct{ Epoch Number } }](ctx, d,
		"/eth/v1/beacon/states/head/finality_checkpoints", "")
	return uint64(a.Finalized.Epoch)
}

// Stake is a validator at the head of the chain.
type Stake struct {
	Index   Number
	Balance Number // gwei
	Status  string
}

// Stake looks up a validator by its public key or index.
func (d *Devnet) Stake(ctx context.Context, id string) (Stake, error) {
	return Ask[Stake](ctx, d, "/eth/v1/beacon/states/head/validators/"+id, "")
}

// Proposers returns the index of each slot's proposer, for an epoch up to the next one.
func (d *Devnet) Proposers(ctx context.Context, epoch uint64) (map[uint64]uint64, error) {
	duties, err := Ask[[]struct {
		Slot  Number
		Index Number `json:"validator_index"`
	}](ctx, d, fmt.Sprint("/eth/v1/validator/duties/proposer/", epoch), "")
	proposers := map[uint64]uint64{}
	for _, duty := range duties {
		proposers[uint64(duty.Slot)] = uint64(duty.Index)
	}
	return proposers, err
}
