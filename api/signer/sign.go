package signer

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func (s *Server) sign(w http.ResponseWriter, r *http.Request, holder access.Holder, f *signer.Failure) error {
	body, release, err := readBody(w, r, holder, MaxBody)
	if err != nil {
		return err
	}
	defer release()
	return s.signWith(w, r, holder, f, r.PathValue("identifier"), body)
}

func (s *Server) signWith(
	w http.ResponseWriter, r *http.Request, holder access.Holder, f *signer.Failure, key string, body []byte,
) error {
	pubkey, err := parseKey(key)
	if err != nil {
		return err
	}
	f.Key = key
	if holder.IsTool() {
		return s.signForOperator(w, r, holder, pubkey, body)
	}
	m, err := s.parse(body)
	if err != nil {
		f.Type = message.TypeOf(body)
		return err
	}
	f.Type = m.Type
	f.Slot = m.Slot
	f.Pod, err = holder.PodFor(pubkey[:])
	if err != nil { // This node's state may lag behind, so update it and try again.
		err = s.cfg.Signer.Update(r.Context())
		if err == nil {
			f.Pod, err = holder.PodFor(pubkey[:])
		}
	}
	if err != nil {
		return err
	}
	by := signer.Requester{Pod: f.Pod, Credential: holder.Caller().Key(), RepeatsUntil: repeatsUntil(r)}
	by.InBatch = r.URL.Path == wire.SignerBatchPath
	signature, err := s.cfg.Signer.Sign(r.Context(), by, pubkey, m)
	if err != nil {
		return err
	}
	answerSignature(w, r, signature)
	return nil
}

// repeatsUntil returns until when the caller is willing to repeat its request, or the zero time if
// the caller will not repeat it.
func repeatsUntil(r *http.Request) time.Time {
	ms, err := strconv.ParseInt(r.Header.Get(wire.SignerRepeatHeader), 10, 32)
	if err != nil {
		return time.Time{}
	}
	return time.Now().Add(time.Duration(ms) * time.Millisecond)
}

// parsedRequest is a request body together with its parsed message. Several requests share it, so
// it must not be modified.
type parsedRequest struct {
	body    []byte
	message *message.Message
}

// parse parses a signing request. It caches the last attestation, because validators that cast the
// same vote send identical bodies.
func (s *Server) parse(body []byte) (*message.Message, error) {
	if last := s.attestation.Load(); last != nil && bytes.Equal(last.body, body) {
		return last.message, nil
	}
	m, err := message.Parse(body, s.cfg.Network)
	if err == nil && m.Attestation != nil && len(body) <= maxCachedBody {
		s.attestation.Store(&parsedRequest{body, m})
	}
	return m, err
}

// signForOperator signs a voluntary exit or a deposit for an operator's tool. It serves only
// requests that name no pod. A request on behalf of a pod never gets such a signature, even with an
// operator's token. Otherwise a validator client could sign exits if its proxy was configured with
// that token.
func (s *Server) signForOperator(
	w http.ResponseWriter, r *http.Request, tool access.Holder, pubkey validator.PublicKey, body []byte,
) error {
	if s.cfg.ExitDomain == nil {
		var invalid *message.Error
		if _, err := message.Parse(body, s.cfg.Network); errors.As(err, &invalid) && invalid.Kind == message.NotSigned {
			return err
		}
		return tool.RequirePod()
	}
	if err := tool.LimitRate(); err != nil {
		return err
	}
	op, err := message.ParseOperation(r.Context(), body, s.cfg.Network, s.cfg.ExitDomain)
	if err != nil {
		return err
	}
	if op == nil {
		return tool.RequirePod()
	}
	rule := access.Changers
	if op.Type == message.TypeDeposit {
		rule = access.Admins
	}
	if err := s.cfg.Signer.Update(r.Context()); err != nil {
		// The key may be newer than this node's state.
		return err
	}
	if err := tool.MayOperate(rule, pubkey[:]); err != nil {
		return err
	}
	signature, err := s.cfg.Signer.SignOperation(r.Context(), tool.Caller().Proto(), pubkey, op)
	if err == nil {
		answerSignature(w, r, signature)
	}
	return err
}

func answerSignature(w http.ResponseWriter, r *http.Request, signature validator.Signature) {
	if !wantsJSON(r) {
		answerText(w, http.StatusOK, signature.String())
		return
	}
	w.Header().Set("Content-Type", jsonType)
	_, _ = io.WriteString(w, `{"signature":"`+signature.String()+"\"}\n") //nolint:gosec // hexadecimal digits
}

// parseKey parses a hexadecimal public key in upper or lower case, with or without the prefix 0x.
func parseKey(text string) (pubkey validator.PublicKey, err error) {
	digits := strings.ToLower(text)
	digits = strings.TrimPrefix(digits, "0x")
	if len(digits) != hex.EncodedLen(len(pubkey)) {
		return pubkey, fmt.Errorf("%w: a public key has %d hexadecimal digits, not %d",
			signer.ErrUnknownKey, hex.EncodedLen(len(pubkey)), len(digits))
	}
	if _, err := hex.Decode(pubkey[:], []byte(digits)); err != nil {
		return pubkey, fmt.Errorf("%w: %w", signer.ErrUnknownKey, err)
	}
	return pubkey, nil
}
