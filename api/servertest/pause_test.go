package servertest

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/overview"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

func (h *harness) pause(targets string, options ...requestOption) *responseRecorder {
	h.Helper()
	return h.do(access.RoleOperator, http.MethodPost, "/v1/signing/pause",
		`{"reason":"migration","targets":`+targets+"}", options...)
}

func (h *harness) signedElsewhere(pubkey string) {
	key := unhex(h.T, pubkey)
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveActivity{
		Epoch:  7,
		Active: []*fsmpb.ObserveActivity_Finding{{Pubkey: key, ProvenWallMs: h.node.View().Key(key).GetProvenWallMs()}},
	}))
}

func TestPauseIsRecordedShownAndLimited(t *testing.T) {
	t.Parallel()
	h := withSigner(t)
	key := h.remoteKeys("web", "u1", 1).Keys[0]
	h.assignKeys("files", "u2", 2)
	own := h.limitedToken(access.RoleOperator, []string{"default"}, nil)
	other := h.limitedToken(access.RoleOperator, []string{"other"}, nil)
	for targets, status := range map[string]int{
		`{}`:                                   400,
		`{"pods":["web"]}`:                     400,
		`{"pubkeys":["0x12"]}`:                 400,
		`{"all":true,"pods":["default/typo"]}`: 404,
		`{"pools":["typo"]}`:                   404,
	} {
		require.Equal(t, status, h.pause(targets).Code, targets)
	}
	for _, targets := range []string{
		`{"all":true}`, `{"pools":["default"]}`, `{"pubkeys":["` + key + `"]}`, `{"pods":["other/web"]}`,
	} {
		require.Equal(t, http.StatusForbidden, h.pause(targets, own).Code, targets)
	}
	h.requireAttention("")

	require.Zero(t, read[wire.Pauses](t, h.pause(`{"pods":["default/web"]}`, own)).KeystoreKeys)
	last := lastAudit(h.node.View())
	require.Equal(t, "signing.pause pod default/web migration",
		last.GetAction()+" "+last.GetObject()+" "+last.GetDetail())
	require.Equal(t, "keysteward resume --pod default/web", h.requireAttention("signing-paused", own)[0].Command)
	require.Equal(t, "migration", read[wire.Key](t, h.get("/v1/keys/"+key)).Pause.Reason)
	require.Empty(t, read[wire.Pauses](t, h.get("/v1/signing/pauses", other)).Pauses)
	require.Equal(t, http.StatusForbidden, h.get("/actions/unpause?object=pod+default/web", other).Code)

	all := read[wire.Pauses](t, h.pause(`{"pools":["default"]}`))
	require.Equal(t, []any{2, []string{"default/files"}, 2}, []any{all.KeystoreKeys, all.KeystorePods, len(all.Pauses)})
	require.Equal(t, http.StatusSeeOther, h.openDialog("/actions/unpause?object=pool+default")(""))
	require.Len(t, h.requireAttention("signing-paused"), 1, "the pod stays paused")
}

func TestPauseBoundsTheNamesOfALimitedCaller(t *testing.T) {
	t.Parallel()
	h := withSigner(t)
	own := h.limitedToken(access.RoleOperator, []string{"default"}, nil)
	pods := func(n int) string {
		pod := `"default/` + strings.Repeat("a", 248) + `"`
		return `{"pods":[` + strings.Repeat(pod+",", n-1) + pod + "]}"
	}
	resume := func(n int, options ...requestOption) *responseRecorder {
		return h.do(access.RoleOperator, http.MethodPost, "/v1/signing/resume", `{"targets":`+pods(n)+"}", options...)
	}
	const advice = "divide the pods among several requests"
	require.Contains(t, h.pause(pods(257), own).Body.String(), advice)
	require.Contains(t, resume(257, own).Body.String(), advice)
	require.Equal(t, http.StatusNotFound, h.pause(pods(256), own).Code, "only the pod is unknown")
	require.Equal(t, http.StatusNotFound, h.pause(pods(257)).Code, "only the pod is unknown")
	require.Equal(t, http.StatusOK, resume(256, own).Code)
}

func TestPauseOmitsAFormerHolderWithProof(t *testing.T) {
	t.Parallel()
	h := withSigner(t, func(c *api.Config) { c.Validators.RestAfterProof = time.Hour })
	key := h.assignKeys("files", "u2", 2).Keys[0]
	h.admin(http.MethodPost, "/v1/keys/"+key+"/retire", `{"reason":"leaked","force":true}`, http.StatusOK)
	require.Equal(t, 2, read[wire.Pauses](t, h.pause(`{"all":true}`)).KeystoreKeys)
	fence := h.node.View().Allocation("default", "files").GetFence()
	release := fmt.Sprint("/v1/allocations/default/files?confirmStopped=true&podUid=u2&fence=", fence)
	h.admin(http.MethodDelete, release, "", http.StatusNoContent)
	require.NotEmpty(t, h.node.View().Pause(fsm.KeyTarget(unhex(t, key))).GetPods())
	require.Zero(t, read[wire.Pauses](t, h.pause(`{"all":true}`)).KeystoreKeys)
}

func TestKeyThatRunsElsewhereIsNotDisclosed(t *testing.T) {
	t.Parallel()
	h := withSigner(t, func(c *api.Config) { c.Validators.RestAfterProof = time.Minute })
	a := h.remoteKeys("web", "u1", 1)
	h.signedElsewhere(a.Keys[0])
	require.Contains(t, h.requireAttention("key-runs-elsewhere")[0].Text, "attested in epoch 7")
	h.release("default", "web", a.Fence, "")
	_, recipient := newRecipient(t, wire.KEMX25519)
	keystores := wire.AllocationRequest{Namespace: "default", Pod: "files", PodUID: "u2", Keys: 1, Recipient: recipient}
	refused := h.post(keystores, "")
	require.Equal(t, "paused", read[wire.PendingAllocation](t, refused).Reason.Code)
	require.Contains(t, refused.Body.String(), a.Keys[0]+" runs elsewhere")

	resume := fmt.Sprintf(`{"targets":{"pubkeys":[%q]}}`, a.Keys[0])
	require.Equal(t, http.StatusConflict, h.do(access.RoleOperator, http.MethodPost, "/v1/signing/resume", resume).Code)
	submit := h.openDialog("/actions/unpause?object=key+" + a.Keys[0])
	require.Equal(t, http.StatusBadRequest, submit(""))
	require.Equal(t, http.StatusSeeOther, submit("name="+a.Keys[0][:10]))
	require.Equal(t, "quarantine", read[wire.PendingAllocation](t, h.post(keystores, "")).Reason.Code)
	h.node.Must(fsmpb.NewCommand(&fsmpb.Tick{ElapsedMs: 60_000}))
	require.NotZero(t, read[wire.Allocation](t, h.post(keystores, "")).Secrets)
}

func TestPauseWithholdsKeystores(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{fsm.DefaultsLevel, fsm.FeatureLevel} {
		h := withHistory(t)
		h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: level}))
		key := h.assignKeys("files", "u1", 1).Keys[0]
		_, recipient := newRecipient(t, wire.KEMX25519)
		ask := func(pod string) *responseRecorder {
			return h.post(wire.AllocationRequest{
				Namespace: "default", Pod: pod, PodUID: "u1", Keys: 1, Recipient: recipient,
			}, "")
		}
		for targets, pods := range map[string][]string{
			`{"all":true}`: {"files", "new"}, `{"pools":["default"]}`: {"files", "new"},
			`{"pods":["default/files"]}`: {"files"}, `{"pubkeys":["` + key + `"]}`: {"files"},
		} {
			h.pause(targets)
			before := h.node.proposals()
			for _, pod := range pods {
				require.Equal(t, "paused", read[wire.PendingAllocation](t, ask(pod)).Reason.Code, targets)
			}
			require.Equal(t, before, h.node.proposals(), "a pod that waits takes no keys")
			h.admin(http.MethodPost, "/v1/signing/resume", `{"targets":`+targets+"}", http.StatusOK)
			require.NotZero(t, read[wire.Allocation](t, ask("files")).Secrets)
		}

		h.node.onPropose = func(apply func() (any, error)) (any, error) {
			h.node.onPropose = nil
			defer h.node.Must(fsmpb.NewCommand(&fsmpb.PauseSigning{
				Targets: []*fsmpb.PauseTarget{fsm.AllTarget()}, Reason: "just after the command",
			}))
			return apply()
		}
		require.Equal(t, http.StatusAccepted, ask("files").Code)
	}
}

func TestPodPauseSparesTheNextOwner(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	a := h.remoteKeys("web", "u1", 1)
	h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
	h.admin(http.MethodPost, "/v1/keys/move", `{"pool":"a","pubkeys":["`+a.Keys[0]+`"]}`, http.StatusNoContent)
	owner := h.ofPool("a")
	const pod = `{"pods":["default/web"]}`
	resume := func(as requestOption) int {
		return h.do(access.RoleOperator, http.MethodPost, "/v1/signing/resume", `{"targets":`+pod+"}", as).Code
	}
	require.Equal(t, "a", read[wire.Pauses](t, h.pause(pod, owner)).Pauses[0].Pool)
	require.NotZero(t, read[wire.Key](t, h.get("/v1/keys/"+a.Keys[0])).Pause)
	h.pause(pod)
	require.Equal(t, http.StatusOK, resume(owner))
	require.Len(t, h.requireAttention("signing-paused"), 1,
		"the operator's pause applies to every pool, so the owner cannot end it")
	require.Equal(t, http.StatusForbidden, resume(owner))
	h.pause(pod, owner)
	require.Equal(t, http.StatusOK, resume(withBearer(h.tokens[access.RoleOperator])))
	h.requireAttention("")

	h.pause(pod, owner)
	h.release("default", "web", int64(h.node.View().Allocation("default", "web").GetFence()), "")
	next := h.remoteKeys("web", "u2", 2) // One is subtracted for the moved key.
	require.Zero(t, read[wire.Key](t, h.get("/v1/keys/"+next.Keys[0])).Pause,
		"the pod's next UID is in the pool default")
	require.Equal(t, http.StatusOK, resume(owner))
	h.requireAttention("")
}

func TestCallerOfAPoolPausesOnlyThatPool(t *testing.T) {
	t.Parallel()
	h := withSigner(t)
	key := h.remoteKeys("web", "u1", 1).Keys[0]
	h.node.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "lido", Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"*"}, External: true, WithdrawalAddress: apitest.Account[:], AmountGwei: 32e9,
	}}))
	token, _ := access.NewToken()
	hash := sha256.Sum256([]byte(token))
	h.node.Must(fsmpb.NewCommand(&fsmpb.CreateToken{
		Token: &fsmpb.Token{Name: "lido", Role: "operator", Sha256: hash[:], Pools: []string{"lido"}},
	}))
	for _, targets := range []string{
		`{"all":true}`, `{"pools":["default"]}`, `{"pubkeys":["` + key + `"]}`, `{"pods":["default/web"]}`,
	} {
		require.Equal(t, http.StatusForbidden, h.pause(targets, withBearer(token)).Code, targets)
	}
	h.pause(`{"pools":["default"],"pods":["default/web"],"pubkeys":["` + key + `"]}`)
	require.Len(t, read[wire.Pauses](t, h.pause(`{"pools":["lido"]}`, withBearer(token))).Pauses, 1)
	require.Len(t, h.requireAttention("signing-paused", withBearer(token)), 1)
}

func TestQuarantineWaitsForTheChainWithABeaconNode(t *testing.T) {
	t.Parallel()
	h := withSigner(t, func(c *api.Config) {
		c.Validators.KeyDuties = func(uint64) (duty.KeyDuties, bool) { return duty.KeyDuties{}, false }
	})
	secret := foreignKeys(t, 1)[0]
	h.imports(secret)
	k := h.key(secret)
	h.confirm(access.RoleOperator, k.Pubkey, k.Fence)
	require.Contains(t, h.key(secret).RestsUntil, "inactive on the chain for two epochs")
	h.signedElsewhere(k.Pubkey)
	require.Contains(t, h.requireAttention("key-runs-elsewhere")[0].Text, k.Pubkey)
	require.EqualValues(t, 7, h.key(secret).ActiveEpoch)

	body := fmt.Sprintf(`{"fence":%d,"withoutChainCheck":true}`, k.Fence)
	h.do(access.RoleOperator, http.MethodPost, "/v1/keys/"+k.Pubkey+"/confirm-stopped", body)
	require.Equal(t, wire.KeyStateFree, h.key(secret).State)
}

func TestOverviewShowsChainDutiesOrElseSignatures(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		const epoch = 384 * time.Second
		began := time.Now()
		h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
		h.signed(h.remoteKeys("web", "u1", 2), 100*32)
		h.remoteKeys("new", "u2", 1)
		var own atomic.Pointer[facts.Report]
		own.Store(&facts.Report{ID: "node-a", Signer: true})
		reports := facts.NewReports(func() facts.Report { return *own.Load() }, inProcess(http.NotFound))
		h.change(func(c *api.Config) {
			c.Overview = overview.Config{Reports: reports, Genesis: began.Add(-100 * epoch), Epoch: epoch}
		})
		h.collectReports()
		h.advance(3*epoch - time.Second)
		h.requireAttention("")
		h.advance(2 * time.Second)
		require.Len(h, h.requireAttention("duties-missed"), 1, "the validator of the new key may not be active yet")
		require.Equal(h, 3, h.overview().Duties.SilentKeys)
		h.assignKeys("with-keystores", "u3", 1)
		require.Contains(h, h.get("/ui/overview", header("Accept", "text/html")).Body.String(),
			`"/assignments?by=key&amp;state=silent"`)
		require.Len(h, h.pageRows("key", "/assignments?by=key&state=silent"), 3)

		now := time.Now()
		web := duty.Holder{Pool: "default", Namespace: "default", Pod: "web"}
		report := facts.Report{ID: "node-a", Signer: true, Chain: &watcher.Summary{
			Epoch: 101, Began: now.Add(-2 * epoch), Ended: now.Add(-epoch),
			Hours: []watcher.Hour{{Start: now.Truncate(time.Hour), Counts: duty.Counts{Attested: 5}}},
			Pools: []duty.Group{{Holder: duty.Holder{Pool: "default"}}, {Holder: duty.Holder{Pool: "lido"}}},
			Pods: []duty.Group{
				{Holder: web, Counts: duty.Counts{MissedAttestations: 2}, Failing: 2, Why: duty.WhyNotSigned},
				{Holder: duty.Holder{Pool: "default"}, Failing: 1, Why: duty.WhyUnassigned},
			},
			Upcoming: []watcher.Proposal{{Holder: web, At: now}, {Holder: web, At: now.Add(time.Minute)}},
		}}
		refusing := report
		own.Store(&report)
		h.advance(5 * time.Second)
		require.Contains(h, h.requireAttention("keys-idle duties-missed")[1].Text, "received no signing requests")
		o := h.overview()
		require.Equal(h, []any{int64(5), 1, 0},
			[]any{o.ChainDuties.Day.Attested, len(o.ChainDuties.Upcoming), o.Duties.SilentKeys})
		require.Len(h, h.overview(h.limitedToken(access.RoleViewer, []string{"default"}, nil)).ChainDuties.Pods, 1)
		require.Equal(h, wire.ChainDuties{Epoch: 101, Ended: o.ChainDuties.Ended},
			h.overview(h.limitedToken(access.RoleViewer, []string{"other"}, nil)).ChainDuties)

		operator := withBearer(h.tokens[access.RoleOperator])
		require.Regexp(h, `(?s)100 %.*Pause all.*Pause pool lido.*Pool default.*Not asked.*proposes at`,
			h.pageText("/ui/overview", operator))
		require.Regexp(h, `(?s)Pause signing.*Failing.*0 of 2 attestations`,
			h.pageText("/ui/pod?open=default/web", operator))

		refusing.Refusals = []wire.SigningRefusals{
			{Namespace: "default", Pod: "web", Reason: "unavailable", First: began, Last: now},
		}
		own.Store(&refusing)
		h.advance(5 * time.Second)
		require.Equal(h, wire.MissReasonRefused, h.overview().ChainDuties.Pods[0].Why)
		require.Contains(h, h.requireAttention("keys-idle duties-missed")[1].Action, "The cluster could not answer")
		h.advance(3 * epoch)
		require.Empty(h, h.overview().ChainDuties.Pods, "outdated")
		require.Contains(h, h.requireAttention("duties-missed")[0].Text, "in two epochs")
	})
}

func TestLostBlockNamesThePodThatHadItSigned(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.node.Must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
		h.node.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "lido", Settings: &fsmpb.PoolSettings{
			Namespaces: []string{"ns"}, External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 1, Copies: 2,
		}}))
		report := facts.Report{
			ID:     "node-a",
			Signer: true,
			Chain:  &watcher.Summary{Missed: []watcher.Proposal{{Slot: 1, At: time.Now()}}},
		}
		for slot, name := range []string{"good", "isolated"} {
			h.node.Must(fsmpb.NewCommand(&fsmpb.SetPoolPod{Pool: "lido", Pod: &fsmpb.PoolPod{
				Pod: &fsmpb.Pod{Namespace: "ns", Name: name, Uid: name}, State: fsmpb.PoolPod_STATE_READY,
			}}))
			report.Blocks = append(report.Blocks, shares.SignedBlock{
				Slot: uint64(slot), Namespace: "ns", Pod: name, UID: name,
			})
		}
		results := &shares.Results{}
		results.Lost.Count = 1
		results.Lost.Last = time.Now()
		results.Lost.LastSlot = 1
		report.Coverage = []shares.Coverage{
			{Pool: "lido", Results: map[string]*shares.Results{"ns/isolated/isolated": results}},
		}
		reports := facts.NewReports(func() facts.Report { return report }, inProcess(http.NotFound))
		h.change(func(c *api.Config) { c.Overview = overview.Config{Reports: reports} })
		h.collectReports()
		h.advance(5 * time.Second)
		items := h.requireAttention("block-lost")
		require.Len(h, items, 1)
		require.Equal(h, "ns/isolated", items[0].Object)

		const path = "/v1/allocations/ns/isolated?fence=0"
		require.Equal(h, http.StatusNotFound,
			h.do(access.RoleOperator, http.MethodDelete, path+"&podUid=other", "").Code)
		require.Equal(h, http.StatusNoContent, h.do(access.RoleOperator, http.MethodDelete, path, "").Code)
		require.Contains(h, h.requireAttention("block-missed")[0].Text, "It was signed", "the reason outlasts the pod")
	})
}

func TestManyKeysWithTwoReasonsForTheirPauseShareAnItem(t *testing.T) {
	t.Parallel()
	h := withSigner(t)
	h.node.RaiseFeatureLevel()
	for _, key := range h.remoteKeys("web", "u1", 21).Keys {
		target := fsm.KeyTarget(unhex(t, key))
		h.node.Must(fsmpb.NewCommand(&fsmpb.PauseSigning{Targets: []*fsmpb.PauseTarget{target}, Reason: "moving"}))
		h.signedElsewhere(key)
	}
	items := h.requireAttention("key-runs-elsewhere")
	require.Len(t, items, 1)
	require.NotContains(t, items[0].Command, "--pool", "that confirmation does not end these pauses")
}
