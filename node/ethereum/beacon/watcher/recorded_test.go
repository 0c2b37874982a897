package watcher

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

// recordedEpoch is the epoch of testdata/prysm/epoch.json. That file has the answers of Prysm 7.1.6
// by request, on a chain with the minimal preset and 80 validators, of which 16 had stopped.
const recordedEpoch = 9

func recordedChain(t *testing.T) (*beaconapi.Client, map[string]json.RawMessage) {
	t.Helper()
	var answers map[string]json.RawMessage
	text, err := os.ReadFile("../testdata/prysm/epoch.json")
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, &answers))
	answers["/eth/v1/config/spec"], err = os.ReadFile("../testdata/prysm/spec.json")
	require.NoError(t, err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer, recorded := answers[r.URL.RequestURI()]
		if !recorded {
			t.Errorf("no answer to %s", r.URL)
		}
		_, _ = w.Write(answer)
	}))
	t.Cleanup(server.Close)
	c, err := beaconapi.NewClient(beaconapi.Config{URL: server.URL, HTTP: server.Client()})
	require.NoError(t, err)
	return c, answers
}

func TestRecordedBlocksAgreeWithTheRewards(t *testing.T) {
	t.Parallel()
	c, answers := recordedChain(t)
	w := &Watcher{clock: beaconapi.Clock{PerEpoch: 8}, sessionState: sessionState{chain: newChainWindow(8)}}
	head, _, err := c.Header(t.Context(), beaconapi.StateHead)
	require.NoError(t, err)
	_, err = w.chain.moveTo(t.Context(), c, head.Root, recordedEpoch)
	require.NoError(t, err)
	r, err := w.recordOf(t.Context(), c, recordedEpoch)
	require.NoError(t, err)
	require.NoError(t, r.checkConclusive(""))
	require.Len(t, r.missedBlocks, 8-len(r.blocks))

	type reward struct {
		Index  beaconapi.Number `json:"validator_index"`
		Target int64            `json:"target,string"`
		Reward int64            `json:"reward,string"`
	}
	var attestations struct {
		Data struct {
			Total []reward `json:"total_rewards"`
		}
	}
	require.NoError(t,
		json.Unmarshal(answers[fmt.Sprint("/eth/v1/beacon/rewards/attestations/", recordedEpoch)], &attestations))
	require.Len(t, attestations.Data.Total, r.committees.Active)
	for _, v := range attestations.Data.Total {
		require.Equal(t, v.Target > 0, r.included.Has(uint64(v.Index)), "validator %d", v.Index)
	}
	require.Less(t, r.included.Count(), r.committees.Active, "some validators have missed the epoch")

	for _, b := range r.blocks {
		require.NotZero(t, b.Payload.FeeRecipient)
		var sync struct{ Data []reward }
		require.NoError(t, json.Unmarshal(answers[fmt.Sprint("/eth/v1/beacon/rewards/sync_committee/", b.Slot)], &sync))
		require.Equal(t, len(r.syncSeats), 8*len(b.SyncBits))
		rewarded := make(map[beaconapi.Number]bool)
		for _, v := range sync.Data {
			rewarded[v.Index] = v.Reward > 0
		}
		for seat, index := range r.syncSeats {
			require.Equal(t, rewarded[index], b.SyncBits.Has(uint64(seat)), "seat %d in block %d", seat, b.Slot)
		}
	}
}
