package fsm

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func drawRoot(t *rapid.T) []byte {
	return rapid.SampledFrom([][]byte{hash32(1), hash32(1), hash32(1), hash32(2), nil, {1}}).Draw(t, "root")
}

func drawNetwork(t *rapid.T, _ *stateCopy) proto.Message {
	return &fsmpb.SetNetwork{Network: &fsmpb.Network{
		ChainId:               rapid.Uint64Range(0, 2).Draw(t, "chain"),
		GenesisValidatorsRoot: drawRoot(t),
	}}
}

func drawGenesis(t *rapid.T, _ *stateCopy) proto.Message {
	return &fsmpb.ObserveGenesis{GenesisTime: rapid.Uint64Range(0, 2).Draw(t, "genesis")}
}

// requireNetworkStays checks that only an admin changes the record, apart from the first signature
// and the first genesis time, and that no signature contradicts it.
func requireNetworkStays(t rapid.TB, before *fsmpb.Network, c *fsmpb.Command, res Result, after *fsmpb.Network) {
	want := before
	decisions, _ := res.Value.(SignatureDecisions)
	root := c.GetDecideSignatures().GetGenesisValidatorsRoot()
	observed := c.GetObserveGenesis().GetGenesisTime()
	switch {
	case c.GetSetNetwork() != nil && res.Refusal == nil:
		require.Contains(t, []uint64{0, before.GetGenesisTime()}, after.GetGenesisTime())
		want = withGenesisTime(c.GetSetNetwork().GetNetwork(), after.GetGenesisTime())
	case observed != 0 && res.Refusal == nil && before.GetGenesisTime() == 0:
		want = withGenesisTime(before, observed)
	case slices.Contains(decisions, nil) && len(root) > 0:
		require.False(t, rootsDiffer(before.GetGenesisValidatorsRoot(), root), "signed for another chain")
		want = &fsmpb.Network{
			ChainId:               before.GetChainId(),
			GenesisValidatorsRoot: root,
			GenesisTime:           before.GetGenesisTime(),
		}
	}
	require.True(t, proto.Equal(want, after), "the network is %v, not %v", after, want)
}

func TestNetworkIsLearnedFromDepositsAndSignatures(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	own := &fsmpb.Network{ChainId: testAccount(1).GetChainId(), GenesisValidatorsRoot: hash32(1)}
	otherChain := &fsmpb.Network{ChainId: own.GetChainId() + 1}
	otherRoot := &fsmpb.Network{GenesisValidatorsRoot: hash32(2)}
	require.True(t, r.View().Contradicts(otherChain), "the funding account")
	require.False(t, r.View().Contradicts(otherRoot), "nothing was signed yet")

	keys := r.unused(1)
	sign := func(n *fsmpb.Network) *fsmpb.DecideSignatures {
		request := proposal(320, 1)
		request.Signers = []*fsmpb.KeysOfPod{{Pod: testPod("p", "1"), Pubkeys: keys}}
		return &fsmpb.DecideSignatures{
			PresentSlot:           320,
			SlotsPerEpoch:         32,
			Requests:              []*fsmpb.SigningRequest{request},
			GenesisValidatorsRoot: n.GetGenesisValidatorsRoot(),
		}
	}
	r.ok(sign(otherRoot))
	require.False(t, r.View().Contradicts(own), "a refused signature records nothing")
	r.ok(&fsmpb.AllocateToSigner{Pod: testPod("p", "1"), Keys: 1})
	r.ok(sign(own))
	require.True(t, proto.Equal(own, r.View().Network()))
	require.True(t, r.View().Contradicts(otherRoot))
	r.refused(ForeignChain, sign(otherRoot))

	r.refused(Invalid, &fsmpb.SetNetwork{})
	r.ok(&fsmpb.SetNetwork{Network: otherChain})
	require.False(t, r.View().Contradicts(otherChain))
	require.True(t, r.View().Contradicts(own))
}

func TestGenesisTimeIsChangedOnlyByAnAdmin(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	own := &fsmpb.Network{ChainId: testAccount(1).GetChainId(), GenesisValidatorsRoot: hash32(1)}
	require.False(t, r.View().Contradicts(withGenesisTime(own, 200)))
	r.ok(&fsmpb.ObserveGenesis{GenesisTime: 100})
	r.ok(&fsmpb.ObserveGenesis{GenesisTime: 200})
	require.True(t, r.View().Contradicts(withGenesisTime(own, 200)))
	require.False(t, r.View().Contradicts(withGenesisTime(own, 100)))
	require.False(t, r.View().Contradicts(own))

	r.ok(&fsmpb.SetNetwork{Network: own})
	require.True(t, proto.Equal(withGenesisTime(own, 100), r.View().Network()), "the same network keeps its time")
	r.ok(&fsmpb.SetNetwork{Network: &fsmpb.Network{GenesisTime: 200}})
	require.True(t, proto.Equal(withGenesisTime(own, 200), r.View().Network()), "a time alone keeps the rest")
	r.ok(&fsmpb.SetNetwork{Network: &fsmpb.Network{ChainId: own.GetChainId() + 1}})
	require.Zero(t, r.View().Network().GetGenesisTime(), "another network has its own time")
}
