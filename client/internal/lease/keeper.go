// Package lease renews a pod's key lease, and stops the pod's processes when half of the lease has
// passed without a renewal. Once the whole lease has expired by the cluster's replicated clock
// (cluster time), the cluster takes that as proof that the pod can no longer sign.
//
// The pod measures the lease from just before it sends a renewal, on two clocks. CLOCK_BOOTTIME
// includes time in suspension, and the wall clock includes time during which a virtual machine was
// stopped. The pod uses whichever clock has advanced further. Cluster time can run ahead by one
// tick, which is less than half of a lease.
package lease

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"
)

// [Config.Renew] returns these errors. Only ErrLost means that the pod has lost its keys.
var (
	// ErrLost means that the pod lost its keys.
	ErrLost = errors.New("the pod lost its keys: delete the pod")
	// ErrOff means that leases are disabled.
	ErrOff = errors.New("the servers run without leases")
)

// Config configures a [Keeper].
type Config struct {
	// Renew renews the lease and returns its duration. It starts a new lease only if begin is true.
	Renew func(ctx context.Context, begin bool) (time.Duration, error)
	// Clock is CLOCK_BOOTTIME, which never goes back while the machine runs.
	Clock func() time.Duration
	// Wall is the wall clock.
	Wall func() time.Time
	// Others lists the processes to stop when the lease expires.
	Others func() ([]Process, error)
	// Memory keeps the deadline when this process restarts.
	Memory Memory
	// Every is the longest time between two renewals. 0 means a tenth of the lease's duration.
	Every time.Duration
	// Grace is how long before the deadline the processes get SIGTERM. At the deadline they get
	// SIGKILL.
	Grace  time.Duration
	Logger *slog.Logger
}

// Process is another process of the pod. Stopping one that has ended is not an error.
type Process interface {
	// Check returns an error if the caller lacks permission to stop the process.
	Check() error
	// Terminate sends SIGTERM.
	Terminate() error
	// Kill sends SIGKILL.
	Kill() error
	// String returns the process ID and name.
	String() string
}

// Deadline is the time after which the pod may not sign, expressed on both clocks. The zero value
// is in the past.
type Deadline struct {
	Boot time.Duration
	Wall time.Time
}

func (d Deadline) plus(more time.Duration) Deadline { return Deadline{d.Boot + more, d.Wall.Add(more)} }

// left returns the time from now until the deadline. If the two clocks disagree, it returns the
// shorter time.
func (d Deadline) left(now Deadline) time.Duration {
	return min(d.Boot-now.Boot, d.Wall.Sub(now.Wall))
}

// Memory keeps the deadline of a lease when the keeper restarts.
type Memory interface {
	// Load returns the deadline; ok is false if there is none for this boot of the machine.
	Load() (d Deadline, ok bool, err error)
	// Store replaces the deadline.
	Store(d Deadline) error
}

// State is the state of a lease.
type State int

// These are the states of a lease.
const (
	// Starting means that there was no renewal yet. The pod may not sign.
	Starting State = iota
	// Held means that the lease is valid.
	Held
	// Off means that leases are disabled.
	Off
	// Over means that half of the lease has passed without a renewal. The next successful renewal
	// ends this state.
	Over
	// Lost means that the pod lost its keys.
	Lost
	// Powerless means that the lease is valid, but the keeper lacks permission to stop some
	// processes.
	Powerless
)

// String returns the name of the state.
func (s State) String() string {
	return [...]string{"starting", "held", "off", "over", "lost", "powerless"}[s]
}

// MaySign reports whether the pod may sign.
func (s State) MaySign() bool { return s == Held || s == Off }

// Keeper renews the lease of one pod and enforces its end.
type Keeper struct {
	cfg Config
	// unstoppable has the processes that the keeper lacked permission to stop at the last renewal
	// attempt. Only the renewal loop uses this field, so it needs no lock.
	unstoppable map[string]bool

	mu          sync.Mutex
	state       State
	hasDeadline bool // hasDeadline is set once deadline is valid.
	deadline    Deadline
	every       time.Duration
	lastErr     error // lastErr is the error of the last renewal.
}

// These are the times between two attempts to renew, in the states Starting, Off and Lost.
const (
	startingEvery = 2 * time.Second
	// offEvery is also how long the keeper can take to notice that leases were enabled.
	offEvery  = 30 * time.Second
	lostEvery = 30 * time.Second
)

// New returns a keeper. If an earlier keeper has stored a deadline, the new keeper enforces it.
func New(cfg Config) (*Keeper, error) {
	k := &Keeper{cfg: cfg, every: startingEvery}
	deadline, ok, err := cfg.Memory.Load()
	if err != nil {
		return nil, fmt.Errorf("load lease deadline: %w", err)
	}
	if ok {
		k.deadline = deadline
		k.hasDeadline = true
		k.state = Held
	}
	return k, nil
}

func (k *Keeper) now() Deadline { return Deadline{k.cfg.Clock(), k.cfg.Wall()} }

// Status returns the state, how long the pod may sign without another renewal, and the error of the
// last renewal, if any.
func (k *Keeper) Status() (state State, left time.Duration, detail string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	state = k.current()
	if state == Held {
		left = k.deadline.left(k.now())
	}
	if k.lastErr != nil {
		detail = k.lastErr.Error()
	}
	return state, left, detail
}

// current returns k.state, or Over if the deadline has passed. The deadline applies even after the
// servers have disabled leases, because the cluster still has the pod's lease on record.
func (k *Keeper) current() State {
	switch k.state {
	case Held, Powerless, Off:
		if k.hasDeadline && k.deadline.left(k.now()) <= 0 {
			return Over
		}
	case Starting, Over, Lost:
	}
	return k.state
}

// Run renews the lease and enforces its deadline until ctx ends. The two tasks run independently,
// so a renewal that hangs cannot delay the enforcement.
func (k *Keeper) Run(ctx context.Context) error {
	renewals, stop := context.WithCancel(ctx)
	defer stop()
	done := make(chan struct{})
	go func() {
		defer close(done)
		k.renewLoop(renewals)
	}()
	err := k.guard(ctx)
	stop()
	<-done
	return err
}

func (k *Keeper) renewLoop(ctx context.Context) {
	for {
		t := time.NewTimer(k.renew(ctx))
		select {
		case <-ctx.Done():
			t.Stop()
			return
		case <-t.C:
		}
	}
}

// renew makes one attempt to renew the lease, and returns the delay before the next attempt.
//
// Starting a lease takes two calls. The first only learns the duration, so that the keeper can
// store and enforce a deadline. The second asks the cluster to start the lease. With a single call,
// a lost response would leave the cluster relying on a lease that the pod does not enforce.
func (k *Keeper) renew(ctx context.Context) time.Duration {
	sent := k.now()
	k.mu.Lock()
	begin := k.hasDeadline
	k.mu.Unlock()
	d, err := k.cfg.Renew(ctx, begin)
	var storeErr error
	switch {
	case err == nil:
		storeErr = k.cfg.Memory.Store(sent.plus(d / 2))
	case errors.Is(err, ErrLost):
		storeErr = k.cfg.Memory.Store(Deadline{})
	}
	permissionErr := k.permissionError()
	k.mu.Lock()
	defer k.mu.Unlock()
	was := k.state
	again := false
	k.lastErr = errors.Join(err, storeErr, permissionErr)
	switch {
	case err == nil && (begin || storeErr == nil):
		// If Store failed, a restarted keeper loads the previous deadline. That is safe, because it
		// stops the pod sooner.
		k.deadline = sent.plus(d / 2)
		k.state = Held
		k.hasDeadline = true
		k.every = d / 10
		if permissionErr != nil {
			k.state = Powerless
		}
		if k.cfg.Every > 0 {
			k.every = min(k.cfg.Every, k.every)
		}
		again = !begin
	case errors.Is(err, ErrLost):
		k.state = Lost
		k.every = lostEvery
	case errors.Is(err, ErrOff) && k.state != Lost:
		k.state = Off
		// An existing deadline still applies, and the next leader may renew the lease. So slow down
		// only if there is no deadline.
		if !k.hasDeadline {
			k.every = offEvery
		}
	} // Other errors do not end the lease.
	if is := k.current(); is != was {
		k.cfg.Logger.Info("lease", "state", is, "was", was, "lasts", d, "reason", k.lastErr)
	}
	if again {
		// The keeper has just stored its first deadline. Call again at once, this time to ask the
		// cluster to start the lease.
		return 0
	}
	if len(k.unstoppable) > 0 && permissionErr == nil {
		// The next attempt decides whether the keeper is powerless.
		return min(k.every, startingEvery)
	}
	return k.every
}

// permissionError returns an error if the keeper lacks permission to stop a process, and lacked it
// at the last attempt too. A single denial is ignored, because the container runtime starts every
// exec probe and every kubectl exec as root, and changes the user a moment later.
func (k *Keeper) permissionError() error {
	others, err := k.cfg.Others()
	before := k.unstoppable
	k.unstoppable = make(map[string]bool)
	for _, p := range others {
		denied := p.Check()
		if denied == nil {
			continue
		}
		k.unstoppable[p.String()] = true
		if before[p.String()] {
			err = errors.Join(err, denied)
		}
	}
	return err
}
