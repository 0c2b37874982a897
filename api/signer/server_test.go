package signer

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// fakeSigner signs everything unless it has an error.
type fakeSigner struct {
	Signer // operations and shares are tested with real servers

	err    error
	pod    *fsmpb.Pod // of the last request
	update func()     // applies what the state lacks
	stale  bool
	clock  error
	failed []signer.Failure
}

func (f *fakeSigner) Failed(failure signer.Failure) { f.failed = append(f.failed, failure) }

func (f *fakeSigner) CheckClock() error { return f.clock }

func (f *fakeSigner) Stale() bool { return f.stale }

func (f *fakeSigner) Sign(
	_ context.Context, by signer.Requester, _ validator.PublicKey, m *message.Message,
) (validator.Signature, error) {
	f.pod = by.Pod
	return validator.Signature(append(m.Root[:], make([]byte, 64)...)), f.err
}

func (f *fakeSigner) PublicKeys(p *fsmpb.Pod) []validator.PublicKey {
	f.pod = p
	return []validator.PublicKey{{0xaa}}
}

func (f *fakeSigner) Healthy() error { return f.err }

func (f *fakeSigner) Update(context.Context) error {
	if f.err == nil && f.update != nil {
		f.update()
	}
	return f.err
}

// harness has the key 0xaaaa… with pod ns/p, whose UID is 1, and a free key.
type harness struct {
	*testing.T

	signer   *fakeSigner
	server   *Server
	state    *apitest.State
	gate     *access.Gate
	allocate func(name, uid string)
	tokens   map[access.Role]string
}

var heldKey = "0x" + strings.Repeat("aa", 48)

func newHarness(t *testing.T) *harness {
	t.Helper()
	state := apitest.NewState("n1", "c", 1)
	state.RaiseFeatureLevel()
	state.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("keyring")}))
	for _, b := range []byte{0xaa, 0xcc} {
		key := bytes.Repeat([]byte{b}, 48)
		state.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Keys: []*fsmpb.ImportedKey{{Pubkey: key, Sealed: []byte{0, 0, 0, 1, 1}}},
		}))
		state.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
			Pubkey: key, Fence: state.View().Key(key).GetFence(), Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		}))
	}
	allocate := func(name, uid string) {
		state.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{
			Pod: &fsmpb.Pod{Namespace: "ns", Name: name, Uid: uid}, Keys: 1,
		}))
	}
	allocate("p", "1")
	h := &harness{T: t, signer: &fakeSigner{}, allocate: allocate, tokens: map[access.Role]string{}}
	var entries []map[string]any
	for _, role := range []access.Role{access.RoleOperator, access.RoleViewer} {
		token, hash := access.NewToken()
		h.tokens[role] = token
		entries = append(entries, map[string]any{"name": "some-" + string(role), "role": role, "sha256": hash})
	}
	data, err := json.Marshal(map[string]any{"tokens": entries})
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "tokens.json")
	require.NoError(t, os.WriteFile(path, data, 0o600))
	tokens, err := access.OpenTokens(path, nil)
	require.NoError(t, err)
	pods, err := access.ParsePodRules([]string{"*/*"}, 10)
	require.NoError(t, err)
	gate, err := access.NewGate(access.Config{Tokens: tokens, PodTokens: hangingKubernetes{}, Pods: pods}, state.View,
		prometheus.NewRegistry())
	require.NoError(t, err)
	h.state = state
	h.gate = gate
	h.server = New(Config{
		Signer:  h.signer,
		Holders: gate.Holders(),
		Network: message.Network{SlotsPerEpoch: 32},
		Logger:  slog.New(slog.DiscardHandler),
	})
	return h
}

const syncMessage = `{"type":"SYNC_COMMITTEE_MESSAGE","fork_info":{"fork":{"previous_version":"0x00000001",` +
	`"current_version":"0x00000001","epoch":"1"},` +
	`"genesis_validators_root":"0x04700007fabc8282644aed6d1c7c9e21d38a03a0c4ba193f3afe428824b3a673"},` +
	`"sync_committee_message":` +
	`{"beacon_block_root":"0xb2eedb01adbd02c828d5eec09b4c70cbba12ffffba525ebf48aca33028e8ad89","slot":"32"}}`

// do sends a request as the holder's operator, changed by options.
func (h *harness) do(method, target, body string, change ...func(*http.Request)) *httptest.ResponseRecorder {
	h.Helper()
	r := httptest.NewRequestWithContext(h.Context(), method, target, strings.NewReader(body))
	r.SetBasicAuth("1", h.tokens[access.RoleOperator])
	for _, f := range change {
		f(r)
	}
	w := httptest.NewRecorder()
	h.server.ServeHTTP(w, r)
	return w
}

func as(user, password string) func(*http.Request) {
	return func(r *http.Request) { r.SetBasicAuth(user, password) }
}

func accept(value string) func(*http.Request) {
	return func(r *http.Request) { r.Header.Set("Accept", value) }
}

func TestSignatureFollowsTheAcceptHeader(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	for value, wantJSON := range map[string]bool{
		"":                     false,
		"text/plain":           false,
		"application/json":     true,
		"text/html, */*;q=0.8": true,
	} {
		w := h.do(http.MethodPost, "/api/v1/eth2/sign/"+strings.ToUpper(heldKey[2:]), syncMessage, accept(value))
		require.Equal(t, http.StatusOK, w.Code, w.Body)
		if wantJSON {
			require.Equal(t, "application/json; charset=utf-8", w.Header().Get("Content-Type"))
			require.Regexp(t, `^\{"signature":"0x[0-9a-f]{192}"\}\n$`, w.Body.String())
		} else {
			require.Equal(t, "text/plain; charset=utf-8", w.Header().Get("Content-Type"))
			require.Regexp(t, `^0x[0-9a-f]{192}$`, w.Body.String())
		}
	}
}

func TestSigningErrorsHaveTheirStatusCodes(t *testing.T) {
	t.Parallel()
	refusal := fmt.Errorf("%w: %w", signer.ErrRefused, &fsm.Refusal{Code: fsm.Slashable, Detail: "d"})
	for name, c := range map[string]struct {
		key, body string
		err       error
		want      int
		message   string
	}{
		"no JSON":      {heldKey, "{", nil, 400, "incomplete JSON"},
		"unknown type": {heldKey, `{"type":"OTHER"}`, nil, 400, "OTHER"},
		"exit":         {heldKey, `{"type":"VOLUNTARY_EXIT"}`, nil, 400, "keysteward keys exit"},
		"no payload": {
			heldKey, strings.Replace(syncMessage, `"sync_committee_message"`, `"other"`, 1), nil,
			500, "sync_committee_message",
		},
		"another root": {
			heldKey, `{"signingRoot":"0x` + strings.Repeat("00", 32) + `",` + syncMessage[1:], nil, 500, "signingRoot",
		},
		"too long":          {heldKey, strings.Repeat(" ", MaxBody+1), nil, 400, "too large"},
		"no public key":     {"0x12", syncMessage, nil, 404, "96"},
		"unknown key":       {heldKey, syncMessage, signer.ErrUnknownKey, 404, "unknown key"},
		"slashable":         {heldKey, syncMessage, refusal, 412, "refused"},
		"no majority":       {heldKey, syncMessage, signer.ErrUnavailable, 500, "unavailable"},
		"everything else":   {heldKey, syncMessage, context.Canceled, 500, "canceled"},
		"no hex in the key": {"0x" + strings.Repeat("zz", 48), syncMessage, nil, 404, "invalid byte"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHarness(t)
			h.signer.err = c.err
			w := h.do(http.MethodPost, "/api/v1/eth2/sign/"+c.key, c.body, accept("application/json"))
			require.Equal(t, c.want, w.Code, w.Body)
			var answer struct {
				Code    int
				Message string
				Error   string
				Reason  string
			}
			require.NoError(t, json.Unmarshal(w.Body.Bytes(), &answer))
			require.Equal(t, c.want, answer.Code)
			require.Contains(t, answer.Message, c.message)
			require.Equal(t, answer.Message, answer.Error, "for Nimbus")
			require.Len(t, h.signer.failed, 1)
			require.Equal(t, "p", h.signer.failed[0].Pod.GetName())
			require.NotEmpty(t, answer.Reason)
			require.Equal(t, h.signer.failed[0].Reason, answer.Reason)
		})
	}
}

func TestProxiesOfEveryVersionRecognizeALostRace(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.signer.err = fmt.Errorf("%w: %w", signer.ErrRefused, fsm.Refused(fsm.LostRace))
	w := h.do(http.MethodPost, "/api/v1/eth2/sign/"+heldKey, syncMessage)
	var answer wire.SignerFailure
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &answer))
	require.Equal(t, wire.ReasonLostRace, answer.Reason)
}

// A single malformed request raises an attention item. Prysm cancels requests at the end of a slot,
// and those must not count.
func TestCanceledRequestIsNotMalformed(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.do(http.MethodPost, "/api/v1/eth2/sign/"+heldKey, syncMessage, func(r *http.Request) {
		r.Body = io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF))
	})
	h.do(http.MethodPost, "/api/v1/eth2/sign/"+heldKey, strings.Repeat(" ", MaxBody+1))
	require.Len(t, h.signer.failed, 2)
	require.Equal(t, "interrupted", h.signer.failed[0].Reason)
	require.Equal(t, "malformed", h.signer.failed[1].Reason)
}

func TestLaggingNodeCatchesUpBeforeItRefuses(t *testing.T) {
	t.Parallel()
	for name, ask := range map[string]func(*harness) *httptest.ResponseRecorder{
		"sign": func(h *harness) *httptest.ResponseRecorder {
			return h.do(http.MethodPost, "/api/v1/eth2/sign/"+heldKey, syncMessage,
				as("2", h.tokens[access.RoleOperator]))
		},
		"public keys": func(h *harness) *httptest.ResponseRecorder {
			return h.do(http.MethodGet, "/api/v1/eth2/publicKeys", "", as("2", h.tokens[access.RoleOperator]))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHarness(t)
			h.signer.err = signer.ErrUnavailable
			w := ask(h)
			require.Equal(t, http.StatusInternalServerError, w.Code, w.Body)
			h.signer.update = func() { h.allocate("q", "2") }
			h.signer.err = nil
			w = ask(h)
			require.Equal(t, http.StatusOK, w.Code, w.Body)
			require.Equal(t, "2", h.signer.pod.GetUid())
		})
	}
}

func TestSignerAuthenticatesItsCallers(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	operator := h.tokens[access.RoleOperator]
	target := "/api/v1/eth2/sign/" + heldKey
	for _, user := range []string{"1", "ns/p/1"} {
		require.Equal(t, http.StatusOK, h.do(http.MethodPost, target, syncMessage, as(user, operator)).Code)
		require.Equal(t, "ns p 1", h.signer.pod.GetNamespace()+" "+h.signer.pod.GetName()+" "+h.signer.pod.GetUid())
	}
	anonymous := h.do(http.MethodPost, target, syncMessage, func(r *http.Request) { r.Header.Del("Authorization") })
	require.Equal(t, http.StatusUnauthorized, anonymous.Code)
	require.Contains(t, anonymous.Header().Get("WWW-Authenticate"), "Basic realm=")
	require.Equal(t, http.StatusUnauthorized, h.do(http.MethodPost, target, syncMessage, as("1", "wrong")).Code)
	require.Equal(t, http.StatusUnauthorized,
		h.do(http.MethodPost, target, syncMessage, as("1", h.tokens[access.RoleViewer])).Code)
	require.Equal(t, http.StatusUnauthorized, h.do(http.MethodPost, target, syncMessage, as("", operator)).Code)

	moved := h.do(http.MethodPost, target, syncMessage, as("2", operator))
	require.Equal(t, http.StatusPreconditionFailed, moved.Code)
	require.Contains(t, moved.Body.String(), "pod ns/p holds the key now")
	unknown := h.do(http.MethodPost, "/api/v1/eth2/sign/0x"+strings.Repeat("bb", 48), syncMessage, as("2", operator))
	require.Equal(t, http.StatusNotFound, unknown.Code)
	require.Equal(t, http.StatusNotFound, h.do(http.MethodPost, "/prefix"+target, syncMessage).Code)

	var counted []string
	for _, f := range h.signer.failed {
		counted = append(counted, f.Reason+f.Pod.GetUid())
	}
	require.Equal(t,
		"no-credentials unauthenticated unauthenticated unauthenticated not-holder2 unknown-key2 unknown-path",
		strings.Join(counted, " "))
}

func TestKeysAndHealth(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	require.JSONEq(t, `["0xaa`+strings.Repeat("00", 47)+`"]`,
		h.do(http.MethodGet, "/api/v1/eth2/publicKeys", "").Body.String())
	require.JSONEq(t,
		`[]`, h.do(http.MethodGet, "/api/v1/eth2/publicKeys", "", as("2", h.tokens[access.RoleOperator])).Body.String())
	require.Equal(t, "OK", h.do(http.MethodGet, "/upcheck", "").Body.String())
	require.Equal(t, http.StatusOK, h.do(http.MethodGet, "/healthcheck", "").Code)
	h.signer.err = signer.ErrUnavailable
	down := h.do(http.MethodGet, "/healthcheck", "")
	require.Equal(t, http.StatusServiceUnavailable, down.Code)
	require.Contains(t, down.Body.String(), `"outcome":"DOWN"`)
}

func TestUnconfirmedVoteNamesNoBeaconNodeToLimitedCallers(t *testing.T) {
	t.Parallel()
	h := newHarness(t)
	h.signer.err = fmt.Errorf("%w: %w: teku.internal is silent", signer.ErrRefused, confirm.ErrUnopposed)
	token, _ := access.NewToken()
	hash := sha256.Sum256([]byte(token))
	h.state.Must(fsmpb.NewCommand(&fsmpb.CreateToken{Token: &fsmpb.Token{
		Name: "limited", Role: string(access.RoleOperator), Namespaces: []string{"ns"}, Sha256: hash[:],
	}}))
	const path = "/api/v1/eth2/sign/"
	require.Contains(t, h.do(http.MethodPost, path+heldKey, syncMessage).Body.String(), "teku.internal")

	w := h.do(http.MethodPost, path+heldKey, syncMessage, as("1", token))
	require.Equal(t, http.StatusPreconditionFailed, w.Code)
	require.NotContains(t, w.Body.String(), "teku.internal")
	var failure wire.SignerFailure
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &failure))
	require.True(t, failure.Unopposed, "the proxy must still ask another member")
	require.ErrorContains(t, h.signer.failed[1].Err, "teku.internal")
}
