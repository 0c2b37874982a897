package signer

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/signer"
)

func (s *Server) publicKeys(w http.ResponseWriter, r *http.Request, holder access.Holder, _ *signer.Failure) error {
	holder.RecordUse()
	list, err := s.keysOf(holder)
	if len(list) == 0 { // This node's state may lag behind, so update it and try again.
		err = s.cfg.Signer.Update(r.Context())
		if err == nil {
			list, err = s.keysOf(holder)
		}
	}
	if err != nil {
		return err
	}
	return answerKeys(w, holder, len(list), list)
}

func (s *Server) keysOf(holder access.Holder) ([]string, error) {
	list := []string{}
	if holder.IsTool() {
		for k := range holder.VisibleKeys() {
			list = append(list, httpserver.Hex(k.GetPubkey()))
		}
		return list, nil
	}
	pod, err := holder.Pod()
	if pod != nil {
		for _, pubkey := range s.cfg.Signer.PublicKeys(pod) {
			list = append(list, pubkey.String())
		}
	}
	return list, err
}

func (s *Server) upcheck(w http.ResponseWriter, r *http.Request) {
	if r.URL.RawQuery == wire.SignerGreeting {
		// Verify the token now, so that the first signing request need not wait for that.
		_, _ = s.cfg.Holders.Authenticate(r)
	}
	answerText(w, http.StatusOK, "OK")
}

type health struct {
	Status  string        `json:"status"`
	Checks  []healthCheck `json:"checks"`
	Outcome string        `json:"outcome"`
}

type healthCheck struct {
	ID     string `json:"id"`
	Status string `json:"status"`
	Detail string `json:"detail,omitempty"`
}

func (s *Server) healthcheck(w http.ResponseWriter, _ *http.Request) {
	status := http.StatusOK
	outcome := "UP"
	detail := ""
	err := s.cfg.Signer.Healthy()
	if err == nil && s.cfg.Holders.StateFellBehind() {
		err = fmt.Errorf("%w: this node's state lags behind the leader's", signer.ErrUnavailable)
	}
	if err != nil {
		status = http.StatusServiceUnavailable
		outcome = "DOWN"
		detail = err.Error()
	}
	answerJSON(w, status, health{
		Status:  outcome,
		Outcome: outcome,
		Checks:  []healthCheck{{ID: "slashing-protection-db-health-check", Status: outcome, Detail: detail}},
	})
}

const jsonType = "application/json; charset=utf-8"

func answerJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", jsonType)
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) //nolint:errchkjson // the client disconnected
}

func answerText(w http.ResponseWriter, status int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text) //nolint:gosec,nolintlint // plain text; gosec finds it only in some runs
}

// wantsJSON reports whether the client accepts JSON. A client that sends no Accept header gets
// plain text.
func wantsJSON(r *http.Request) bool {
	accept := strings.ToLower(strings.Join(r.Header.Values("Accept"), ","))
	return strings.Contains(accept, "application/json") || strings.Contains(accept, "*/*")
}
