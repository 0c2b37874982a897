package servertest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api"
	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func (h *harness) checkKeys(check wire.KeyCheck, as ...requestOption) *responseRecorder {
	h.Helper()
	body, err := json.Marshal(check)
	require.NoError(h, err)
	return h.do(access.RoleAdmin, http.MethodPost, "/v1/key-checks", string(body), as...)
}

// findings returns the text of each condition.
func (h *harness) findings(check wire.KeyCheck, as ...requestOption) map[string]string {
	h.Helper()
	w := h.checkKeys(check, as...)
	require.Equal(h, http.StatusOK, w.Code, w.Body)
	texts := make(map[string]string)
	for _, found := range read[wire.KeyFindings](h.T, w).Findings {
		texts[found.Condition] = found.Text
	}
	return texts
}

func TestExitsNameIncomingStakeAfterOneRead(t *testing.T) {
	t.Parallel()
	h, own, path := withExits(t, &fakeBeacon{validator: activeValidator()})
	reads := 0
	h.change(func(c *api.Config) {
		c.Validators.IncomingOf = func(context.Context, []*fsmpb.Key) (map[validator.PublicKey]beacon.Incoming, error) {
			reads++
			return map[validator.PublicKey]beacon.Incoming{own: {DepositsGwei: 1500e9}}, nil
		}
	})
	keys := slices.Repeat([]string{own.String(), h.assignKeys("web-1", "uid-2", 1).Keys[0]}, 5000)
	found := h.findings(wire.KeyCheck{Operation: wire.KeyCheckOperationExit, Pubkeys: keys})
	require.Contains(t, found["incoming-stake"], own.String()+": up to 1500 ETH")
	require.Equal(t, 1, reads)
	require.Contains(t,
		read[wire.ExitPreview](t, h.do(access.RoleOperator, http.MethodGet, path, "")).Warnings[0], "1500 ETH")
}

func TestTopUpWarnsOfAnExitAPauseAndAHangingQueue(t *testing.T) {
	t.Parallel()
	withFakeTime(t, func(h *harness) {
		h.node.RaiseFeatureLevel()
		key := h.assignKeys("web", "u1", 1).Keys[0]
		planner := h.planStakes(validator.PublicKey(unhex(h.T, key)))
		planner.RPC = []string{"http://127.0.0.1:1"} // A top-up asks it nothing.
		b := &fakeBeacon{validator: activeValidator()}
		b.validator.WithdrawalCredentials = validator.CompoundingCredentials(planner.Account)
		h.change(func(c *api.Config) {
			c.Validators.Beacon = b
			c.Validators.IncomingOf = func(
				ctx context.Context, _ []*fsmpb.Key,
			) (map[validator.PublicKey]beacon.Incoming, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
		})
		exits := &fsmpb.AllowExits{Exits: []*fsmpb.AllowExits_Exit{{Pubkey: unhex(h.T, key), Submit: true}}}
		h.node.Must(fsmpb.NewCommand(exits))
		h.pause(`{"all":true}`)
		topUp := fmt.Sprintf(`{"pubkey":%q,"kind":"top-up","amountGwei":1000000000}`, key)
		preview := read[wire.StakePreview](h.T, h.admin(http.MethodPost, "/v1/stake-preview", topUp, http.StatusOK))
		require.Regexp(h, "exit .*is submitted.*\n.*not checked.*\nsigning is paused",
			strings.Join(preview.Warnings, "\n"))
		h.admin(http.MethodPut, "/v1/stake-changes/x", topUp, http.StatusOK)
	})
}

func TestMoveNamesPodsAndTheirPauses(t *testing.T) {
	t.Parallel()
	h := withPools(t)
	keys := slices.Concat(h.remoteKeys("web", "u1", 1).Keys, h.remoteKeys("www", "u2", 2).Keys)
	h.admin(http.MethodPut, "/v1/pools/a", external+"}", http.StatusOK)
	owner := h.ofPool("a")
	move := wire.KeyCheck{Operation: wire.KeyCheckOperationMove, Pubkeys: keys, Pool: "a"}
	require.Regexp(t, `^3 keys .*default/web \(1 key\), default/www \(2 keys\).*--pool a`,
		h.findings(move)["pod-changes-pool"])
	require.Empty(t, h.findings(move, owner), "the keys are another owner's")

	h.admin(http.MethodPost, "/v1/keys/move", `{"pool":"a","pubkeys":["`+keys[0]+`"]}`, http.StatusNoContent)
	h.pause(`{"pods":["default/web"]}`, owner)
	move.Pool = "default"
	require.Contains(t, h.findings(move)["leaves-pause"], "pod default/web in pool a")
	require.NotContains(t, h.findings(move)["pod-changes-pool"], "www", "its keys are in that pool already")
	require.Equal(t, http.StatusForbidden, h.checkKeys(move, owner).Code)
	move.Pool = ""
	requireProblem(t, h.checkKeys(move), http.StatusBadRequest, problem.InvalidField, "pool")
}
