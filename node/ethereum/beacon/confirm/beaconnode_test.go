package confirm

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
)

func TestRecordedAttestationDataIsRead(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../testdata/prysm/epoch.json")
	require.NoError(t, err)
	var answers map[string]json.RawMessage
	require.NoError(t, json.Unmarshal(text, &answers))
	var slot uint64
	for path := range answers {
		_, _ = fmt.Sscanf(path, "/eth/v1/validator/attestation_data?slot=%d", &slot)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write(answers[r.URL.RequestURI()])
	}))
	t.Cleanup(server.Close)
	c, err := beaconapi.NewClient(beaconapi.Config{URL: server.URL, HTTP: server.Client()})
	require.NoError(t, err)

	reader := NewVoteReader(c, beaconapi.Clock{Slot: time.Second, PerEpoch: 8})
	v, err := reader.ask(t.Context(), VoteQuery{Slot: slot, Schedule: &beaconapi.Schedule{}})
	require.NoError(t, err)
	require.Less(t, v.Source.Epoch, v.Target.Epoch)
	require.NotEqual(t, v.Source.Root, v.Target.Root)
}
