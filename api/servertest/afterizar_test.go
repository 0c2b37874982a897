package servertest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/stake"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func (h *harness) beginIzar() {
	h.node.Must(fsmpb.NewCommand(&fsmpb.ObserveIzar{Izar: &fsmpb.Izar{Epoch: 9000}}))
}

func izarPod(name string) *fsmpb.Pod { return &fsmpb.Pod{Namespace: "default", Name: name, Uid: "uid"} }

func TestPodsThatWouldStopAtIzarAreListed(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		schedule := h.forkScheduler()
		z := h.izarPools()
		z.Register(z.add("a", 1), 0)
		z.Register(z.add("b", 2), 0)
		keystores := &fsmpb.Allocate{Pod: izarPod("files"), Keys: 1, Pool: "a", Disclose: true}
		z.Must(fsmpb.NewCommand(keystores))
		z.Must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: izarPod("remote"), Keys: 1, Pool: "b"}))
		schedule(time.Time{})
		h.requireAttention("")

		schedule(time.Now().Add(20 * oneDay))
		h.advance(time.Minute)
		require.Contains(h, h.itemOf("pq-pods-unready", "a").Text, "1 pod lacks post-quantum keystores: default/files")
		require.Contains(h, h.itemOf("pq-pods-unready", "b").Text, "1 pod uses the remote signer")

		keystores.PostQuantum = &fsmpb.LeafTime{Slot: 1}
		z.Must(fsmpb.NewCommand(keystores))
		schedule(time.Now().Add(2 * oneDay))
		h.advance(time.Minute)
		h.requireAttention("fork-unknown", h.ofPool("a"))
		require.Contains(h, h.itemOf("pq-pods-deadline", "b").Action, "from the remote signer to keystores")
	})
}

func TestSignedExitsAreNotedBeforeIzar(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		schedule := h.forkScheduler()
		z := h.izarPools()
		pubkey := z.add("a", 1)
		z.Register(pubkey, 0)
		z.Must(fsmpb.NewCommand(&fsmpb.AllowExits{Exits: []*fsmpb.AllowExits_Exit{{Pubkey: pubkey}}}))
		schedule(time.Now().Add(20 * oneDay))
		require.Regexp(h, "signed exits that were handed out: a.* void from Izar on", h.overview().Notes)
		require.Empty(h, h.overview(h.ofPool("b")).Notes)
	})
}

func TestPoolThatLosesManyValidatorsIsReported(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		z := h.izarPools()
		var keys [][]byte
		for range 60 {
			keys = append(keys, z.add("a", 1))
		}
		for _, pubkey := range keys[:5] {
			z.SetStatus(pubkey, "active_exiting")
		}
		h.requireAttention("")
		z.SetStatus(keys[5], "active_exiting")
		h.advance(2 * time.Second)
		require.Contains(h, h.requireAttention("validators-lost")[0].Text, "6 of its 60 validators")
		h.requireAttention("", h.ofPool("b"))
		h.advance(oneDay + time.Minute)
		h.requireAttention("")

		h.beginIzar()
		z.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{Pubkeys: keys[10:40], Reason: fsm.RetiredConsolidated}))
		h.advance(2 * time.Second)
		h.requireAttention("")
		z.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{Pubkeys: keys[40:42], Reason: fsm.RetiredUnregistered}))
		h.advance(2 * time.Second)
		require.Contains(h, h.requireAttention("validators-lost")[0].Text, "2 validators had neither")
	})
}

func TestPodWithoutValidatorsGetsALeaseAfterIzar(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) { c.Validators.LeaseDuration = time.Minute })
	h.node.RaiseFeatureLevel()
	key := h.assignKeys("web", "uid-1", 1).Keys[0]
	h.beginIzar()
	h.node.Must(fsmpb.NewCommand(&fsmpb.RetireKeys{Pubkeys: [][]byte{unhex(t, key)}, Reason: fsm.RetiredConsolidated}))
	renew := func(uid string) int {
		return h.do(access.RoleOperator, http.MethodPost, "/v1/allocations/default/web/lease?podUid="+uid, "").Code
	}
	require.Equal(t, http.StatusOK, renew("uid-1"))
	require.Empty(t, h.requireKeys("web", "uid-2", 1, 0))
	require.Equal(t, http.StatusOK, renew("uid-2"))
	require.NotEqual(t, http.StatusOK, renew("uid-1"))
	require.Zero(t, h.node.View().Shortfall())
}

func TestPodWithoutTheRightToKeystoresIsNotSentToTheSignerAfterIzar(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.RaiseFeatureLevel()
	h.beginIzar()
	request := wire.AllocationRequest{Namespace: "staking", Pod: "web", PodUID: "uid", Keys: 1}
	w := h.post(request, "", withBearer(h.tokenOfPod("web")))
	require.Contains(t, w.Body.String(), "without :remote")
}

func TestLeavesNeedAConfirmedClock(t *testing.T) {
	t.Parallel()
	const noNode, stalled, synced, ahead = "no beacon node", "a stalled chain", "a running chain", "a later block"
	for _, c := range []struct {
		chain   string
		podSkew time.Duration
		isGiven bool
	}{
		{noNode, 0, true},
		{noNode, time.Minute, false},
		{noNode, -time.Minute, false},
		{stalled, 0, true},
		{stalled, time.Minute, false},
		{synced, time.Hour, true},
		{ahead, 0, false},
	} {
		t.Run(c.chain+" and "+c.podSkew.String(), func(t *testing.T) {
			t.Parallel()
			withFakeTime(t, func(h *harness) {
				z := h.izarPools()
				pubkey := z.add("a", 1)
				z.Build(pubkey)
				h.change(func(cfg *api.Config) {
					cfg.Validators.Chain = &validators.Chain{
						GenesisTime: time.Now().Add(-1000 * 12 * time.Second), SecondsPerSlot: 12, SlotsPerEpoch: 32,
					}
					cfg.Validators.HeadSlot = func(context.Context) (uint64, error) {
						if c.chain == noNode {
							return 0, errors.New("down")
						}
						return map[string]uint64{stalled: 500, synced: 999, ahead: 1002}[c.chain], nil
					}
				})
				_, recipient, err := wire.NewRecipient(wire.KEMX25519)
				require.NoError(h, err)
				w := h.post(wire.AllocationRequest{
					Namespace: "default", Pod: "web", PodUID: "uid", Keys: 1, Pool: "a", Recipient: recipient,
					SlashingProtection: true, PostQuantum: true, Clock: time.Now().Add(c.podSkew),
				}, "")
				require.Equal(h, c.isGiven, h.node.View().PQKeyOf(pubkey).GetHolder() != nil, w.Body)
				require.Equal(h, !c.isGiven, strings.Contains(w.Body.String(), "clocks-differ"), w.Body)
			})
		})
	}
}

func TestPodDownloadsOnlyItsOwnCaches(t *testing.T) {
	t.Parallel()
	b := newBuildBench(t, apitest.ChainID)
	b.choice("")
	built := b.build(b.seedOf(0))
	b.upload(built.Key, built.XMSS.Bytes(), built.VRF.Bytes())
	require.Less(t, b.putTrees(b.own, built.Key, nil).Code, 300)
	download := func(pod string) int {
		path := "/v1/allocations/default/" + pod + "/caches/" + built.Key.PublicKey.String() + "/xmss"
		return b.do(access.RoleOperator, http.MethodGet, path, "").Code
	}
	require.Equal(t, http.StatusNotFound, download("web"))
	b.node.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
		Pubkey: b.own, Fence: b.node.View().Key(b.own).GetFence(), Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
	}))
	b.node.Must(fsmpb.NewCommand(&fsmpb.Allocate{Pod: izarPod("web"), Keys: 1}))
	require.Equal(t, []int{http.StatusOK, http.StatusNotFound}, []int{download("web"), download("other")})
}

func TestRequestsNameTheNewKeyAfterIzar(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	h.node.RaiseFeatureLevel()
	key := h.assignKeys("web", "u1", 1).Keys[0]
	planner := h.planStakes(validator.PublicKey(unhex(t, key)))
	planner.RPC = []string{"http://127.0.0.1:1"} // Nothing here asks it.
	b := &fakeBeacon{validator: activeValidator()}
	b.validator.WithdrawalCredentials = validator.CompoundingCredentials(planner.Account)
	b.validator.Izar = &beaconapi.IzarRecord{Key: unhex(t, key)[8:], MaxEffectiveGwei: validator.MaxIzarGwei}
	h.change(func(c *api.Config) { c.Validators.Beacon = b })
	h.beginIzar()
	change := func(kind string, gwei int64) string {
		body := fmt.Sprintf(`{"kind":%q,"pubkey":%q,"amountGwei":%d}`, kind, key, gwei)
		return h.do(access.RoleAdmin, http.MethodPut, "/v1/stake-changes/"+kind, body).Body.String()
	}
	require.Contains(t, change("top-up", 1e9), "Izar fork has ended deposits and top-ups")
	said := change("exit", 0)
	op := h.node.View().OpenStakeChangeOf(unhex(t, key)).GetOperation()
	require.Equal(t, b.validator.Izar.Key, op.GetIzarKey(), said)

	op = &fsmpb.StakeOperation{Pubkey: op.GetPubkey(), IzarKey: op.GetIzarKey(), IzarTarget: op.GetIzarKey()}
	padded := strings.Repeat("00", 8) + key[2+16:]
	require.Equal(t, "0x"+padded+padded, httpserver.Hex(stake.ConsolidationInput(op)))
}
