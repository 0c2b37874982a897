package servertest

import (
	"net/http"
	"strings"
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
)

// limitExits lets callers other than admins exit one validator a day.
func (h *harness) limitExits() {
	refused := &validators.RefusedExits{}
	reports := facts.NewReports(func() facts.Report {
		report := facts.Report{ID: "node-a"}
		for _, r := range refused.Recent(h.node.View(), time.Now()) {
			report.RefusedExits = append(report.RefusedExits, facts.RefusedExit(r))
		}
		return report
	}, inProcess(http.NotFound))
	h.change(func(c *api.Config) {
		c.Validators.Beacon = &fakeBeacon{validator: activeValidator()}
		c.Validators.ExitLimit = fsm.DailyExitLimit{Most: 1, ExemptsAdmins: true}
		c.Validators.RefusedExits = refused
		c.Validators.Chain = &validators.Chain{
			GenesisTime: time.Now().Add(-24 * time.Hour), SecondsPerSlot: 12, SlotsPerEpoch: 32,
		}
		c.Overview.Reports = reports
	})
	h.collectReports()
}

func (h *harness) requireExitOverLimit(path, body string) {
	h.Helper()
	w := h.do(access.RoleOperator, http.MethodPost, path, body)
	require.Contains(h, requireProblem(h.T, w, http.StatusConflict, problem.ExitLimit, "").Detail, "ask an admin")
	h.advance(5 * time.Second)
}

func TestExitOverTheDefaultLimitIsCriticalUntilSolved(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.limitExits()
		keys := h.assignKeys("web", "u1", 3).Keys
		all := `{"pubkeys":["` + strings.Join(keys, `","`) + `"]}`
		h.admin(http.MethodPost, "/v1/signed-exits", all, http.StatusOK)
		h.advance(5 * time.Second)
		h.requireAttention("")

		h.requireExitOverLimit("/v1/signed-exits", all)
		item := h.requireAttention("exit-over-limit")[0]
		require.Equal(h, wire.SeverityCritical, item.Severity)
		require.Contains(h, item.Text, "3 validators")
		h.advance(time.Hour)
		h.requireAttention("")

		first := "/v1/keys/" + keys[0] + "/exit"
		require.Equal(h, http.StatusOK, h.do(access.RoleOperator, http.MethodPost, first, `{}`).Code)
		exit := "/v1/keys/" + keys[1] + "/exit"
		h.requireExitOverLimit(exit, `{}`)
		h.requireExitOverLimit(exit, `{"submit":true}`)
		webhook := `{"validatorIndex":"77","validatorPubkey":"` + keys[1] + `"}`
		for range 3 {
			h.requireExitOverLimit("/v1/exit-requests", webhook)
			h.advance(40 * time.Minute)
		}
		require.Contains(h, h.requireAttention("exit-over-limit exit-limit exit-refused")[0].Text, keys[1])

		h.admin(http.MethodPost, exit, `{"submit":true}`, http.StatusOK)
		h.advance(5 * time.Second)
		h.requireAttention("exit-limit")
		require.Equal(h, http.StatusOK, h.do(access.RoleOperator, http.MethodPost, "/v1/exit-requests", webhook).Code)
	})
}
