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
	body, err := s.readBody(w, r, holder)
	if err != nil {
		return err
	}
	var report shares.Report
	if err := json.Unmarshal(body, &report); err != nil ||
		!slices.Contains([]string{shares.Down, shares.Up, shares.Leaving, shares.Left}, report.State) ||
		report.Pool != "" && !naming.IsLabel(report.Pool) || len(report.Waiting) > MaxBody/1024 || len(report.LoadedVersion) > 64 {
		return &message.Error{Kind: message.Malformed, Detail: "expected a report with a state, and a pool's name or none"}
	}
	f.Pod, err = holder.PodIn(report.Pool)
	if err != nil {
		return err
	}
	caller := holder.Caller()
	report.Pod = f.Pod
	report.Caller = caller.Proto()
	report.MaxKeys = uint32(caller.MaxKeys) //nolint:gosec // at most fsm.MaxKeysPerPod
	share, err := s.cfg.Signer.Share(r.Context(), &report)
	if err == nil {
		answerJSON(w, http.StatusOK, share)
	}
	return err
}
