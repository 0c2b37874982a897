package clouds

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// auditName identifies the controller in audit records.
const auditName = "clouds"

const (
	maxObservations     = 1024      // per command
	maxObservationBytes = 512 << 10 // per command
	concurrentProposals = 2
)

// observer writes observations (progress reports about certificates and objects) to the replicated
// state in batches.
type observer struct {
	session Session
	mu      sync.Mutex
	pending []*observation
	wake    chan struct{}
}

type observation struct {
	*fsmpb.CertificateObservation
	done chan error // done is buffered, so that the proposer never blocks.
}

func newObserver(s Session) *observer {
	return &observer{session: s, wake: make(chan struct{}, concurrentProposals)}
}

// observe proposes observations and waits until they are applied. It is not an error if the state
// machine ignores an observation as outdated. The observations may be split over several commands,
// in which case observe returns the first error.
func (o *observer) observe(ctx context.Context, seen ...*fsmpb.CertificateObservation) error {
	list := make([]*observation, len(seen))
	o.mu.Lock()
	for i, s := range seen {
		list[i] = &observation{CertificateObservation: s, done: make(chan error, 1)}
	}
	o.pending = append(o.pending, list...)
	o.mu.Unlock()
	select {
	case o.wake <- struct{}{}:
	default:
	}
	for _, s := range list {
		select {
		case err := <-s.done:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// run proposes batches of pending observations until ctx ends.
func (o *observer) run(ctx context.Context) {
	for {
		batch := o.take()
		if len(batch) == 0 {
			select {
			case <-o.wake:
				continue
			case <-ctx.Done():
				return
			}
		}
		err := o.propose(ctx, batch)
		for _, s := range batch {
			s.done <- err
		}
	}
}

// take returns the observations for the next command.
func (o *observer) take() []*observation {
	o.mu.Lock()
	defer o.mu.Unlock()
	n := 0
	size := 0
	for n < len(o.pending) && n < maxObservations {
		size += proto.Size(o.pending[n].CertificateObservation)
		if n > 0 && size > maxObservationBytes {
			break
		}
		n++
	}
	batch := o.pending[:n:n]
	o.pending = o.pending[n:]
	if len(o.pending) > 0 {
		select {
		case o.wake <- struct{}{}:
		default:
		}
	}
	return batch
}

func (o *observer) propose(ctx context.Context, batch []*observation) error {
	c := &fsmpb.ObserveCertificates{}
	for _, s := range batch {
		c.Observations = append(c.Observations, s.CertificateObservation)
	}
	_, err := o.session.Propose(ctx, &fsmpb.Command{
		Caller: fsmpb.ControllerCaller(auditName), Body: fsmpb.BodyOf(c),
	})
	if err != nil && !errors.Is(err, fsm.Refused(fsm.StaleGeneration)) {
		return fmt.Errorf("propose certificate status: %w", err)
	}
	return nil
}
