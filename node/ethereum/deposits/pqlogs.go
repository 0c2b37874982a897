package deposits

import (
	"context"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

const (
	// pqLogsPatience is how long an iteration waits for the logs. A longer reading continues beside
	// the next iterations, so that it delays no deposit and no exit.
	pqLogsPatience = time.Second
	// pqLogsSlow is how long a reading lasts before the status shows it.
	pqLogsSlow = time.Minute
	// pqLogsTimeout ends a reading that hangs.
	pqLogsTimeout = 30 * time.Minute
)

// pqReading is one call of [Config.ReadPQLogs]. err is valid once done is closed.
type pqReading struct {
	began time.Time
	// nextNonce is that of the funding account when the reading began.
	nextNonce uint64
	done      chan struct{}
	err       error
}

// awaitPQLogs reports whether the state has every request that the funding account has on the
// chain. The caller has checked that the cluster knows all of the account's transactions.
//
// Only the funding account can send a request for the validators that it owns. So a reading that
// began at the account's present nonce is current, even if blocks have followed it.
func (it *depositIteration) awaitPQLogs(ctx context.Context) (isCurrent bool, err error) {
	if it.cfg.ReadPQLogs == nil {
		return false, waiting.For(waiting.Unconfigured, "the leader cannot read the registration contract's logs")
	}
	nextNonce := it.account(it.session.View()).GetNextNonce()
	if it.pqSender.reading == nil {
		it.pqSender.reading = it.beginPQReading(ctx, nextNonce)
	}
	reading := it.pqSender.reading
	select {
	case <-reading.done:
	case <-time.After(pqLogsPatience):
		if it.cfg.Now().Sub(reading.began) < pqLogsSlow {
			return false, nil
		}
		return false, waiting.For(waiting.IndexingEvents, "the leader is reading the earlier requests from the chain")
	}
	it.pqSender.reading = nil
	if reading.err != nil {
		return false, waiting.For(waiting.ChainUnreachable, "cannot read the earlier requests: %v", reading.err)
	}
	return reading.nextNonce == nextNonce && it.session.View().PQChain() != nil, nil
}

func (c *Controller) beginPQReading(ctx context.Context, nextNonce uint64) *pqReading {
	reading := &pqReading{began: c.cfg.Now(), nextNonce: nextNonce, done: make(chan struct{})}
	go func() {
		defer close(reading.done)
		ctx, cancel := context.WithTimeout(ctx, pqLogsTimeout)
		defer cancel()
		reading.err = c.cfg.ReadPQLogs(ctx)
	}()
	return reading
}

// endPQSending forgets what a leadership session has read. Its context must have ended.
func (c *Controller) endPQSending() {
	if reading := c.pqSender.reading; reading != nil {
		<-reading.done
	}
	c.pqSender = pqSender{}
}
