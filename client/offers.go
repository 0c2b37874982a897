package client

import (
	"context"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/wire"
)

// TypeOffersUnknown is a [Problem] type. It means that the cluster may not know all the deposit
// data that was generated from its seed. See [Pool.Register] and [Pool.CompleteRegistration].
const TypeOffersUnknown = "offers-unknown"

const (
	// MaxOffer is the maximum number of keys in one call of [Pool.Offer].
	MaxOffer = 10_000

	registrationBatch = 100
	// derivationTime is added to the timeout of requests for which the server has to derive keys.
	derivationTime = 20 * time.Second
)

// Offer generates a batch of keys that another party pays for, and yields their deposit data
// without verifying it. A repeated call with the same ID yields the same keys. An error on the
// first page wraps [ErrRefused] if this call certainly generated nothing.
func (p Pool) Offer(ctx context.Context, request wire.OfferRequest) iter.Seq2[wire.DepositDataPage, error] {
	return p.depositData(ctx, "generate keys of", func(from int64) call {
		request.From = from
		return call{method: http.MethodPost, path: "/offers", json: request}
	})
}

// OfferedDepositData yields the deposit data of the keys that are still waiting for another party
// to pay for them (see [Pool.Offer]). It does not verify the data.
func (p Pool) OfferedDepositData(ctx context.Context) iter.Seq2[wire.DepositDataPage, error] {
	return p.depositData(ctx, "deposit data of", func(from int64) call {
		return call{
			method: http.MethodGet,
			path:   "/deposit-data",
			query:  url.Values{"from": {strconv.FormatInt(from, 10)}},
		}
	})
}

func (p Pool) depositData(
	ctx context.Context, what string, page func(from int64) call,
) iter.Seq2[wire.DepositDataPage, error] {
	return func(yield func(wire.DepositDataPage, error) bool) {
		for from := int64(0); ; {
			q := page(from)
			q.wait = derivationTime
			answer, err := askPool[wire.DepositDataPage](ctx, p, what, q)
			if answer.Next != 0 && answer.Next <= from {
				err = fmt.Errorf("%w: the server repeated a page", ErrAnswer)
			}
			if !yield(answer, err) || err != nil || answer.Next == 0 {
				return
			}
			from = answer.Next
		}
	}
}

// Register takes deposit data that was generated earlier, and adds its keys to the pool. Keys that
// the cluster already has are left unchanged. If a batch contains keys that are not derived from
// the cluster's seed, Register stops and returns those keys. The function progress may be nil.
func (p Pool) Register(
	ctx context.Context, deposits []wire.DepositData, progress func(done int),
) (missing []string, err error) {
	done := 0
	for batch := range slices.Chunk(deposits, registrationBatch) {
		for request := (wire.Registration{Deposits: batch}); ; {
			answer, err := p.register(ctx, request)
			if err != nil {
				return nil, err
			}
			if len(answer.Missing) == 0 {
				break
			}
			if answer.Next == 0 {
				return answer.Missing, nil
			}
			// The server's search for the keys is unfinished and continues at Next. A new leader
			// starts the search over.
			request.From = answer.Next
		}
		done += len(batch)
		if progress != nil {
			progress(done)
		}
	}
	return nil, nil
}

// CompleteRegistration confirms that the caller has registered all deposit data that was ever
// generated from the cluster's seed, for any pool. If a file of deposit data was forgotten,
// [Pool.Offer] would generate its keys a second time.
func (p Pool) CompleteRegistration(ctx context.Context) error {
	_, err := p.register(ctx, wire.Registration{Complete: true})
	return err
}

func (p Pool) register(ctx context.Context, request wire.Registration) (wire.Registered, error) {
	return askPool[wire.Registered](ctx, p, "register deposit data in",
		call{method: http.MethodPost, path: "/registrations", json: request, wait: derivationTime})
}
