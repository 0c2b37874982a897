package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/keysteward/keysteward/cluster/await"
	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// stopTime limits the shutdown of a node.
	stopTime = 30 * time.Second
	// restartTime limits the start of a node while others have faults.
	restartTime = 60 * time.Second
)

const (
	// loadCallers is the number of callers before and after the pause.
	loadCallers = 32
	// loadTime is how long they send requests, before and after the pause.
	loadTime = 200 * time.Millisecond
)

// pauseUnderLoad pauses a node under load, so that responses of other members are in transit when
// the pause begins. These responses let the node consider itself the leader after the pause, with
// many commands to log.
func (s *testCluster) pauseUnderLoad(member int, _ *rand.Rand) faults.Fault {
	pausing := s.Pause(member)
	return faults.New(pausing.Name(), func(ctx context.Context) (func(context.Context) error, error) {
		working, stop := context.WithCancel(context.WithoutCancel(ctx))
		var all sync.WaitGroup
		for range loadCallers {
			all.Go(func() {
				for working.Err() == nil {
					_ = s.send(working, http.MethodDelete,
						s.Nodes.APIs()[member]+podPath("nobody")+"?fence=1&podUid="+nobody, nil, nil)
					_ = sleep.For(working, time.Millisecond)
				}
			})
		}
		_ = sleep.For(ctx, loadTime)
		wake, err := pausing.Inject(ctx)
		if err != nil {
			stop()
			all.Wait()
			return nil, err
		}
		return func(ctx context.Context) error {
			err := wake(ctx)
			_ = sleep.For(ctx, loadTime)
			stop()
			all.Wait()
			return err
		}, nil
	})
}

// nobody is the UID of a nonexistent pod.
const nobody = "00000000-0000-4000-8000-000000000000"

func (s *testCluster) stallLog(member int, r *rand.Rand) faults.Fault {
	return s.LogStalls(member, time.Duration(20+r.IntN(800))*time.Millisecond)
}

func (s *testCluster) failLog(member int, r *rand.Rand) faults.Fault {
	all := []failpoint.LogFault{failpoint.LogBroken, failpoint.LogUnsynced, failpoint.LogFull}
	return s.LogFails(member, all[r.IntN(len(all))])
}

// shiftClock shifts the clock by up to a day, or by a few slots of the beacon chain.
func (s *testCluster) shiftClock(member int, r *rand.Rand) faults.Fault {
	most := 24 * 3600
	if r.IntN(2) == 0 {
		most = 3 * slotsPerEpoch * secondsPerSlot
	}
	return s.ClockOff(member, time.Duration(r.IntN(2*most+1)-most)*time.Second)
}

func (s *testCluster) expireCertificate(member int, _ *rand.Rand) faults.Fault {
	return s.CertificateExpires(member, 2*time.Second)
}

// terminateNode sends SIGTERM: a leader transfers leadership first.
func (s *testCluster) terminateNode(member int, _ *rand.Rand) faults.Fault {
	return faults.New("terminate "+faults.NodeName(member),
		func(ctx context.Context) (func(context.Context) error, error) {
			start := func(ctx context.Context) error { return s.Nodes.StartNode(ctx, member) }
			return start, s.terminate(ctx, member)
		})
}

func (s *testCluster) terminate(ctx context.Context, member int) error {
	if err := s.Nodes.Signal(member, syscall.SIGTERM); err != nil {
		return err
	}
	limited, cancel := context.WithTimeoutCause(ctx, stopTime, errHangs)
	defer cancel()
	if err := s.Nodes.AwaitEnd(limited, member); !errors.Is(err, errHangs) {
		return err
	}
	// SIGQUIT writes all stacks to its log.
	return errors.Join(errHangs, s.Nodes.Signal(member, syscall.SIGQUIT), s.Nodes.AwaitEnd(ctx, member))
}

var errHangs = overdueError(fmt.Sprintf("shutdown took more than %v: see the stacks in the log", stopTime))

// replaceDisk restarts a member with an empty disk and a new ID.
func (s *testCluster) replaceDisk(member int, _ *rand.Rand) faults.Fault {
	return s.healToVoter(member, s.Replace(member))
}

// damageFiles damages files of a member. The node must refuse to start, and is then restarted with
// an empty disk and a new ID.
func (s *testCluster) damageFiles(member int, r *rand.Rand) faults.Fault {
	list := slices.DeleteFunc(faults.Damages(), func(d faults.Damage) bool { return d.OfSnapshot() && !s.snapshots })
	return s.healToVoter(member, s.Damage(member, list[r.IntN(len(list))], r))
}

// healToVoter wraps a fault so that healing it also waits until the member is a voter again.
func (s *testCluster) healToVoter(member int, f faults.Fault) faults.Fault {
	return faults.New(f.Name(), func(ctx context.Context) (func(context.Context) error, error) {
		undo, err := f.Inject(ctx)
		if errors.Is(err, faults.ErrNothingToDamage) {
			return healNothing, nil // the node was restarted
		}
		if err != nil {
			return nil, err
		}
		return func(ctx context.Context) error { return errors.Join(undo(ctx), s.awaitVoter(ctx, member)) }, nil
	})
}

// fillDisk fills a member's disk. It leaves no space, a little, or less than --min-free-disk.
func (s *testCluster) fillDisk(member int, r *rand.Rand) faults.Fault {
	left := []uint64{0, 64 << 10, 8 << 20}
	return s.DiskFull(member, left[r.IntN(len(left))])
}

// rollingRestart restarts all nodes one by one.
func (s *testCluster) rollingRestart(_ int, _ *rand.Rand) faults.Fault {
	return faults.New("rolling restart", func(ctx context.Context) (func(context.Context) error, error) {
		for i := range s.count {
			if err := s.terminate(ctx, i); err != nil {
				return nil, err
			}
			if err := s.Nodes.StartNode(ctx, i); err != nil {
				return nil, fmt.Errorf("restart %s: %w", faults.NodeName(i), err)
			}
			// Without this wait, the cluster would lose its quorum. Cut links can prevent
			// readiness.
			_ = await.For(ctx, restartTime/6, errNotBack, func() bool { return s.ready(ctx, i) })
		}
		return healNothing, nil
	})
}

// pauseChain pauses geth: its port accepts connections but does not answer.
func (s *testCluster) pauseChain(_ int, _ *rand.Rand) faults.Fault {
	return faults.New("pause geth", func(context.Context) (func(context.Context) error, error) {
		heal := func(context.Context) error { return s.Nodes.SignalProgram("geth", syscall.SIGCONT) }
		return heal, s.Nodes.SignalProgram("geth", syscall.SIGSTOP)
	})
}
