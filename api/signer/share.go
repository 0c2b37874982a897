package signer

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/naming"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

// Each pod of a shared pool runs a signer-proxy, which regularly sends a status report. The answer
// is the pod's share: the keys of the pool that the pod should load.

// shareRequest is the request type that is recorded when the status report of a signer-proxy fails.
const shareRequest = "SHARE"

// shortReportBytes is the maximum length in bytes of a report that is handled without queueing. It
// is enough for about 160 keys.
const shortReportBytes = 16 << 10

// handleShareReport handles the status report of a signer-proxy, and answers with the keys that the
// proxy's validator client should load.
func (s *Server) handleShareReport(
	w http.ResponseWriter, r *http.Request, holder access.Holder, f *signer.Failure,
) error {
	holder.RecordUse()
	f.Type = shareRequest
	if err := holder.RequirePod(); err != nil {
		return err
	}
	body, release, err := readBody(w, r, holder, MaxBody)
	if err != nil {
		return err
	}
	defer release()
	share, err := s.forwardReport(r, holder, f, body)
	if err != nil {
		return err
	}
	return answerKeys(w, holder, len(share.Keys), share)
}

// forwardReport parses a report and gives it to the leader. Reports with a long list of keys are
// forwarded one at a time: each waits until the leader has handled the previous one. All pods send
// their lists at once after an election, and parsing them concurrently would leave no processor for
// Raft.
func (s *Server) forwardReport(
	r *http.Request, holder access.Holder, f *signer.Failure, body []byte,
) (none shares.Share, err error) {
	if len(body) > shortReportBytes {
		leave, err := s.queueLongReport(r.Context(), holder)
		if err != nil {
			return none, fmt.Errorf("%w: key lists of other pods are waiting to be processed: "+
				"%w", signer.ErrUnavailable, err)
		}
		defer leave()
	}
	var report shares.Report
	if json.Unmarshal(body, &report) != nil || !isValidReport(&report) {
		return none, &message.Error{
			Kind:   message.Malformed,
			Detail: "expected a JSON status report with the pod's state and an optional pool name",
		}
	}
	f.Pod, err = holder.PodIn(report.Pool)
	if err != nil {
		return none, err
	}
	if err := holder.LimitReports(f.Pod); err != nil {
		return none, err
	}
	admitted := false
	if report.Joins() {
		admitted, err = holder.AdmitJoin(r, f.Pod)
		if err != nil {
			return none, err
		}
	}
	caller := holder.Caller()
	report.Pod = f.Pod
	report.Caller = caller.Proto()
	report.MaxKeys = uint32(caller.MaxKeys) //nolint:gosec // at most fsm.MaxKeysPerPod
	report.MustNotJoin = !admitted
	report.IsSlowed = holder.IsSlowed()
	return s.cfg.Signer.Share(r.Context(), &report)
}

// queueLongReport waits until no other long report is in progress. Each credential has one place in
// the queue, so that it cannot keep others out.
func (s *Server) queueLongReport(ctx context.Context, holder access.Holder) (leave func(), err error) {
	leaveQueue, err := s.longReportQueue.Enter(ctx, holder.Caller().Key())
	if err != nil {
		return nil, err
	}
	defer leaveQueue()
	if err := s.longReportLock.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	return func() { s.longReportLock.Release(1) }, nil
}

// These are the maximum lengths in bytes of the strings in a signer-proxy's status report. The name
// of the Kubernetes node needs a limit because it is stored in the Raft log.
const (
	maxVersion  = 64
	maxNodeName = 253
)

func isValidReport(r *shares.Report) bool {
	return slices.Contains([]string{shares.Down, shares.Up, shares.Leaving, shares.Left}, r.State) &&
		(r.Pool == "" || naming.IsLabel(r.Pool)) && len(r.Node) <= maxNodeName &&
		len(r.Group) <= maxNodeName && len(r.LoadedVersion) <= maxVersion && len(r.ShareVersion) <= maxVersion
}
