package overview

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

func TestOnlyASeedThatCannotBeSearchedIsReported(t *testing.T) {
	t.Parallel()
	s := newScene()
	state := fsmtest.New("c")
	state.RaiseFeatureLevel()
	state.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("k")}))
	reported := func(withoutExecution bool) []item {
		s.report(Report{WithoutExecution: withoutExecution})
		return s.unsearchedItems(state.View(), "hoodi")
	}
	require.Empty(t, reported(true), "there is no seed")

	seed := &fsmpb.InstallSeed{Sealed: []byte{0, 0, 0, 1, 1}, Fingerprint: "f"}
	state.Must(fsmpb.NewCommand(seed))
	require.Len(t, reported(true), 1)
	require.Empty(t, reported(false), "the leader can search")

	state.Must(fsmpb.NewCommand(&fsmpb.AdoptKeys{Search: &fsmpb.SeedSearch{
		ChainId: 5, GenesisHash: make([]byte, 32), Contract: make([]byte, 20), Done: true,
	}}))
	require.Empty(t, reported(true), "an earlier leader has searched")
}

func TestGenesisValidatorsComeWithAWarningIfLaterOnesCannotBeFound(t *testing.T) {
	t.Parallel()
	text := func(genesisKeys int, withoutExecution bool) string {
		s := newScene()
		s.unconfirmedKeys = 1
		s.genesisKeys = genesisKeys
		s.report(Report{WithoutExecution: withoutExecution})
		return s.unconfirmedItems()[0].text
	}
	const warning = "cannot be found without an execution client"
	require.Contains(t, text(1, true), warning)
	require.NotContains(t, text(1, false), warning)
	require.NotContains(t, text(0, true), warning)
}

func TestDepositsThatWaitForAStalledChainAreReportedSoonAfterGenesis(t *testing.T) {
	t.Parallel()
	s := newScene()
	s.genesis = s.at.Add(-firstBlockGrace - time.Second)
	s.state.Must(fsmpb.NewCommand(&fsmpb.SetDepositStatus{Code: string(waiting.ChainStalled)}))
	s.view = s.state.View()
	require.NotNil(t, s.list(item{kind: attention.DepositsWaiting}, access.Caller{}))
}

func TestResetHidesNothingUnlessItIsReportedAndStopsTheLeader(t *testing.T) {
	t.Parallel()
	nodes := []beacon.NodeGenesis{{Host: "b:5052", Time: 2}}
	for name, other := range map[string]*beacon.OtherGenesis{
		"the leader has another beacon node": {Expected: 1, Nodes: nodes},
		"the reset has no item":              {Expected: 1, Stops: true},
	} {
		s := newScene()
		s.report(Report{OtherGenesis: other})
		s.own = s.resetItems()
		listed := s.list(item{kind: attention.DutiesMissed, object: "ns/remote"}, access.Caller{})
		require.NotNil(t, listed, name)
		require.Equal(t, ownAdvice, listed.Action, name)
	}
}

func TestMemberOnAnotherChainIsReportedUnlessAnotherItemHasTheCause(t *testing.T) {
	t.Parallel()
	hasOtherItem := func(r Report) bool {
		return receivedReport{Report: r}.reportedElsewhere(ChainCheck)
	}
	require.True(t, hasOtherItem(Report{Failing: map[string]string{node.NetworkCheck: "flags"}}))
	require.True(t, hasOtherItem(Report{OtherGenesis: &beacon.OtherGenesis{Stops: true}}))
	require.False(t, hasOtherItem(Report{OtherGenesis: &beacon.OtherGenesis{}}))
}
