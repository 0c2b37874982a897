package signerproxy

import (
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

// preferencesType is the type of the request with which a validator announces its fee recipient
// after the Gloas fork.
const preferencesType = "PROPOSER_PREFERENCES"

// clientRequest describes a request of the validator client after the cluster has answered it.
type clientRequest struct {
	// key is the public key, in lower case with 0x. kind is the type of the signing request, in
	// upper case. Both are empty if the client asked for its list of public keys.
	key, kind string
	// slot is set for attestations and selection proofs.
	slot int64
	// served is true if the cluster signed the message. It is also true if the cluster refused only
	// because another pod of the pool had already signed a different message for the same duty.
	served bool
	// refused is true if the cluster answered that the message must not be signed.
	refused bool
	// client is the name of the validator client, or empty if the request does not show it.
	client string
}

// recordRequest records a request of the validator client.
func (s *shareReporter) recordRequest(r clientRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.findings.Registers = s.findings.Registers || (r.kind == registrationType && r.served)
	// Only attestations count, because an operator's tool may ask for other signatures.
	if r.kind == attestationType && r.client != "" {
		s.findings.Name = r.client
	}
	namesRecipient := r.kind == registrationType || r.kind == preferencesType
	if namesRecipient && r.refused && sortedContains(s.loaded, r.key) {
		s.refusedKeys[r.key] = true
	}
	if r.client == tekuName && sortedContains(s.loaded, r.key) {
		s.reimport.observe(r, time.Duration(s.share.SecondsPerSlot)*time.Second, s.share.SlotsPerEpoch)
	}
	if s.keymanager == nil {
		s.lastRequest = time.Now()
		s.setClientFault(nil)
	}
}

// takeRefusedKeys returns the keys whose registration was refused since the last call.
func (s *shareReporter) takeRefusedKeys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	keys := slices.Collect(maps.Keys(s.refusedKeys))
	clear(s.refusedKeys)
	return keys
}

// publicKeys sends the pod's assigned keys to a client that polls for its keys. The client's first
// request makes the pod join the pool.
func (s *shareReporter) publicKeys(w http.ResponseWriter, r *http.Request) {
	s.recordRequest(clientRequest{})
	if !s.joined.isSet() {
		sleep.UnlessCalled(r.Context(), s.proxy.totalTime, s.joined.c)
	}
	s.mu.Lock()
	keys := s.share.Keys
	err := s.answerFault.err
	s.setLoaded(keys)
	joined := s.joined.isSet()
	s.mu.Unlock()
	if !joined {
		// Answer with an error, because an empty list would make the client remove its keys.
		s.proxy.fail(w, r, http.StatusInternalServerError, errors.Join(errors.New("the pod has no share yet"), err))
		return
	}
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	_ = json.NewEncoder(w).Encode(append([]string{}, keys...)) //nolint:errchkjson // the client disconnected
}
