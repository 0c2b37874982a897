package signer

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/naming"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
)

// shareRequest is the request type that is recorded when the status report of a signer-proxy fails.
const shareRequest = "SHARE"

// share handles the status report of a signer-proxy, and answers with the keys that the proxy's validator client should
// load.
func (s *Server) share(w http.ResponseWriter, r *http.Request, holder access.Holder, f *signer.Failure) error {
	f.Type = shareRequest
	if err := holder.RequirePod(); err != nil {
		return err
	}
	body, release, err := readBody(w, r, holder, MaxBody)
	if err != nil {
		return err
	}
	defer release()
	var report shares.Report
	if json.Unmarshal(body, &report) != nil || !isValid(&report) {
		return &message.Error{Kind: message.Malformed, Detail: "expected a report with a state, and a pool's name or none"}
	}
	f.Pod, err = holder.PodIn(report.Pool)
	if err != nil {
		return err
	}
	if err := holder.LimitReports(f.Pod); err != nil {
		return err
	}
	admitted := false
	if report.Joins() {
		admitted, err = holder.AdmitJoin(r, f.Pod)
		if err != nil {
			return err
		}
	}
	caller := holder.Caller()
	report.Pod = f.Pod
	report.Caller = caller.Proto()
	report.MaxKeys = uint32(caller.MaxKeys) //nolint:gosec // at most fsm.MaxKeysPerPod
	report.MustNotJoin = !admitted
	share, err := s.cfg.Signer.Share(r.Context(), &report)
	if err != nil {
		return err
	}
	return answerKeys(w, holder, len(share.Keys), share)
}

// These are the maximum lengths in bytes of the strings in a signer-proxy's status report. The name of the Kubernetes node
// needs a limit because it is stored in the Raft log.
const (
	maxVersion  = 64
	maxNodeName = 253
)

func isValid(r *shares.Report) bool {
	return slices.Contains([]string{shares.Down, shares.Up, shares.Leaving, shares.Left}, r.State) &&
		(r.Pool == "" || naming.IsLabel(r.Pool)) && len(r.Node) <= maxNodeName && len(r.Waiting) <= MaxBody/1024 &&
		len(r.Group) <= maxNodeName && len(r.LoadedVersion) <= maxVersion && len(r.ShareVersion) <= maxVersion
}
