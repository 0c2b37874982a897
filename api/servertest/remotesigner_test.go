package servertest

import (
	"bytes"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// withSigner has a seed, and the feature level of the remote signer.
func withSigner(t *testing.T, change ...func(*api.Config)) *harness {
	t.Helper()
	h := seeded(t, change...)
	h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	return h
}

func remoteRequest(pod, uid string, keys int64) wire.AllocationRequest {
	return wire.AllocationRequest{Namespace: "default", Pod: pod, PodUID: uid, Keys: keys, RemoteSigner: true}
}

// remoteKeys assigns keys for the remote signer, including their deposits.
func (h *harness) remoteKeys(pod, uid string, keys int64) wire.Allocation {
	h.Helper()
	require.Equal(h, http.StatusAccepted, h.post(remoteRequest(pod, uid, keys), "").Code)
	h.node.finish()
	w := h.post(remoteRequest(pod, uid, keys), "")
	require.Equal(h, http.StatusOK, w.Code, w.Body)
	return read[wire.Allocation](h.T, w)
}

func TestRemoteSignerAllocation(t *testing.T) {
	t.Parallel()
	h := withSigner(t)
	a := h.remoteKeys("web-0", "uid-1", 2)
	require.True(t, a.RemoteSigner)
	require.Len(t, a.Keys, 2)
	require.Zero(t, a.Secrets)
	require.Equal(t, a, read[wire.Allocation](t, h.post(remoteRequest("web-0", "uid-1", 1), "")))
	h.node.Must(fsmpb.NewCommand(&fsmpb.Allocate{
		Pod: &fsmpb.Pod{Namespace: "default", Name: "web-1", Uid: "uid-2"}, Keys: 1,
	}))
	h.node.finish()

	list := read[wire.Assignments](t, h.get("/assignments", header("Accept", "application/json"))).Assignments
	require.Len(t, list, 2)
	require.True(t, list[0].RemoteSigner)
	require.False(t, list[1].RemoteSigner)
	require.Equal(t, 1,
		bytes.Count(h.get("/assignments", header("Accept", "text/html")).Body.Bytes(), []byte("Remote signer")))
	text := h.get("/assignments").Body.String()
	require.Equal(t, "web-0="+a.Keys[0]+"\nweb-0="+a.Keys[1]+"\nweb-1="+list[1].Keys[0]+"\n", text,
		"programs read these lines")

	h.release("default", "web-0", a.Fence, "")
	require.Equal(t, a.Keys, read[wire.Allocation](t, h.post(remoteRequest("web-2", "uid-3", 2), "")).Keys,
		"free without quarantine")
}

func TestRemoteKeysHaveNoKeystores(t *testing.T) {
	t.Parallel()
	h := withSigner(t)
	with := func(change func(*wire.AllocationRequest)) *responseRecorder {
		body := remoteRequest("web-0", "uid-1", 1)
		change(&body)
		return h.post(body, "")
	}
	_, recipient := newRecipient(t, wire.KEMX25519)
	requireProblem(t, with(func(r *wire.AllocationRequest) { r.Recipient = recipient }),
		http.StatusBadRequest, problem.InvalidField, "remoteSigner")
	requireProblem(t, with(func(r *wire.AllocationRequest) { r.SlashingProtection = true }),
		http.StatusBadRequest, problem.InvalidField, "remoteSigner")
}

func TestPodKeepsItsKindOfKeys(t *testing.T) {
	t.Parallel()
	h := withSigner(t)
	keystores := func(pod, uid string) *responseRecorder { return h.allocate(pod, uid, 1, "") }

	require.Equal(t, http.StatusAccepted, h.post(remoteRequest("web-0", "uid-1", 1), "").Code)
	// while it waits
	requireProblem(t, keystores("web-0", "uid-1"), http.StatusConflict, problem.CustodyFixed, "")
	h.node.finish()
	p := requireProblem(t, keystores("web-0", "uid-1"), http.StatusConflict, problem.CustodyFixed, "")
	require.Contains(t, p.Detail, "default/web-0")

	h.assignKeys("web-1", "uid-2", 1)
	requireProblem(t, h.post(remoteRequest("web-1", "uid-2", 1), ""), http.StatusConflict, problem.CustodyFixed, "")
}

// signed lets the remote signer attest with the keys of an allocation.
func (h *harness) signed(a wire.Allocation, slot uint64) {
	h.Helper()
	signers := &fsmpb.KeysOfPod{Pod: &fsmpb.Pod{Namespace: a.Namespace, Name: a.Pod, Uid: a.PodUID}}
	for _, key := range a.Keys {
		signers.Pubkeys = append(signers.Pubkeys, unhex(h.T, key))
	}
	got, err := h.node.Apply(fsmpb.NewCommand(&fsmpb.DecideSignatures{
		PresentSlot: slot, SlotsPerEpoch: 32,
		Requests: []*fsmpb.SigningRequest{{
			Attestation: &fsmpb.SignedAttestation{
				Source:      slot/32 - 1,
				Target:      slot / 32,
				SigningRoot: bytes.Repeat([]byte{1}, 32),
			},
			AttestationSlot: slot, Signers: []*fsmpb.KeysOfPod{signers},
		}},
	}))
	require.NoError(h, err)
	for _, refusal := range got.(fsm.SignatureDecisions) {
		require.Nil(h, refusal)
	}
}

// A validator client with keystores must not repeat an epoch in which the remote signer signed.
func TestKeystoresAfterRemoteSigning(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		epochsAgo uint64
		waits     bool
	}{
		"just now":      {0, true},
		"epoch before":  {1, true},
		"two epochs on": {2, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const slot = 32*1000 + 16
			chain := &validators.Chain{
				GenesisTime:    time.Now().Add(-slot * 12 * time.Second),
				SecondsPerSlot: 12,
				SlotsPerEpoch:  32,
			}
			h := withSigner(t, func(c *api.Config) { c.Validators.Chain = chain })
			a := h.remoteKeys("web-0", "uid-1", 2)
			h.signed(a, slot-32*c.epochsAgo)
			_, recipient := newRecipient(t, wire.KEMX25519)
			own := wire.AllocationRequest{
				Namespace: "default", Pod: "web-0", PodUID: "uid-1", Keys: 2, Recipient: recipient,
			}
			requireProblem(t, h.post(own, ""), http.StatusConflict, problem.CustodyFixed, "")
			h.release("default", "web-0", a.Fence, "")

			request := wire.AllocationRequest{
				Namespace: "default", Pod: "web-1", PodUID: "uid-2", Keys: 2, Recipient: recipient,
			}
			for range 2 { // when they are assigned, and afterwards
				w := h.post(request, "")
				if !c.waits {
					require.Equal(t, http.StatusOK, w.Code)
					continue
				}
				require.Equal(t, http.StatusAccepted, w.Code)
				require.Equal(t, "recently-signed", read[wire.PendingAllocation](t, w).Reason.Code)
			}
			request.SlashingProtection = true
			w := h.post(request, "")
			require.Equal(t, http.StatusOK, w.Code)
			protection := read[wire.Allocation](t, w).SlashingProtection
			require.GreaterOrEqual(t, protection.Slot, int64(slot-32*c.epochsAgo)/32*32, "covers the target epoch")
		})
	}
}

func TestUIDOfAnotherVisiblePodIsRefused(t *testing.T) {
	t.Parallel()
	h := withSigner(t)
	h.remoteKeys("web-0", "host-1", 1)
	second := remoteRequest("web-0", "host-1", 1)
	second.Namespace = "team"
	require.Contains(t, requireProblem(t, h.post(second, ""), http.StatusConflict, problem.Exists, "").Detail,
		"default/web-0")
	require.Equal(t, http.StatusAccepted,
		h.post(second, "", h.limitedToken(access.RoleOperator, []string{"team"}, nil)).Code)
}

func TestPodTokenManagesOnlyItsAllocation(t *testing.T) {
	t.Parallel()
	h := withSigner(t)
	other := h.remoteKeys("web-1", "uid-1", 1)
	token, hash := access.NewToken()
	create := func(fields string) *responseRecorder {
		return h.do(access.RoleAdmin, http.MethodPost, "/v1/tokens",
			`{"name":"web-0","role":"pod","sha256":"`+hash+`",`+fields+`}`)
	}
	requireProblem(t, create(`"pod":"web-0","maxKeys":2`), http.StatusBadRequest, problem.InvalidField, "namespaces")
	requireProblem(t, create(`"namespaces":["default"],"pod":"web-0"`), http.StatusBadRequest,
		problem.InvalidField, "maxKeys")
	require.Equal(t, http.StatusOK, create(`"namespaces":["default"],"pod":"web-0","maxKeys":2`).Code)

	own := withBearer(token)
	require.Equal(t, http.StatusAccepted, h.post(remoteRequest("web-0", "uid-0", 2), "", own).Code)
	require.Equal(t, http.StatusBadRequest, h.post(remoteRequest("web-0", "uid-0", 3), "", own).Code)
	for what, w := range map[string]*responseRecorder{
		"another pod": h.post(remoteRequest("web-1", "uid-1", 1), "", own),
		"keystores": h.post(wire.AllocationRequest{Namespace: "default", Pod: "web-0", PodUID: "uid-2", Keys: 1},
			"", own),
		"release": h.do("", http.MethodDelete,
			"/v1/allocations/default/web-1?fence="+formatInt(other.Fence), "", own),
		"confirm": h.do("", http.MethodDelete,
			"/v1/allocations/default/web-0?fence=1&podUid=uid-0&confirmStopped=true", "", own),
		"exit":   h.do("", http.MethodPost, "/v1/keys/"+other.Keys[0]+"/exit", "{}", own),
		"tokens": h.do("", http.MethodGet, "/v1/tokens", "", own),
	} {
		require.Equal(t, http.StatusForbidden, w.Code, "%s: %s", what, w.Body)
	}
}

func TestRequestSaysWhenItsKeysLeaveQuarantine(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		a := h.assignKeys("web-0", "uid-0", 2)
		require.Equal(h, http.StatusNoContent,
			h.release("default", "web-0", a.Fence, "&podUid=uid-0&confirmStopped=true").Code)
		reason := read[wire.PendingAllocation](h.T, h.allocate("web-1", "uid-1", 2, "")).Reason
		require.Equal(h, "quarantine", reason.Code)
		require.Contains(h, reason.Detail, "until about "+time.Now().Add(time.Hour).UTC().Format(time.DateTime))
	}, func(c *api.Config) {
		c.Validators.Witness = validators.WitnessOperator
		c.Validators.RestAfterProof = time.Hour
	})
}

func TestPublicPageShowsNoRequests(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) { c.Validators.AssignmentsPublic = true })
	h.assignKeys("web-0", "uid-0", 1)
	require.Equal(t, http.StatusAccepted, h.allocate("web-1", "uid-1", 1, "").Code)
	h.node.generate()
	h.node.deposit("chain-unreachable", "execution client http://geth.internal:8545 does not answer")
	page := func(role access.Role, path string) string {
		return h.do(role, http.MethodGet, path, "", header("Accept", "text/html")).Body.String()
	}
	require.Contains(t, page("", "/assignments"), "web-0")
	for _, private := range []string{"web-1", "geth.internal"} {
		require.Contains(t, page(access.RoleViewer, "/ui/assignments"), private)
		require.NotContains(t, page("", "/assignments"), private)
	}
}

func TestRefusedSigningRequestsAreShown(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		now := time.Now().UTC()
		own := facts.Report{ID: "node-a", Signer: true, Refusals: []wire.SigningRefusals{
			{
				Namespace: "team",
				Pod:       "a",
				Reason:    "malformed",
				Detail:    "type: missing",
				Count:     1,
				First:     now,
				Last:      now,
			},
			{Namespace: "other", Pod: "b", Reason: "low-watermark", Count: 7, First: now.Add(-time.Hour), Last: now},
		}}
		reports := facts.NewReports(func() facts.Report { return own }, inProcess(http.NotFound))
		h.change(func(c *api.Config) { c.Overview.Reports = reports })
		h.collectReports()
		h.advance(time.Minute)
		require.Contains(h, h.requireAttention("signing-failed")[0].Text, "type: missing")
		require.Len(h, h.overview().SigningRefusals, 2)
		require.Equal(h, own.Refusals[:1],
			h.overview(h.limitedToken(access.RoleViewer, []string{"team"}, nil)).SigningRefusals)
	})
}

func TestRefusalItemEndsWithItsCause(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		now := time.Now().UTC()
		own := facts.Report{ID: "node-a", Signer: true, Refusals: []wire.SigningRefusals{
			{Namespace: "team", Pod: "a", Reason: "no-share", Count: 600, First: now.Add(-10 * time.Minute), Last: now},
		}}
		reports := facts.NewReports(func() facts.Report { return own }, inProcess(http.NotFound))
		h.change(func(c *api.Config) { c.Overview.Reports = reports })
		h.collectReports()
		h.advance(30 * time.Second)
		h.requireAttention("signing-failed")
		h.advance(2 * time.Minute)
		h.requireAttention("")
		require.Len(h, h.overview().SigningRefusals, 1, "the refusals are still listed")
	})
}
