package server

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacontest"
)

func TestResetStopsTheClusterUntilTheRecordIsCorrected(t *testing.T) {
	t.Parallel()
	for name, keepsFile := range map[string]bool{"with network.json": true, "without network.json": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := minimalBeaconNode(t)
			s := testServers(t, "n1")[0]
			s.flags = append(s.flags, "--network", "custom", "--beacon-api", node.URL, "--deposits", "off")
			api := "http://" + s.api
			s.start()
			s.await(http.MethodGet, api+"/v1/cluster", "", `"genesisTime":1798000000`)
			s.stop()

			node.Set(func(n *beacontest.Node) { n.GenesisTime = 1798000600 })
			if !keepsFile {
				require.NoError(t, os.Remove(filepath.Join(s.flags[slices.Index(s.flags, "--data-dir")+1], networkFile)))
			}
			s.start()
			s.await(http.MethodGet, api+"/v1/attention", "", "The network was reset")
			s.await(http.MethodPut, api+"/v1/cluster/network", `{"chainId":32382}`, `"genesisTime":1798000000`)
			status, text := s.call(s.admin, http.MethodPost, api+"/v1/allocations", `{"namespace":"a","pod":"p","podUid":"1","keys":1}`)
			require.Equal(t, http.StatusServiceUnavailable, status, text)
			require.Contains(t, text, "a new cluster is needed")

			s.await(http.MethodPut, api+"/v1/cluster/network", `{"genesisTime":1798000600}`, `"chainId":32382`)
			s.stop()
			s.start()
			s.await(http.MethodGet, api+"/v1/cluster", "", `"genesisTime":1798000600`)
			s.await(http.MethodGet, api+"/readyz", "", "")
		})
	}
}

func TestOneOddBeaconNodeDoesNotDefineTheNetwork(t *testing.T) {
	t.Parallel()
	odd := minimalBeaconNode(t)
	odd.Set(func(n *beacontest.Node) { n.GenesisTime = 5 })
	p, err := askBeaconNodes(t.Context(), nil, []string{odd.URL, minimalBeaconNode(t).URL, minimalBeaconNode(t).URL})
	require.NoError(t, err)
	require.Equal(t, "1798000000", p.GenesisTime)
}
