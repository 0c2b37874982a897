package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func networkWith(root byte, genesisTime uint64) *fsmpb.SetNetwork {
	return &fsmpb.SetNetwork{Network: &fsmpb.Network{
		ChainId: 1, GenesisValidatorsRoot: hash32(root), GenesisTime: genesisTime,
	}}
}

func TestNewGenesisIsRefusedAfterAnImportsWatermark(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		set         *fsmpb.SetNetwork
		wantRefused bool
	}{
		"another root":          {networkWith(2, 100), true},
		"another, later root":   {networkWith(2, 200), true},
		"an earlier genesis":    {networkWith(1, 50), true},
		"only an earlier time":  {&fsmpb.SetNetwork{Network: &fsmpb.Network{GenesisTime: 50}}, true},
		"a postponed genesis":   {networkWith(1, 200), false},
		"the recorded genesis":  {networkWith(1, 100), false},
		"the same, but no time": {networkWith(1, 0), false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			unasked, _ := movedIn(t, FeatureLevel, 0, nil)
			unasked.ok(networkWith(1, 100))
			unasked.ok(test.set)

			r, key := movedIn(t, FeatureLevel, 0, nil)
			r.ok(networkWith(1, 100))
			require.NotNil(t, attestAt(r, key, 10*32, 9), "a refused vote sets the watermark too")
			if test.wantRefused {
				r.refused(WrongState, test.set)
			} else {
				r.ok(test.set)
			}
		})
	}
}

func TestNewGenesisIsAccepted(t *testing.T) {
	t.Parallel()
	t.Run("if no key has left the cluster", func(t *testing.T) {
		t.Parallel()
		r := newReplica(t)
		r.ok(networkWith(1, 100))
		keys := r.unused(2)
		r.ok(&fsmpb.AllocateToSigner{Pod: testPod("p", "1"), Keys: 2})
		require.Nil(t, attestAt(r, keys[0], 10*32, 9))
		r.ok(networkWith(2, 50))
		require.True(t, r.View().SigningHistory(keys[0]).GetUnknown())
		require.Nil(t, attestAt(r, keys[1], 20*32, 19), "a key that never signed loses no epoch")
	})

	t.Run("once the imported key is retired", func(t *testing.T) {
		t.Parallel()
		r, key := movedIn(t, FeatureLevel, 0, nil)
		r.ok(networkWith(1, 100))
		require.NotNil(t, attestAt(r, key, 10*32, 9))
		r.ok(&fsmpb.RetireKeys{Pubkeys: [][]byte{key}, Reason: "operator", Force: true})
		r.ok(networkWith(2, 50))
		require.True(t, r.View().SigningHistory(key).GetUnknown())
	})
}

func TestCompletedNetworkRecordSetsNoWatermark(t *testing.T) {
	t.Parallel()
	r, key := movedIn(t, FeatureLevel, 20*32, nil)
	r.ok(&fsmpb.SetNetwork{Network: &fsmpb.Network{GenesisValidatorsRoot: hash32(1)}})
	require.Nil(t, attestAt(r, key, 30*32, 29))
	r.ok(networkWith(1, 100))
	require.False(t, r.View().SigningHistory(key).GetUnknown())
}

// A key has voted at a signer on the right network, and is then used here on a wrong one. Whatever
// the cluster had recorded, and in however many steps an admin corrects it, no later vote conflicts
// with the former signer's last one.
func TestNetworkCorrectionAllowsNoSurroundVote(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		r, key := movedIn(t, FeatureLevel, 0, nil)
		wrong := rapid.SampledFrom([]*fsmpb.SetNetwork{
			networkWith(1, 100), networkWith(1, 0), {Network: &fsmpb.Network{ChainId: 1}},
		}).Draw(t, "record")
		r.ok(wrong)
		wrongEpoch := rapid.Uint64Range(6, 29).Draw(t, "epoch of the wrong network")
		if rapid.Bool().Draw(t, "confirmed") {
			r.ok(confirmationOf(key))
		}
		_ = attestAt(r, key, wrongEpoch*32, 5)
		if rapid.Bool().Draw(t, "attested") {
			r.passSlots(32)
			_ = attestAt(r, key, (wrongEpoch+1)*32, rapid.SampledFrom([]uint64{5, wrongEpoch}).Draw(t, "source"))
		}

		if rapid.Bool().Draw(t, "record erased first") {
			r.ok(&fsmpb.SetNetwork{Network: &fsmpb.Network{ChainId: rapid.Uint64Range(1, 2).Draw(t, "chain")}})
		}
		right := rapid.SampledFrom([]*fsmpb.SetNetwork{
			networkWith(2, 50), networkWith(2, 200), networkWith(1, 50), networkWith(1, 200),
		}).Draw(t, "right network")
		isOther := r.View().Contradicts(right.GetNetwork()) || r.View().Network().GetGenesisValidatorsRoot() == nil
		if !isOther || r.do(right).Refusal != nil {
			return
		}
		// The former signer's last vote was from the epoch before lastTarget.
		lastTarget := rapid.Uint64Range(2, 60).Draw(t, "last target")
		for target := lastTarget + 1; target < 64; target++ {
			r.passSlots(1)
			source := rapid.Uint64Range(0, target-1).Draw(t, "source")
			if attestAt(r, key, target*32, source) == nil {
				require.GreaterOrEqual(t, source, lastTarget-1, "the vote for %d surrounds it", target)
			}
		}
	})
}
