package confirm

import (
	"fmt"
	"net/http"
	"strconv"
	"testing"

	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

var testNetwork = validator.Network{ChainID: 1}

// beaconNodes is a transport to nodes whose hosts are their indexes.
type beaconNodes []*beacontest.Node

func newNodes(t *testing.T, count int) (nodes beaconNodes, cfg beaconapi.Config) {
	t.Helper()
	var urls []string
	for i := range count {
		nodes = append(nodes, beacontest.New(t, testNetwork))
		urls = append(urls, fmt.Sprint("http://", i))
	}
	return nodes, beaconapi.Config{
		URL:       urls[0],
		Fallbacks: urls[1:],
		Network:   testNetwork,
		HTTP:      &http.Client{Transport: nodes},
	}
}

func (nodes beaconNodes) RoundTrip(r *http.Request) (*http.Response, error) {
	i, _ := strconv.Atoi(r.URL.Host)
	return nodes[i].RoundTrip(r)
}
