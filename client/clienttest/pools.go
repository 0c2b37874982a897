package clienttest

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/api/wire"
)

// putPool passes the request to a server that pays for the pool's withdrawal address. A real server
// learns such addresses from its flags, which a test cannot set.
func (m member) putPool(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		panic(http.ErrAbortHandler) // The client has disconnected.
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	var spec wire.PoolSpec
	if json.Unmarshal(body, &spec) != nil || spec.Payer == "external" {
		m.serve(w, r)
		return
	}
	paying := m.c.settings()
	paying.paysFor = common.HexToAddress(spec.WithdrawalAddress)
	server, err := m.newServer(paying)
	if err != nil {
		panic(err)
	}
	defer server.Stop()
	server.Handler().ServeHTTP(w, r)
}
