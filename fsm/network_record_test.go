package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestChainIDOfTheNetwork(t *testing.T) {
	t.Parallel()
	t.Run("the record overrides the funding accounts", func(t *testing.T) {
		t.Parallel()
		r := newReplica(t)
		r.ok(&fsmpb.SetNetwork{Network: &fsmpb.Network{ChainId: 2}})
		require.EqualValues(t, 2, r.View().Network().GetChainId())
	})

	t.Run("unknown if the funding accounts differ", func(t *testing.T) {
		t.Parallel()
		r := newReplica(t)
		second := testAccount(1)
		second.Address[0]++
		r.ok(&fsmpb.OpenAccount{Account: second})
		require.EqualValues(t, 1, r.View().Network().GetChainId())

		r.ok(&fsmpb.OpenAccount{Account: testAccount(2)})
		require.Zero(t, r.View().Network().GetChainId())
	})
}

func TestNetworkIgnoresUnknownPartsInAComparison(t *testing.T) {
	t.Parallel()
	onlyChainID := &fsmpb.Network{ChainId: 1}
	require.False(t, New().View().Contradicts(onlyChainID), "there is no funding account")

	r := newReplica(t)
	r.ok(&fsmpb.SetNetwork{Network: &fsmpb.Network{GenesisValidatorsRoot: hash32(1)}})
	require.False(t, r.View().Contradicts(onlyChainID))
}

func TestSetNetworkReplacesTheWholeRecord(t *testing.T) {
	t.Parallel()
	was := &fsmpb.Network{ChainId: 1, GenesisValidatorsRoot: hash32(1), GenesisTime: 100}
	for _, set := range []*fsmpb.Network{
		{ChainId: 2, GenesisTime: 200},
		{GenesisValidatorsRoot: hash32(2), GenesisTime: 200},
	} {
		r := newReplica(t)
		r.ok(&fsmpb.SetNetwork{Network: was})
		r.ok(&fsmpb.SetNetwork{Network: set})
		got := r.View().Meta().GetNetwork()
		require.True(t, proto.Equal(set, got), "the network is %v, not %v", got, set)
	}
}

func TestUnchangedNetworkIsNotAudited(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	set := &fsmpb.SetNetwork{Network: &fsmpb.Network{ChainId: 1}}
	r.ok(set)
	audited := r.View().Meta().GetNextAudit()
	r.ok(set)
	r.ok(&fsmpb.ObserveGenesis{})
	require.Empty(t, records(r.View(), audited))
}

func TestSignatureWithoutARootRecordsNoNetwork(t *testing.T) {
	t.Parallel()
	r, key := movedIn(t, FeatureLevel, 20*32, nil)
	require.Nil(t, attestAt(r, key, 30*32, 29))
	require.Nil(t, r.View().Meta().GetNetwork())
}

func TestGenesisRootOfTheWrongLengthIsRefused(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.unused(1)
	pod := testPod("p", "1")
	r.ok(&fsmpb.AllocateToSigner{Pod: pod, Keys: 1})
	request := proposal(320, 1)
	request.Signers = []*fsmpb.KeysOfPod{{Pod: pod, Pubkeys: keys}}
	r.refused(Invalid, &fsmpb.DecideSignatures{
		PresentSlot: 320, SlotsPerEpoch: 32, Requests: []*fsmpb.SigningRequest{request},
		GenesisValidatorsRoot: hash32(1)[:31],
	})
}

// Every member must store the same bytes. A network that was copied field by field would lose a
// field that this version does not know.
func TestUnchangedNetworkKeepsUnknownFields(t *testing.T) {
	t.Parallel()
	unknown := protowire.AppendTag(nil, 1000, protowire.VarintType)
	unknown = protowire.AppendVarint(unknown, 1)
	for name, seconds := range map[string]uint64{"both have the time": 100, "neither has a time": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			set := &fsmpb.Network{ChainId: 1, GenesisTime: seconds}
			r.ok(&fsmpb.SetNetwork{Network: set})
			set.ProtoReflect().SetUnknown(unknown)
			r.ok(&fsmpb.SetNetwork{Network: set})
			require.True(t, proto.Equal(set, r.View().Meta().GetNetwork()))
		})
	}
}
