//go:build integration

package clouds

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	etcd "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
)

type fault int

const (
	leaderDies fault = iota
	responseLost
	leaderPaused
)

// atRsyncSteps sets a trap at proposals, writes to etcd and calls to rsync.
func (x *trap) atRsyncSteps(in *fsmtest.Session, after bool) func(*Config) {
	if after {
		x.after(in)
	} else {
		x.before(in)
	}
	intercept := func(
		ctx context.Context,
		method string,
		request, reply any,
		conn *grpc.ClientConn,
		send grpc.UnaryInvoker,
		o ...grpc.CallOption,
	) error {
		txn, _ := request.(*etcd.TxnRequest)
		onlyReads := len(txn.GetCompare()) == 0 && !strings.HasPrefix(method, "/installapp/")
		if ctx.Err() != nil || onlyReads {
			return send(ctx, method, request, reply, conn, o...)
		}
		cut := status.Error(codes.Unavailable, "cut off")
		if !after && !x.step() {
			return cut
		}
		err := send(context.WithoutCancel(ctx), method, request, reply, conn, o...) // however late
		if after && !x.step() {
			return cut
		}
		return err
	}
	return func(c *Config) { c.dialOptions = []grpc.DialOption{grpc.WithUnaryInterceptor(intercept)} }
}

// rsyncFaults repeats the life of a cloud, with a fault at the first step of each change, then at
// the second, and so on. A paused leader continues after the following change.
func rsyncFaults(kind fault) func(*testing.T, emco) {
	return func(t *testing.T, s emco) {
		t.Helper()
		s.describe()
		wake := func() {}
		faults := 0
		for step, more := 1, true; more; step++ {
			more = false
			for _, action := range []fsmpb.ActOnCloud_Action{
				fsmpb.ActOnCloud_ACTION_INSTANTIATE, fsmpb.ActOnCloud_ACTION_UPDATE, fsmpb.ActOnCloud_ACTION_ROTATE_KEY,
				fsmpb.ActOnCloud_ACTION_TERMINATE,
			} {
				// so that an update renews
				s.change(func(c *fsmpb.LogicalCloud) { c.ExpirationSeconds += 600 })
				s.act("c", action)
				sprung, resume := s.leadWithFault(kind, step)
				if sprung {
					more = true
					faults++
				}
				_, stop := s.lead()
				s.untilIdle(nil)
				s.eventually(func() bool { return len(s.contexts()) <= 3 }, "c", "the CSR should be removed")
				wake()
				wake = resume
				s.eventually(s.rsync.Idle, "c", "rsync should finish")
				if action == fsmpb.ActOnCloud_ACTION_TERMINATE {
					s.requireRemoved()
				} else {
					s.requireAccess("user")
					require.Len(t, s.found().policyObjects, 3, "step %d of %s", step, action)
				}
				stop()
			}
		}
		t.Log(faults, "faults")
		require.Greater(t, faults, 40)
	}
}

// leadWithFault runs a leader up to the fault, or to the end if it survives that.
func (s *emco) leadWithFault(kind fault, step int) (sprung bool, resume func()) {
	paused, wake := context.WithCancel(s.t.Context())
	in := s.Begin()
	x := newTrap(step, func() bool {
		if kind != responseLost {
			<-paused.Done()
		}
		return kind == leaderPaused
	})
	_, stop := s.leadIn(in, x.atRsyncSteps(in, kind == responseLost))
	resume = func() { wake(); stop() }
	s.eventually(func() bool {
		for range s.View().AllOpenCertificates() {
			return kind != responseLost && x.isSprung()
		}
		crashed := kind != responseLost && x.isSprung()
		return crashed || len(s.contexts()) <= 3
	}, "c", "the leader should reach step %d or finish", step)
	if !x.isSprung() || kind == responseLost {
		resume()
	}
	return x.isSprung(), resume
}
