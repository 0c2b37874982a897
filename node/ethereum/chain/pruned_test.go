package chain

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/params"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// prunedMainnet has only its head, block 0x100000, and gives the response old for other blocks.
func prunedMainnet(old string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var calls []struct {
			ID     int
			Params []any
		}
		_ = json.NewDecoder(r.Body).Decode(&calls)
		var answers []string
		for _, call := range calls {
			answer := old
			if len(call.Params) == 0 {
				answer = `"result":"0x1"`
			} else if call.Params[0] == "latest" {
				answer = `"result":{"number":"0x100000"}`
			}
			answers = append(answers, fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,%s}`, call.ID, answer))
		}
		fmt.Fprintf(w, "[%s]", strings.Join(answers, ","))
	}
}

func TestOldBlocksOfAPublicNetworkMayBePruned(t *testing.T) {
	t.Parallel()
	for _, old := range []string{`"result":null`, `"error":{"code":4444,"message":"pruned history unavailable"}`} {
		server := httptest.NewServer(prunedMainnet(old))
		t.Cleanup(server.Close)
		c, err := NewClient(nil, server.URL)
		require.NoError(t, err)
		s, err := c.ReadStatus(t.Context(), validator.Network{ChainID: 1}, 0, nil, nil)
		require.NoError(t, err)
		require.Equal(t, params.MainnetGenesisHash, s.Genesis.Hash)

		_, err = c.checkFinalized(t.Context(), 1, []finalizedBlock{{number: 5}}, s)
		require.NoError(t, err)
		unexplained := strings.Contains(old, "null")
		_, err = c.checkFinalized(t.Context(), 1, []finalizedBlock{{number: 0xfff00}}, s)
		require.Equal(t, unexplained, err != nil, "a recent block: %v", err)
		_, err = c.checkFinalized(t.Context(), 1337, []finalizedBlock{{number: 5}}, s)
		require.Equal(t, unexplained, err != nil, "a custom network: %v", err)
	}
}
