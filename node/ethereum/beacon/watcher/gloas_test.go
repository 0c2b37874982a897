package watcher

import (
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

// recordedGloas serves what Prysm 7.1.6 answered on a devnet that forked in epoch 10. A block's
// root is replaced by its slot.
func recordedGloas(t *testing.T) *beaconapi.Client {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := path.Base(r.URL.Path)
		if slot, err := strconv.ParseUint(name, 0, 64); err == nil {
			kinds := map[string]string{"blocks": "block-", "execution_payload_envelopes": "envelope-"}
			name = kinds[path.Base(path.Dir(r.URL.Path))] + strconv.FormatUint(slot, 10)
		}
		http.ServeFile(w, r, "../testdata/prysm-gloas/"+name+".json")
	}))
	t.Cleanup(server.Close)
	c, err := beaconapi.NewClient(beaconapi.Config{URL: server.URL, HTTP: server.Client()})
	require.NoError(t, err)
	return c
}

func TestRecordedGloasBlocks(t *testing.T) {
	t.Parallel()
	c := recordedGloas(t)
	at := func(slot byte) *beaconapi.Block {
		b, _, err := c.Block(t.Context(), beaconapi.Bytes32{31: slot})
		require.NoError(t, err)
		return b
	}
	paid, err := c.FeeRecipientOf(t.Context(), at(115))
	require.NoError(t, err)
	require.Equal(t, "0xa068e784efb47d4f629775bce6489f6f9d49e9e9", strings.ToLower(paid.String()))
	chain := chainWindow{blocks: []*beaconapi.Block{at(139), at(140)}}
	require.True(t, chain.lostPayload(at(139)))
	require.False(t, chain.lostPayload(at(140)), "no later block has decided")
}

func TestRecordedConfigurationAppliesByFork(t *testing.T) {
	t.Parallel()
	rules, err := recordedGloas(t).Schedule(t.Context())
	require.NoError(t, err)
	for epoch, want := range map[uint64][]int64{9: {3333, 6667}, 10: {2500, 5000}} {
		attestation, aggregate := rules.Deadlines(epoch, 10*time.Second)
		require.Equal(t, want, []int64{attestation.Milliseconds(), aggregate.Milliseconds()})
	}
	clock := beaconapi.Clock{Genesis: time.Unix(0, 0).UTC(), Slot: 4 * time.Second, PerEpoch: 8}
	var o Outlook
	o.setForks(rules, clock, clock.StartOf(9))
	require.Equal(t,
		Outlook{Fork: Fork{"Fulu", 1, clock.StartOf(1)}, Scheduled: []Fork{{"Gloas", 10, clock.StartOf(10)}}}, o)

	// From Gloas on, this chain takes 128 ETH or 16 deposits per epoch.
	pace := newQueuePredictor(rules, clock, 20)
	for i, step := range []struct{ count, eth, slot, epoch uint64 }{
		{4, 32, 1, 21}, {1, 32, 1, 22}, {15, 1, 1, 22}, {1, 1, 1, 23}, {1, 2048, 1, 39}, {1, 1, 50*8 + 1, 53},
	} {
		for range step.count {
			require.Equal(t, clock.StartOf(step.epoch), pace.add(step.eth*1e9, step.slot), "step %d", i)
		}
	}
}
