package servertest

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
)

// izarPools has the pools a and b, whose owners are 1 and 2.
type izarPools struct{ *statetest.Izar }

func (h *harness) izarPools() izarPools {
	h.node.RaiseFeatureLevel()
	z := izarPools{&statetest.Izar{State: h.node.State.State}}
	z.AddPool("a", 1)
	z.AddPool("b", 2)
	return z
}

// add adds a validator whose key is free, so that it raises no other item.
func (z izarPools) add(pool string, owner byte) []byte {
	pubkey := z.AddValidator(pool, owner)
	z.Must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
		Pubkey: pubkey, Fence: z.View().Key(pubkey).GetFence(), Proof: &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
	}))
	return pubkey
}

func (h *harness) pqPage(query string, as ...requestOption) wire.PQValidatorPage {
	h.Helper()
	return read[wire.PQValidatorPage](h.T, h.get("/v1/pq/validators"+query, as...))
}

// forkScheduler returns a function that makes a beacon node schedule Heze, and Izar unless its time
// is zero.
func (h *harness) forkScheduler() func(izar time.Time) {
	report := h.reportSetter()
	h.change(func(c *api.Config) { c.Overview.Epoch = mainnetEpoch })
	return func(izar time.Time) {
		n := watcher.NodeSchedule{Host: "beacon", Read: true, Heze: watcher.Fork{Name: "Heze", At: time.Now().UTC()}}
		if !izar.IsZero() {
			n.Unknown = []watcher.Fork{{Name: "Izar", Epoch: 9000, At: izar.UTC()}}
		}
		report(facts.Report{Chain: &watcher.Summary{Outlook: watcher.Outlook{Nodes: []watcher.NodeSchedule{n}}}})
	}
}

func TestPQListFiltersPagesAndKeepsOwnersApart(t *testing.T) {
	t.Parallel()
	h := seeded(t)
	z := h.izarPools()
	target, source, other := z.add("a", 1), z.add("a", 1), z.add("b", 2)
	z.add("a", 0)
	z.Register(target, 64)
	z.Consolidate(source, target)

	first := h.pqPage("?limit=3")
	require.Equal(t, []wire.PQPoolCounts{
		{
			Pool: "a", Ready: 2, Missing: 1, Problems: map[string]int64{"bls-credentials": 1},
			States: map[string]int64{"registered": 1, "consolidates": 1, "cannot-take-part": 1},
		},
		{Pool: "b", Missing: 1, States: map[string]int64{"no-key": 1}},
	}, first.Pools)
	rest := h.pqPage("?cursor=" + first.NextCursor)
	require.Len(t, first.Validators, 3)
	require.Len(t, rest.Validators, 1)
	require.Empty(t, rest.NextCursor)
	require.Len(t, h.pqPage("?missing=true").Validators, 2)
	listed := h.pqPage("?pool=a&state=consolidates").Validators
	require.Equal(t, []wire.PQValidator{{
		Pubkey: httpserver.Hex(source), ValidatorIndex: new(int64(2)), Pool: "a",
		State: wire.PQStateConsolidates, Ready: true, Target: httpserver.Hex(target),
	}}, listed)
	require.Equal(t, listed[0], read[wire.Key](t, h.get("/v1/keys/"+httpserver.Hex(source))).PostQuantum)
	require.Contains(t, h.pageText("/ui/key?open="+httpserver.Hex(source)), "<dt>Izar</dt><dd>Consolidates, target")
	require.Regexp(t, `(?s)Ready for Izar.*>2<.*1 validator is missing.*Cannot take part`,
		h.pageText("/ui/pools?open=a"))
	require.Contains(t, h.get("/metrics").Body.String(), `keysteward_pq_validators{pool="b",state="no-key"} 1`)

	owner := h.ofPool("b")
	own := h.pqPage("", owner)
	require.Equal(t, first.Pools[1:], own.Pools)
	require.Equal(t, own.Pools, h.overview(owner).PostQuantum)
	require.Len(t, own.Validators, 1)
	require.Equal(t, httpserver.Hex(other), own.Validators[0].Pubkey)
	require.Equal(t, http.StatusForbidden, h.do("", http.MethodGet, "/v1/pq/validators?pool=a", "", owner).Code)
	require.Empty(t, h.pqPage("", h.limitedToken(access.RoleViewer, []string{"default"}, nil)).Pools)
	for _, query := range []string{"state=done", "state=", "missing=1", "cursor=x", "limit=0"} {
		h.admin(http.MethodGet, "/v1/pq/validators?"+query, "", http.StatusBadRequest)
	}
	for _, state := range pq.States {
		h.pqPage("?state=" + string(state))
	}
}

func TestPQRegistrationGrowsUrgentWithTheSchedule(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		schedule := h.forkScheduler()
		z := h.izarPools()
		late, exiting := z.add("a", 1), z.add("b", 2)
		z.SetStatus(exiting, "active_exiting")
		require.Empty(h, h.overview().PostQuantum)
		require.Zero(h, read[wire.Key](h.T, h.get("/v1/keys/"+httpserver.Hex(late))).PostQuantum)
		require.NotContains(h, h.get("/metrics").Body.String(), "pq_validators")

		schedule(time.Time{})
		h.requireAttention("")
		require.Regexp(h, "not ready for the Izar fork.*: a. It would exit 1 validator",
			h.overview(h.ofPool("a")).Notes)
		otherOwner := h.ofPool("b")
		require.Empty(h, h.overview(otherOwner).Notes)

		izar := time.Now().Add(20 * oneDay)
		closes := izar.Add(-1000 * mainnetEpoch)
		schedule(izar)
		require.Contains(h, h.requireAttention("pq-unregistered")[0].Text, closes.UTC().Format("2 January 2006 15:04"))
		h.requireAttention("", otherOwner)
		require.True(h, closes.Equal(h.pqPage("").Forks.ClosesAt))

		for left, want := range []struct {
			izarIn      time.Duration
			code, title string
		}{
			{1000*mainnetEpoch + 7*oneDay + time.Minute, "pq-unregistered", "is not ready"},
			{1000*mainnetEpoch + 7*oneDay, "pq-deadline", "is not ready"},
			{1000 * mainnetEpoch, "pq-deadline", "probably missed"},
			{0, "pq-deadline", "has missed Izar"},
		} {
			schedule(time.Now().Add(want.izarIn))
			require.Contains(h, h.itemOf(want.code, "a").Title, want.title, left)
		}
		z.Register(late, 0)
		h.requireAttention("fork-unknown")
	})
}

func TestPQProblemsAreOneItemForEachPoolAndLeaveItsHealth(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		z := h.izarPools()
		foreign, target := z.add("b", 2), z.add("a", 1)
		z.Register(foreign, 2048)
		z.Register(target, 32)
		health := h.health("pool=a")[0].Health
		h.requireAttention("")

		for range 3 {
			z.Send(z.add("a", 1), &fsmpb.PQRequest{Target: foreign}, "")
		}
		require.Contains(h, h.requireAttention("pq-other-owner", h.ofPool("a"))[0].Text, "3 validators, such as 0x")
		z.Consolidate(z.add("a", 1), target)
		ignored, lacking, forged := z.add("a", 1), z.add("a", 1), z.add("a", 1)
		z.Send(ignored, statetest.KeyRequest(ignored, 0), "finality has passed it")
		z.Finalize(lacking, statetest.KeyRequest(lacking, 0))
		z.Build(forged)
		z.Finalize(forged, &fsmpb.PQRequest{PublicKey: forged[:40], VrfRoot: make([]byte, 40)})
		h.advance(2 * time.Second)
		codes := []string{"pq-other-owner", "pq-consolidation-fails", "pq-ignored", "pq-vrf-root", "pq-key-missing"}
		require.ElementsMatch(h, codes, codesOf(h.overview()))
		h.requireHealth("pool=a", health.State, codes...)
		require.Empty(h, h.overview().Validators.Concern)
		h.requireAttention("", h.ofPool("b"))

		h.forkScheduler()(time.Now().Add(oneDay))
		require.Contains(h, h.itemOf("pq-other-owner", "a").Action, "exit these validators before Izar")
		for _, it := range h.overview().Attention.Items {
			require.NotContains(h, it.Action, "--replace", it.Code)
		}
	})
}

func TestPQChainThatCannotBeReadIsAnItemOfTheOperator(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		report := h.reportSetter()
		z := h.izarPools()
		z.Assign(z.add("a", 1))
		report(facts.Report{PQChainProblem: "the contract has no code", PQChainProblemSince: time.Now()})
		h.requireAttention("")
		h.advance(5 * time.Minute)
		require.Contains(h, h.requireAttention("pq-chain-unread")[0].Text, "has no code")
		h.requireAttention("", h.ofPool("a"))
		report(facts.Report{})
		h.requireAttention("")
	})
}

type refreshedChain struct {
	validators.PQChain

	refresh func() error
}

func (c refreshedChain) Refresh(context.Context) error { return c.refresh() }

func TestPQRefreshReadsTheChainOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	h := seeded(t, func(c *api.Config) { c.Validators.PQ.Chain = nil })
	const path = "/v1/pq/refresh"
	requireProblem(t, h.do(access.RoleOperator, http.MethodPost, path, ""),
		http.StatusConflict, problem.NoBeaconNode, "")
	answers := []error{errors.New("the state is pruned"), nil}
	h.change(func(c *api.Config) {
		c.Validators.PQ.Chain = refreshedChain{refresh: func() (err error) {
			err, answers = answers[0], answers[1:]
			return err
		}}
	})
	require.Contains(t, h.admin(http.MethodPost, path, "", http.StatusConflict).Body.String(), "is pruned")
	h.admin(http.MethodPost, path, "", http.StatusNoContent)
	require.Empty(t, answers)
}
