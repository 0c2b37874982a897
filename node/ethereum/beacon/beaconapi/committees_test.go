package beaconapi

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAttestationsBeforeElectraNameTheirCommitteeByIndex(t *testing.T) {
	t.Parallel()
	k := &Committees{FirstSlot: 8, Members: make(map[CommitteeID][]uint32)}
	require.NoError(t, k.add(committee{Slot: 9, Index: 1, Validators: []Number{5, 6, 7}}))
	var a Attestation
	require.NoError(t, json.Unmarshal([]byte(`{"aggregation_bits":"0x0d","data":{"slot":"9","index":"1"}}`), &a))
	var voters Bits
	require.NoError(t, k.AddVoters(&voters, a))
	require.Equal(t, Bits{1<<5 | 1<<7}, voters)
}
