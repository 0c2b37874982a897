package beacon

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/sleep"
	"github.com/keysteward/keysteward/node/test/timetest"
)

var ownNetwork = validator.Network{Name: "custom", ChainID: 1337, GenesisValidatorsRoot: [32]byte{7}}

// nodesByHost is the transport to several beacon nodes.
type nodesByHost map[string]*beacontest.Node

func (n nodesByHost) RoundTrip(r *http.Request) (*http.Response, error) {
	return n[r.URL.Host].RoundTrip(r)
}

// genesisOn returns a member's view of beacon nodes with these genesis times. They are called
// node0, node1 and so on.
func genesisOn(t *testing.T, own int64, times ...int64) (*Genesis, nodesByHost) {
	t.Helper()
	nodes := nodesByHost{}
	var urls []string
	for i, seconds := range times {
		host := fmt.Sprint("node", i)
		nodes[host] = beacontest.New(t, ownNetwork)
		nodes[host].GenesisTime = seconds
		urls = append(urls, "http://"+host)
	}
	g, err := NewGenesis(beaconapi.Config{
		URL:         urls[0],
		Fallbacks:   urls[1:],
		Network:     ownNetwork,
		GenesisTime: uint64(own),
		HTTP:        &http.Client{Transport: nodes},
	})
	require.NoError(t, err)
	return g, nodes
}

// lead runs a leader's part for a minute of virtual time.
func (g *Genesis) lead(t *testing.T, state *fsmtest.State) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { g.Watch(ctx) })
	require.NoError(t, g.Record(ctx, state.Session()))
}

func upToDate() *fsmtest.State {
	state := fsmtest.New("c")
	state.RaiseFeatureLevel()
	return state
}

func TestGenesisIsNotRecordedFromOneOddAnswer(t *testing.T) {
	t.Parallel()
	// A beacon node with the time 0 gives no usable answer.
	for name, c := range map[string]struct {
		own   int64
		times []int64
		want  uint64
	}{
		"healthy":                          {100, []int64{100}, 100},
		"flags alone":                      {100, []int64{0}, 0},
		"the first node is odd":            {100, []int64{200, 100}, 100},
		"only the odd node answers":        {100, []int64{200, 0}, 0},
		"reset before there was a record":  {100, []int64{200}, 0},
		"no own time, and most agree":      {0, []int64{200, 100, 100}, 100},
		"no own time, and the nodes split": {0, []int64{200, 100}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				state := upToDate()
				g, _ := genesisOn(t, c.own, c.times...)
				g.lead(t, state)
				require.Equal(t, c.want, recordedGenesis(state.View()))
				require.NoError(t, g.CheckChain(state.View()))
			})
		})
	}
}

func TestGenesisIsRecordedAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		state := fsmtest.New("c")
		g, _ := genesisOn(t, 100, 100)
		state.RaiseFeatureLevel()
		require.Nil(t, g.Others(state.View()))
		g.lead(t, state)
		require.EqualValues(t, 100, recordedGenesis(state.View()))
	})
}

func TestMemberStopsOnlyIfAllBeaconNodesWereReset(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		state := upToDate()
		g, nodes := genesisOn(t, 100, 100, 100)
		after := func(host string, seconds int64, down bool) error {
			nodes[host].GenesisTime = seconds
			nodes[host].Down = down
			g.lead(t, state)
			return g.CheckChain(state.View())
		}
		require.NoError(t, after("node0", 100, false))
		require.NoError(t, after("node0", 200, false))
		require.Equal(t, &OtherGenesis{Expected: 100, Nodes: []NodeGenesis{{"node0", 200}}}, g.Others(state.View()))
		require.ErrorIs(t, g.nodes.Clients[0].CheckNetwork(t.Context()), beaconapi.ErrForeign, "it is not used")
		require.NoError(t, after("node1", 100, true), "the healthy node is only down")

		require.ErrorContains(t, after("node1", 200, false), "a new cluster is needed")
		require.True(t, g.Others(state.View()).Stops)
		require.Error(t, after("node1", 200, true), "an outage undoes no reset")
		require.NoError(t, after("node1", 100, false))
	})
}

func TestForeignBeaconNodeCountsAsSilent(t *testing.T) {
	t.Parallel()
	for name, stray := range map[string]func(*validator.Network){
		"root":         func(n *validator.Network) { n.GenesisValidatorsRoot[0]++ },
		"fork version": func(n *validator.Network) { n.ForkVersion[0]++ },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				foreign := ownNetwork
				stray(&foreign)
				state := upToDate()
				g, nodes := genesisOn(t, 100, 100)
				after := func(network validator.Network, seconds int64) error {
					nodes["node0"].Network = network
					nodes["node0"].GenesisTime = seconds
					g.lead(t, state)
					return g.CheckChain(state.View())
				}
				require.NoError(t, after(foreign, 100))
				require.Zero(t, recordedGenesis(state.View()))
				require.NoError(t, after(ownNetwork, 100))
				require.NoError(t, after(foreign, 200))
				require.Nil(t, g.Others(state.View()))
				require.Zero(t, g.Answers(200), "set-network must not accept its time")

				require.Error(t, after(ownNetwork, 200))
				require.Error(t, after(foreign, 100), "another network undoes no reset")
			})
		})
	}
}

func TestRecordedRootTellsAForeignBeaconNodeFromAReset(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		state := upToDate()
		root := [32]byte{8}
		recorded := &fsmpb.Network{GenesisValidatorsRoot: root[:], GenesisTime: 100}
		_, err := state.Session().Propose(t.Context(), fsmpb.NewCommand(&fsmpb.SetNetwork{Network: recorded}))
		require.NoError(t, err)
		g, _ := genesisOn(t, 200, 200)
		g.lead(t, state)
		require.NoError(t, g.CheckChain(state.View()))
		require.Nil(t, g.Others(state.View()))
	})
}

func TestForeignBeaconNodeIsNamedWhileItSyncs(t *testing.T) {
	t.Parallel()
	g, nodes := genesisOn(t, 100, 100)
	client := g.nodes.Clients[0]
	nodes["node0"].Syncing = true
	require.ErrorIs(t, probe(t.Context(), client), beaconapi.ErrSyncing)

	nodes["node0"].Network.GenesisValidatorsRoot[0]++
	err := probe(t.Context(), client)
	require.ErrorIs(t, err, beaconapi.ErrForeign)
	require.ErrorContains(t, err, "reset")

	mainnet, err := validator.NetworkByName("mainnet")
	require.NoError(t, err)
	client.Config.Network = mainnet
	require.NotContains(t, probe(t.Context(), client).Error(), "reset")
}

func TestFutureGenesisNeedsAllAnswersToAgree(t *testing.T) {
	t.Parallel()
	type node = *beacontest.Node
	stuck := beacontest.Reply("/syncing", beacontest.Answer{
		Status: http.StatusOK, Body: `{"data":{"head_slot":"0","sync_distance":"900","is_syncing":false}}`,
	})
	for name, c := range map[string]struct {
		ahead  time.Duration
		change func(a, b node)
		want   bool
	}{
		"both wait": {time.Hour, func(_, _ node) {}, true},
		"one hangs": {time.Hour, func(a, _ node) { a.Hangs = true }, true},
		"none answers": {time.Hour, func(a, b node) {
			a.Hangs = true
			b.Down = true
		}, false},
		"stuck at slot 0 after genesis":   {-time.Hour, func(_, _ node) {}, false},
		"genesis passes during the check": {time.Second, func(a, _ node) { a.Hangs = true }, false},
		"wrong clock, one node stuck":     {time.Hour, func(_, b node) { b.HeadSlot = 900 }, false},
		"wrong clock, both nodes stuck": {time.Hour, func(a, b node) {
			a.Intercept = stuck
			b.Intercept = stuck
		}, false},
		"a node without a peer calls itself syncing": {time.Hour, func(a, b node) {
			a.Syncing = true
			b.Down = true
		}, true},
		"wrong clock, a node still syncs": {time.Hour, func(a, _ node) {
			a.Intercept = beacontest.Reply("/syncing", beacontest.Answer{
				Status: http.StatusOK, Body: `{"data":{"head_slot":"0","sync_distance":"900","is_syncing":true}}`,
			})
		}, false},
		"a node begins to sync the former chain": {time.Hour, func(_, b node) {
			b.Syncing = true
			b.GenesisTime = 100
		}, false},
		"a syncing node names no genesis": {time.Hour, func(_, b node) {
			b.Syncing = true
			b.Intercept = beacontest.Reply("/genesis", beacontest.Refusal(http.StatusNotFound))
		}, false},
		"the former chain runs": {time.Hour, func(_, b node) {
			b.HeadSlot = 900
			b.GenesisTime = 100
		}, false},
		"only another genesis is to come": {time.Hour, func(a, b node) {
			a.GenesisTime++
			b.Down = true
		}, false},
		"only another network is to begin": {time.Hour, func(a, b node) {
			a.Network.GenesisValidatorsRoot[0] = 8
			b.Down = true
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			timetest.Run(t, func(t *testing.T) {
				genesis := time.Now().Add(c.ahead).Unix()
				g, nodes := genesisOn(t, genesis, genesis, genesis)
				c.change(nodes["node0"], nodes["node1"])
				require.Equal(t, c.want, g.IsToCome(t.Context()))
			})
		})
	}
}

func TestAnswerBeforeGenesisExpires(t *testing.T) {
	t.Parallel()
	timetest.Run(t, func(t *testing.T) {
		genesis := time.Now().Add(time.Hour).Unix()
		g, nodes := genesisOn(t, genesis, genesis)
		require.True(t, g.IsToCome(t.Context()))
		require.True(t, g.IsToCome(t.Context()))
		require.Len(t, nodes["node0"].Take("/syncing"), 1)
		nodes["node0"].HeadSlot = 1
		require.NoError(t, sleep.For(t.Context(), startCacheTTL))
		require.False(t, g.IsToCome(t.Context()))
	})
}
