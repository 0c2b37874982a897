package signer

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/problem"
	"github.com/keysteward/keysteward/node/signer"
)

func (s *Server) publicKeys(w http.ResponseWriter, r *http.Request) {
	holder, err := s.cfg.Holders.Authenticate(r)
	if err != nil {
		s.deny(w, r, err)
		return
	}
	list := s.keysOf(holder)
	if len(list) == 0 { // this node may lag behind
		if err := s.cfg.Signer.Update(r.Context()); err != nil {
			answerError(w, err)
			return
		}
		list = s.keysOf(holder)
	}
	answerJSON(w, http.StatusOK, list)
}

func (s *Server) keysOf(holder access.Holder) []string {
	list := []string{}
	if pod := holder.Pod(); pod != nil {
		for _, pubkey := range s.cfg.Signer.PublicKeys(pod) {
			list = append(list, pubkey.String())
		}
	}
	return list
}

func upcheck(w http.ResponseWriter, _ *http.Request) { answerText(w, http.StatusOK, "OK") }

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
	status, outcome, detail := http.StatusOK, "UP", ""
	if err := s.cfg.Signer.Healthy(); err != nil {
		status, outcome, detail = http.StatusServiceUnavailable, "DOWN", err.Error()
	}
	answerJSON(w, status, health{
		Status: outcome, Outcome: outcome, Checks: []healthCheck{{ID: "slashing-protection-db-health-check", Status: outcome, Detail: detail}},
	})
}

// deny answers a caller that is not authenticated. Clients send a password only after this
// challenge.
func (s *Server) deny(w http.ResponseWriter, r *http.Request, err error) {
	s.cfg.Holders.LogDenied(err, r.Header.Get("X-Request-Id"), s.cfg.Logger)
	var p *problem.Problem
	if errors.As(err, &p) && p.Kind.Status != http.StatusUnauthorized && p.Kind.Status != http.StatusForbidden {
		answerError(w, errors.Join(signer.ErrUnavailable, err)) // Kubernetes, or too many wrong tokens
		return
	}
	w.Header().Set("WWW-Authenticate", `Basic realm="keysteward", charset="UTF-8"`)
	answerMessage(w, http.StatusUnauthorized, detailOf(err))
}

func detailOf(err error) string {
	if p := (*problem.Problem)(nil); errors.As(err, &p) {
		return p.Detail
	}
	return err.Error()
}

func answerError(w http.ResponseWriter, err error) { answerMessage(w, statusOf(err), err.Error()) }

func answerMessage(w http.ResponseWriter, status int, text string) {
	answerJSON(w, status, struct {
		Code    int    `json:"code"`
		Message string `json:"message"`
	}{status, text})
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
	_, _ = io.WriteString(w, text) //nolint:gosec // plain text, which no browser interprets
}

// wantsJSON reports whether the client accepts JSON. Without the header it gets text.
func wantsJSON(r *http.Request) bool {
	accept := strings.ToLower(strings.Join(r.Header.Values("Accept"), ","))
	return strings.Contains(accept, "application/json") || strings.Contains(accept, "*/*")
}
