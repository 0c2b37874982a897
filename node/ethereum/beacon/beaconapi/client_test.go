package beaconapi

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func TestRateLimitIsNoAnswerAboutTheChain(t *testing.T) {
	t.Parallel()
	node := beacontest.New(t, validator.Network{})
	node.Intercept = beacontest.Reply("/", beacontest.Answer{
		Status: http.StatusNotFound, Header: http.Header{"Retry-After": {"60"}}, Body: "rate limit exceeded",
	})
	c, err := NewClient(Config{URL: "http://127.0.0.1", HTTP: &http.Client{Transport: node}})
	require.NoError(t, err)
	for range 2 {
		_, _, err = c.Block(t.Context(), Bytes32{})
		require.ErrorIs(t, err, ErrBusy)
		require.False(t, isUnsupported(err))
	}
}
