package beaconapi

import (
	"encoding/json"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func successorNames(s *Schedule) map[byte]string {
	names := make(map[byte]string)
	for version, next := range s.Successors {
		names[version[0]] = next.name
	}
	return names
}

func TestForkVersionsHaveTheirSuccessors(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../testdata/prysm-gloas/spec.json")
	require.NoError(t, err)
	var recorded struct{ Data map[string]json.RawMessage }
	require.NoError(t, json.Unmarshal(text, &recorded))
	require.Equal(t, map[byte]string{
		0x10: "ALTAIR", 0x20: "BELLATRIX", 0x30: "CAPELLA", 0x40: "DENEB", 0x50: "ELECTRA", 0x60: "FULU", 0x70: "GLOAS",
	}, successorNames(parseSchedule(recorded.Data)))

	var spec map[string]json.RawMessage
	require.NoError(t,
		json.Unmarshal([]byte(`{"GLOAS_FORK_EPOCH":"1","GLOAS_FORK_VERSION":"0x08000000","BLOBS_FORK_EPOCH":"2",
		"ETA_FORK_EPOCH":"3","ETA_FORK_VERSION":"0x0a000000","ZETA_FORK_EPOCH":"3","ZETA_FORK_VERSION":"0x09000000"}`),
			&spec))
	require.Equal(t, map[byte]string{8: "ETA"}, successorNames(parseSchedule(spec)),
		"either unknown fork of epoch 3 can be the last")
}
