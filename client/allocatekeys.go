package client

import (
	"context"
	"crypto/hpke"
	"errors"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

const (
	defaultHold = 20 * time.Second
	// pollPause is the minimum pause between requests for pending keys. It applies if a server
	// answers early instead of keeping the request open (see AllocateOptions.Hold).
	pollPause    = 250 * time.Millisecond
	maxPollPause = 10 * time.Second
)

// AllocateOptions describe a request for keys.
type AllocateOptions struct {
	Namespace, Pod, PodUID string
	// Keys is the total number of keys for the pod. The pod gets fewer if it has lost some (see
	// [Client.LostKeys]), or while deposits wait for the Izar fork. From that fork on, it can get none.
	Keys int64
	// Pool names the pool from which the keys come. An empty name means [DefaultPool].
	Pool string
	// Shrink lets a pod that holds more than Keys keys release the keys at the end of its list.
	// Only AllocateToSigner uses it.
	Shrink bool
	// KEM is the HPKE key encapsulation mechanism. The default is ML-KEM-768 with X25519.
	KEM wire.RecipientKem
	// ClusterID is the ID of the expected cluster. If it is set, answers of other clusters are
	// rejected.
	ClusterID string
	// MinFence is the highest fencing token that the caller has seen for this allocation, or 0.
	// Answers with a lower token are rejected.
	MinFence int64
	// Has lists the keys that the caller already has for this pod. If the pod has lost any of them,
	// AllocateKeys returns ErrKeysLost and requests nothing, because new keys could cost deposits.
	// Retired keys are not an error: they are returned in KeySet.Retired.
	Has []validator.PublicKey
	// SlashingProtection is the caller's promise to import the answer's slashing protection (the
	// low watermarks) before it signs.
	SlashingProtection bool
	// PostQuantum also requests the validators' post-quantum keys, and needs SlashingProtection. The
	// caller must sign only at leaves above their histories, and delete the pod's other ones.
	PostQuantum bool
	// Hold is how long the server may keep each request open while keys are pending. The maximum is
	// a minute, and the default is 20 s. Progress is reported once per Hold.
	Hold time.Duration
}

// Progress is what AllocateKeys reports while keys are pending. Only one of its fields is set.
type Progress struct {
	// Pending is the server's last answer.
	Pending *wire.PendingAllocation
	// Trouble says why no server answers, as [Config.Trouble] does. The call continues.
	Trouble error
}

// PendingError means that ctx ended while keys were pending. It wraps the context's error. A
// repeated call continues to wait for the same keys.
type PendingError struct {
	Pending wire.PendingAllocation
	Cause   error
}

// Error says how many keys were still pending, and why.
func (e *PendingError) Error() string {
	p := e.Pending
	return fmt.Sprintf("%d of %s pending: %s (%s): %v",
		p.Keys-p.Held-p.Ready, format.Plural(p.Keys, "key"), p.Reason.Detail, p.Reason.Code, e.Cause)
}

// Unwrap returns the context's error.
func (e *PendingError) Unwrap() error { return e.Cause }

// AllocateKeys requests keys for a pod, waits until the pod has them or ctx ends, and decrypts
// their secrets. The caller must zero the keys after use. The error wraps ErrAnswer if the answer
// does not match the request, or a secret does not match its public key. It is a PendingError if
// keys were pending when ctx ended, and wraps ErrRefused if the cluster certainly did not record
// the request.
func (c *Client) AllocateKeys(ctx context.Context, options AllocateOptions, progress func(Progress)) (*KeySet, error) {
	if options.KEM == 0 {
		options.KEM = wire.KEMMLKEM768X25519
	}
	request := options.request()
	request.SlashingProtection = options.SlashingProtection
	request.PostQuantum = options.PostQuantum
	if err := checkRequest(request); err != nil {
		return nil, refusedError{err}
	}
	private, recipient, err := wire.NewRecipient(options.KEM)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRequest, err)
	}
	request.Recipient = recipient
	ctx, retryOptions, progress := retryUntilDone(ctx, progress)
	clusterID, err := c.knownClusterID(ctx, options, retryOptions)
	var retired Retired
	if err == nil {
		retired, err = c.checkStillHeld(ctx, request, options.Has, retryOptions)
	}
	if err != nil {
		return nil, markRefused(err, false)
	}
	allocation, err := c.awaitAllocation(ctx, request, options.Hold, retryOptions, progress)
	if err != nil {
		return nil, err
	}
	if err := c.addRetiredMeanwhile(ctx, &retired, options.Has, *allocation, retryOptions); err != nil {
		return nil, err
	}
	set, err := c.decryptAllocation(private, clusterID, request, options.MinFence, *allocation)
	if err != nil {
		return nil, err
	}
	set.Retired = retired
	return set, nil
}

// AllocateToSigner requests keys that the pod uses through the remote signer, and waits until the
// pod has them or ctx ends. Unlike AllocateKeys, it returns no secrets, and ignores the options
// KEM, Has and SlashingProtection.
func (c *Client) AllocateToSigner(
	ctx context.Context, options AllocateOptions, progress func(Progress),
) (*wire.Allocation, error) {
	request := options.request()
	request.RemoteSigner = true
	request.Shrink = options.Shrink
	if err := checkRequest(request); err != nil {
		return nil, refusedError{err}
	}
	ctx, retryOptions, progress := retryUntilDone(ctx, progress)
	clusterID, err := c.knownClusterID(ctx, options, retryOptions)
	if err != nil {
		return nil, markRefused(err, false)
	}
	allocation, err := c.awaitAllocation(ctx, request, options.Hold, retryOptions, progress)
	if err != nil {
		return nil, err
	}
	if !allocation.RemoteSigner {
		return nil, fmt.Errorf(
			"%w: expected an allocation for the remote signer, got an allocation with keystores",
			ErrAnswer,
		)
	}
	if err := checkAllocation(clusterID, request, c.minFence(request, options.MinFence), *allocation); err != nil {
		return nil, err
	}
	c.recordFence(request, allocation.Fence)
	return allocation, nil
}

func (o AllocateOptions) request() wire.AllocationRequest {
	return wire.AllocationRequest{
		Namespace: o.Namespace, Pod: o.Pod, PodUID: o.PodUID, Keys: o.Keys, Pool: poolField(o.Pool),
	}
}

// retryUntilDone returns the context and the options for requests that are repeated until ctx ends.
// The requests share one request ID. The returned progress function is never nil.
func retryUntilDone(ctx context.Context, progress func(Progress)) (context.Context, call, func(Progress)) {
	if progress == nil {
		progress = func(Progress) {}
	}
	return ensureRequestID(ctx), call{
		retryForever: true,
		onRetry:      func(err error) { progress(Progress{Trouble: err}) },
	}, progress
}

// knownClusterID returns the cluster's ID. It fails if options.ClusterID is set to a different ID.
func (c *Client) knownClusterID(ctx context.Context, options AllocateOptions, retryOptions call) (string, error) {
	id, err := c.awaitClusterID(ctx, retryOptions)
	if err == nil && options.ClusterID != "" && id != options.ClusterID {
		err = fmt.Errorf("%w: it is from cluster %q, but earlier answers were from %q",
			ErrAnswer, id, options.ClusterID)
	}
	return id, err
}

// awaitAllocation repeats the request until it is granted. The first request asks for an immediate
// answer, so that progress is reported at once.
func (c *Client) awaitAllocation(
	ctx context.Context, request wire.AllocationRequest, hold time.Duration, retryOptions call, progress func(Progress),
) (*wire.Allocation, error) {
	if hold <= 0 || hold > maxWait {
		hold = defaultHold
	}
	var pending *wire.PendingAllocation
	for wait := time.Duration(0); ; wait = hold {
		began := c.config.Clock.Now()
		if request.PostQuantum {
			request.Clock = began
		}
		answer, err := c.allocate(ctx, request, wait, retryOptions)
		if err != nil {
			return nil, asPendingError(ctx, pending, markRefused(err, answer.uncertain || pending != nil))
		}
		if answer.allocation != nil {
			return answer.allocation, nil
		}
		pending = answer.pending
		progress(Progress{Pending: pending})
		pause := min(max(answer.retryAfter, pollPause), maxPollPause)
		if c.config.Clock.Now().Sub(began) >= wait {
			// The server already kept the request open for the whole wait, so no further pause is
			// needed.
			pause = 0
		}
		if err := c.config.Clock.Sleep(ctx, pause); err != nil {
			return nil, asPendingError(ctx, pending, err)
		}
	}
}

// asPendingError returns a PendingError if ctx ended while keys were pending.
func asPendingError(ctx context.Context, pending *wire.PendingAllocation, err error) error {
	if pending == nil || ctx.Err() == nil {
		return err
	}
	return &PendingError{Pending: *pending, Cause: causeOfEnd(ctx, err)}
}

var errNotBootstrapped = errors.New("the cluster is not bootstrapped yet")

// awaitClusterID waits until the cluster is bootstrapped and returns its ID. Secrets are bound to
// this ID, so the client rejects answers with another ID from then on.
func (c *Client) awaitClusterID(ctx context.Context, retryOptions call) (string, error) {
	ctx, cancel := c.limitWait(ctx, 0)
	defer cancel()
	for {
		cluster, _, err := c.clusterAndServer(ctx, retryOptions)
		if err != nil {
			return "", err
		}
		if cluster.ClusterID != "" {
			return cluster.ClusterID, c.checkClusterID(cluster.ClusterID)
		}
		if report := c.failureReporter(retryOptions); report != nil {
			report(errNotBootstrapped)
		}
		if err := c.config.Clock.Sleep(ctx, time.Second); err != nil {
			return "", fmt.Errorf("%w: %w: %w", ErrUnavailable, errNotBootstrapped, err)
		}
	}
}

// checkClusterID remembers the first cluster ID that it is given, and returns an error for any
// different ID after that.
func (c *Client) checkClusterID(id string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clusterID != "" && c.clusterID != id {
		return fmt.Errorf("%w: it is from cluster %q, but earlier answers were from %q", ErrAnswer, id, c.clusterID)
	}
	c.clusterID = id
	return nil
}

// decryptAllocation decrypts and checks a granted allocation.
func (c *Client) decryptAllocation(
	private hpke.PrivateKey, clusterID string, asked wire.AllocationRequest, minFence int64, a wire.Allocation,
) (*KeySet, error) {
	if err := checkAllocation(clusterID, asked, c.minFence(asked, minFence), a); err != nil {
		return nil, err
	}
	if len(a.Keys) == 0 {
		return &KeySet{Allocation: a}, nil
	}
	if a.Secrets.Ciphertext == nil {
		return nil, fmt.Errorf("%w: no secrets", ErrAnswer)
	}
	set, err := openSecrets(private, clusterID, asked, a)
	if err != nil {
		return nil, err
	}
	set.Allocation.AccountSeeds = wire.Sealed{}
	set.PostQuantum, err = openPodPQKeys(private, clusterID, asked, a)
	if err != nil {
		set.Zero()
		return nil, err
	}
	c.recordFence(asked, a.Fence)
	return set, nil
}

// minFence returns the lowest fencing token that an answer may have.
func (c *Client) minFence(asked wire.AllocationRequest, given int64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return max(given, c.fences[podID{asked.Namespace, asked.Pod, asked.PodUID}])
}

func (c *Client) recordFence(asked wire.AllocationRequest, fence int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := podID{asked.Namespace, asked.Pod, asked.PodUID}
	c.fences[id] = max(fence, c.fences[id])
}
