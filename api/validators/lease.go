package validators

import (
	"errors"
	"strconv"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/refusaltext"
)

func (s *Service) renewLease(c *httpserver.Call) (httpserver.Answer, error) {
	if s.cfg.LeaseDuration == 0 {
		return httpserver.Answer{}, problem.New(problem.LeasesOff,
			"leases are off: start the servers with --lease-duration")
	}
	if c.Object.UID == "" {
		return httpserver.Answer{}, problem.BadField("podUid", "required: the UID of the pod")
	}
	pod := &fsmpb.Pod{Namespace: c.Object.Namespace, Name: c.Object.Pod, Uid: c.Object.UID}
	renewal := &fsmpb.RenewLease{
		Pod:        pod,
		DurationMs: uint64(s.cfg.LeaseDuration.Milliseconds()),  //nolint:gosec // not negative
		WaitMs:     uint64(s.cfg.RestAfterProof.Milliseconds()), //nolint:gosec // not negative
	}
	if text := c.Query.Get("fence"); c.Query.Has("fence") {
		fence, err := strconv.ParseUint(text, 10, 63)
		if err != nil || fence == 0 {
			return httpserver.Answer{}, problem.BadField("fence", "%s is not a fencing token", problem.Quote(text))
		}
		renewal.Fence = fence
	}
	begin, err := c.Flag("begin")
	if err != nil {
		return httpserver.Answer{}, err
	}
	// If the pod holds its keys without a lease and does not ask to begin one, answer without a
	// Raft command. This read needs no barrier: at worst, a former leader's outdated answer makes
	// the client repeat the call.
	a := c.Node().View().Allocation(pod.GetNamespace(), pod.GetName())
	holdsKeys := a.GetPod().GetUid() == pod.GetUid() && a.GetState() == fsmpb.AllocationState_ALLOCATION_STATE_HELD
	if !begin && holdsKeys && a.GetLeaseUntilMs() == 0 {
		return httpserver.OK(s.leaseOf(c, pod)), nil
	}
	if c.Node().View().IsEmptyPod(pod) {
		return s.leaseOfEmptyPod(c, pod)
	}
	if _, err := c.Propose(fsmpb.NewCommand(renewal)); err != nil {
		return httpserver.Answer{}, notHolderProblem(err)
	}
	return httpserver.OK(s.leaseOf(c, pod)), nil
}

// leaseOfEmptyPod lets a pod without validators run. The barrier keeps a former leader from
// answering so after the pod has got keys.
func (s *Service) leaseOfEmptyPod(c *httpserver.Call, pod *fsmpb.Pod) (httpserver.Answer, error) {
	if err := c.ReadBarrier(); err != nil {
		return httpserver.Answer{}, err
	}
	view := c.Node().View()
	if !view.IsEmptyPod(pod) {
		return httpserver.Answer{}, problem.New(problem.OutcomeUnknown, "the pod has just got keys: repeat the request")
	}
	return httpserver.OK(&wire.Lease{
		ClusterID: view.Meta().GetClusterId(), DurationMs: s.cfg.LeaseDuration.Milliseconds(), Begun: true,
	}), nil
}

func (s *Service) leaseOf(c *httpserver.Call, pod *fsmpb.Pod) *wire.Lease {
	view := c.Node().View()
	a := view.Allocation(pod.GetNamespace(), pod.GetName())
	return &wire.Lease{
		ClusterID:  view.Meta().GetClusterId(),
		DurationMs: s.cfg.LeaseDuration.Milliseconds(),
		Fence:      httpserver.Int(a.GetFence()),
		Begun:      a.GetLeaseUntilMs() > 0,
	}
}

// notHolderProblem returns the problem NotTheHolder if err means that the pod has lost its keys and
// must stop signing. Other errors are returned unchanged. A plain "not-found" would be ambiguous,
// because an unknown URL path gets that answer too.
func notHolderProblem(err error) error {
	var refusal *fsm.Refusal
	if errors.As(err, &refusal) && (refusal.Code == fsm.NotFound || refusal.Code == fsm.StaleFence) {
		return problem.New(problem.NotTheHolder, "%s", refusaltext.Of(refusal.Detail))
	}
	return err
}
