package signer

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/signer"
	"github.com/keysteward/keysteward/node/signer/message"
)

func (s *Server) sign(w http.ResponseWriter, r *http.Request) {
	holder, err := s.cfg.Holders.Authenticate(r)
	if err != nil {
		s.deny(w, r, err)
		return
	}
	pubkey, err := parseKey(r.PathValue("identifier"))
	if err != nil {
		answerError(w, err)
		return
	}
	body, err := s.readBody(w, r, holder)
	if err != nil {
		answerError(w, err)
		return
	}
	m, err := message.Parse(body, s.cfg.Network)
	if err != nil {
		answerError(w, err)
		return
	}
	pod, err := holder.PodFor(pubkey[:])
	if err != nil { // this node may lag behind
		if err = s.cfg.Signer.Update(r.Context()); err == nil {
			pod, err = holder.PodFor(pubkey[:])
		}
	}
	if err != nil {
		answerError(w, err)
		return
	}
	signature, err := s.cfg.Signer.Sign(r.Context(), pod, pubkey, m)
	if err != nil {
		answerError(w, err)
		return
	}
	if !wantsJSON(r) {
		answerText(w, http.StatusOK, signature.String())
		return
	}
	w.Header().Set("Content-Type", jsonType)
	_, _ = io.WriteString(w, `{"signature":"`+signature.String()+"\"}\n") //nolint:gosec // hexadecimal digits
}

func (s *Server) readBody(w http.ResponseWriter, r *http.Request, holder access.Holder) ([]byte, error) {
	if r.ContentLength < 0 || r.ContentLength > largeBody {
		leave, err := s.large.enter(r.Context(), holder.Key())
		if err != nil {
			return nil, err
		}
		defer leave()
	}
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, MaxBody))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errBody, err)
	}
	return body, nil
}

// errBody is an unreadable or too long body.
var errBody = errors.New("read the request")

// parseKey reads a public key in any case, with or without 0x.
func parseKey(text string) (pubkey validator.PublicKey, err error) {
	digits := strings.ToLower(text)
	digits = strings.TrimPrefix(digits, "0x")
	if len(digits) != hex.EncodedLen(len(pubkey)) {
		return pubkey, fmt.Errorf("%w: a public key has %d hexadecimal digits, not %d", signer.ErrUnknownKey, hex.EncodedLen(len(pubkey)), len(digits))
	}
	if _, err := hex.Decode(pubkey[:], []byte(digits)); err != nil {
		return pubkey, fmt.Errorf("%w: %w", signer.ErrUnknownKey, err)
	}
	return pubkey, nil
}

// statusOf is the status that validator clients understand.
func statusOf(err error) int {
	var invalid *message.Error
	switch {
	case errors.As(err, &invalid):
		if invalid.Kind == message.Incomplete || invalid.Kind == message.WrongRoot {
			return http.StatusInternalServerError
		}
		return http.StatusBadRequest
	case errors.Is(err, errBody):
		return http.StatusBadRequest
	case errors.Is(err, signer.ErrUnknownKey), errors.Is(err, access.ErrNotVisible):
		return http.StatusNotFound
	case errors.Is(err, signer.ErrRefused), errors.Is(err, access.ErrNoHolder):
		return http.StatusPreconditionFailed
	}
	return http.StatusInternalServerError
}
