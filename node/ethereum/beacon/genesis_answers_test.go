package beacon

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/test/timetest"
)

func TestSilentBeaconNodeDoesNotHideTheMajority(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		state := upToDate()
		g, nodes := genesisOn(t, 0, 100, 100, 100)
		nodes["node0"].Down = true
		g.lead(t, state)
		require.EqualValues(t, 100, recordedGenesis(state.View()))
		require.Equal(t, 2, g.Answers(100))
	})
}

func TestChainResetIsNoticedAfterTheRootWasRecorded(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		state := upToDate()
		root := ownNetwork.GenesisValidatorsRoot
		recorded := &fsmpb.Network{GenesisValidatorsRoot: root[:], GenesisTime: 100}
		state.Must(fsmpb.NewCommand(&fsmpb.SetNetwork{Network: recorded}))
		g, _ := genesisOn(t, 100, 200)
		g.lead(t, state)
		require.ErrorContains(t, g.CheckChain(state.View()), "the network was reset")
	})
}

func TestIncompleteGenesisIsNoAnswer(t *testing.T) {
	t.Parallel()
	root := "0x" + strings.Repeat("07", 32)
	answer := func(seconds int, root string) beacontest.Answer {
		const body = `{"data":{"genesis_time":"%d","genesis_validators_root":%q,` +
			`"genesis_fork_version":"0x00000000"}}`
		return beacontest.Answer{Status: http.StatusOK, Body: fmt.Sprintf(body, seconds, root)}
	}
	for name, test := range map[string]struct {
		answer  beacontest.Answer
		isValid bool
	}{
		"complete":            {answer(100, root), true},
		"no time":             {answer(0, root), false},
		"a short root":        {answer(100, root[:64]), false},
		"text after the root": {answer(100, root+"zz"), false},
		"a refusal":           {beacontest.Refusal(http.StatusNotFound), false},
	} {
		g, nodes := genesisOn(t, 100, 100)
		nodes["node0"].Intercept = beacontest.Reply("/genesis", test.answer)
		client := g.nodes.Clients[0]
		client.Config.Network.GenesisValidatorsRoot = [32]byte{} // It is not known yet.
		_, err := client.Genesis(t.Context())
		require.Equal(t, test.isValid, err == nil, "%s: %v", name, err)
		require.NotErrorIs(t, err, beaconapi.ErrForeign, name)
	}
}

func TestPastGenesisNeedsNoBeaconNode(t *testing.T) {
	t.Parallel()
	g, nodes := genesisOn(t, 100, 100)
	require.False(t, g.IsToCome(t.Context()))
	require.Empty(t, nodes["node0"].Take("/syncing"))
}

func TestFutureGenesisNeedsASyncStatus(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		genesis := time.Now().Add(time.Hour).Unix()
		g, nodes := genesisOn(t, genesis, genesis)
		nodes["node0"].Intercept = beacontest.Reply("/syncing", beacontest.Refusal(http.StatusNotFound))
		require.False(t, g.IsToCome(t.Context()))
	})
}

func TestInvalidGenesisObjectsOnlyFromASyncingNode(t *testing.T) {
	t.Parallel()
	for _, isSyncing := range []bool{false, true} {
		timetest.Run(t, func(t *testing.T) {
			genesis := time.Now().Add(time.Hour).Unix()
			g, nodes := genesisOn(t, genesis, genesis, genesis)
			body := fmt.Sprintf(`{"data":{"genesis_time":"%d","genesis_validators_root":7}}`, genesis)
			malformed := beacontest.Answer{Status: http.StatusOK, Body: body}
			nodes["node1"].Intercept = beacontest.Reply("/genesis", malformed)
			nodes["node1"].Syncing = isSyncing
			require.Equal(t, !isSyncing, g.IsToCome(t.Context()))
		})
	}
}
