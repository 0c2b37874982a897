package chaintest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// forbiddenMethods belong to the namespace eth, but leave state in the client that its other users
// share, or use its own accounts.
var forbiddenMethods = []string{
	"eth_newFilter", "eth_newBlockFilter", "eth_newPendingTransactionFilter", "eth_uninstallFilter", "eth_subscribe",
	"eth_sendTransaction", "eth_sign", "eth_signTransaction",
}

// check returns an error if Keysteward must not make the call, because the execution client also
// serves a beacon node and other users.
func (c Call) check() error {
	if !strings.HasPrefix(c.Method, "eth_") || slices.Contains(forbiddenMethods, c.Method) {
		return fmt.Errorf("%s is not allowed: Keysteward only reads the chain, and sends signed transactions", c.Method)
	}
	if c.Method != "eth_getLogs" || len(c.Params) == 0 {
		return nil
	}
	var filter struct {
		Address json.RawMessage `json:"address"`
	}
	if err := json.Unmarshal(c.Params[0], &filter); err != nil {
		return fmt.Errorf("the filter of eth_getLogs is invalid: %w", err)
	}
	if !strings.Contains(string(filter.Address), "0x") {
		return fmt.Errorf("eth_getLogs names no contract, so the client would read all logs: %s", c.Params[0])
	}
	return nil
}
