package servertest

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
)

func TestConfirmChainRefusesKeysAndAPoolAtOnce(t *testing.T) {
	t.Parallel()
	h := withSigner(t)
	body := fmt.Sprintf(`{"pool":"default","pubkeys":[%q]}`, h.assignKeys("web", "u1", 1).Keys[0])
	answer := h.do(access.RoleAdmin, http.MethodPost, confirmChain, body)
	require.Equal(t, http.StatusBadRequest, answer.Code)
	require.Contains(t, answer.Body.String(), "exactly one of")
}

func TestOpenRestoreOnAChainWithoutBlocksIsExplained(t *testing.T) {
	t.Parallel()
	const code = "chain-without-blocks"
	withFakeTime(t, func(h *harness) {
		summary := &watcher.Summary{Standstill: &watcher.Standstill{Head: 5}}
		h.withChainClock(func() *watcher.Summary { return summary })
		require.NotContains(h, codesOf(h.overview()), code, "nothing waits for blocks")
		h.node.restored()
		h.advance(mainnetEpoch)
		require.Contains(h, h.itemOf(code, "").Action, "restore confirm with --without-chain-check")
	})
}
