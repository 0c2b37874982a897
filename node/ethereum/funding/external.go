package funding

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"path/filepath"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/outside"
)

// External returns these errors. Failures of the signer are temporary, and a later call tries
// again.
var (
	// ErrConfig means that the endpoint or the address is invalid.
	ErrConfig = errors.New("invalid external signer configuration")
	// ErrUnavailable means that the signer did not respond.
	ErrUnavailable = errors.New("request to external signer failed")
	// ErrRefused means that the signer responded without a signature of the transaction.
	ErrRefused = errors.New("external signer refused to sign")
)

const (
	// signerTimeout is the timeout for one signature, which a person may have to approve. clef's
	// own limit over HTTP is 30 seconds.
	signerTimeout = 25 * time.Second
	// refusalPause is how long to wait after the signer has refused before asking it again. Without
	// the pause, a person who approves the requests would be asked over and over.
	refusalPause = 30 * time.Second
	// codeTimedOut is the error code of go-ethereum's servers for a timeout.
	codeTimedOut = -32002
)

// External is a Signer that delegates to another program: clef, or any program that implements
// eth_signTransaction. It verifies that the result is the requested transaction, signed by the
// account. It sends one request at a time, so that requests do not pile up while a person has to
// approve them. It prints as "[redacted]".
type External struct {
	validator.Redacted
	endpoint string // endpoint can contain a password.
	// name is the endpoint without user, path and query, for use in errors.
	name         string
	service      *outside.Service // service is nil for a socket.
	address      common.Address
	timeout      time.Duration
	RefusalPause time.Duration

	slot   chan struct{} // slot is a semaphore that allows one request at a time.
	isClef bool          // Only the request in progress uses isClef.

	mu       sync.Mutex
	timedOut *signRequest // timedOut is a request that has timed out but is still running.
	refusal  error
	// refusedUntil is when the cached refusal expires. Until then the signer is not asked again.
	refusedUntil time.Time
}

// signRequest is a request to sign a transaction.
type signRequest struct {
	done   chan struct{} // done is closed after the response.
	signed *types.Transaction
	err    error
}

// FromExternal returns a Signer for the account at address. The endpoint is an http or https URL,
// which can contain a password, or the absolute path of an IPC socket. No connection is made before
// the first signature. Errors wrap ErrConfig and do not contain the endpoint.
func FromExternal(endpoint string, address [20]byte) (*External, error) {
	name := endpoint
	var service *outside.Service
	if !filepath.IsAbs(endpoint) {
		var err error
		service, err = new(outside.Services).At(endpoint)
		if err != nil {
			return nil, fmt.Errorf(
				"%w: the endpoint must be a URL or the absolute path of a socket: %w",
				ErrConfig,
				err,
			)
		}
		name = service.Name
	}
	if address == ([20]byte{}) {
		return nil, fmt.Errorf("%w: no funding account address", ErrConfig)
	}
	return &External{
		endpoint: endpoint, name: name, service: service, address: address,
		timeout: signerTimeout, RefusalPause: refusalPause, slot: make(chan struct{}, 1),
	}, nil
}

// Address implements Signer.
func (f *External) Address() common.Address { return f.address }

// SignTx implements Signer. Errors wrap ErrUnavailable, ErrRefused or the error of ctx. It returns
// within half a minute.
func (f *External) SignTx(ctx context.Context, tx *types.Transaction, chainID *big.Int) (*types.Transaction, error) {
	timeoutCtx, cancel := context.WithTimeout(ctx, f.timeout)
	defer cancel()
	q, err := f.startRequest(timeoutCtx, tx, chainID)
	if err != nil {
		return nil, f.redactError(ctx, err)
	}
	select {
	case <-q.done:
	case <-timeoutCtx.Done():
		f.mu.Lock()
		f.timedOut = q
		f.mu.Unlock()
		return nil, f.redactError(ctx, timeoutCtx.Err())
	}
	if q.err == nil {
		return q.signed, nil
	}
	err = f.redactError(ctx, q.err)
	if errors.Is(err, ErrRefused) {
		f.mu.Lock()
		f.refusedUntil = time.Now().Add(f.RefusalPause)
		f.refusal = err
		f.mu.Unlock()
	}
	return nil, err
}

var errStillOpen = errors.New("an earlier request is still open")

// startRequest waits until the previous request has ended, and then starts a new one.
//
// A person may still be looking at a request that has timed out. So each request runs in a
// goroutine, at most one at a time, until the signer responds or the connection fails. A late
// response is dropped. That is safe, because a transaction is sent only after it has been committed
// to the Raft log.
func (f *External) startRequest(ctx context.Context, tx *types.Transaction, chainID *big.Int) (*signRequest, error) {
	if err := f.blockingError(); err != nil {
		return nil, err
	}
	select {
	case f.slot <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	q := &signRequest{done: make(chan struct{})}
	go func() {
		defer func() { <-f.slot }()
		defer close(q.done)
		q.signed, q.err = f.sign(context.WithoutCancel(ctx), tx, chainID)
	}()
	return q, nil
}

// blockingError returns the error that prevents a new request, or nil if a request can be sent.
func (f *External) blockingError() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.timedOut != nil {
		select {
		case <-f.timedOut.done:
			f.timedOut = nil
		default:
			return errStillOpen
		}
	}
	if f.refusal != nil && time.Now().Before(f.refusedUntil) {
		return f.refusal
	}
	f.refusal = nil
	return nil
}

// redactError converts err into an error that does not reveal the credentials in the endpoint's
// URL. It quotes and shortens the signer's message, because that message goes into the log and the
// replicated state.
func (f *External) redactError(ctx context.Context, err error) error {
	var answer rpc.Error
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("external signer %s: %w", f.name, ctx.Err())
	case errors.Is(err, ErrRefused):
		return err
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf(
			"%w: no response from %s within %v: check that it is running and that --funding-signer is correct",
			ErrUnavailable, f.name, f.timeout)
	case errors.As(err, &answer) && answer.ErrorCode() != codeTimedOut:
		return fmt.Errorf("%w for %s: %s responded %.200q", ErrRefused, f.address, f.name, f.explain(answer).Error())
	}
	err = f.explain(err)
	return fmt.Errorf("%w: %s: %s: %s", ErrUnavailable, f.name, err.Error(), outside.Advice(err, "--funding-signer"))
}

// explain removes the credentials from an error of go-ethereum's client.
func (f *External) explain(err error) error {
	if f.service == nil {
		return outside.Secrets{}.Hide(err)
	}
	if response, ok := errors.AsType[rpc.HTTPError](err); ok {
		return f.service.Refusal(response.StatusCode, response.Body)
	}
	return f.service.Explain(err)
}
