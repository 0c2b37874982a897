package client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/api/wire"
)

// ResumeDeposits resumes deposits that stopped because another party used the funding account, as
// a.Stop describes. The cluster skips the nonces that the other party used. A Problem of type
// [TypeStaleStop] means that the account has sent more transactions than a.Stop shows, or is now
// stopped for a new kind of reason. After a confirmed restore, the cluster holds back the payments
// of all accounts, and this call resumes those too.
func (c *Client) ResumeDeposits(ctx context.Context, a wire.FundingAccount) error {
	seen := wire.SeenStop{ChainID: a.ChainID, Account: a.Address, Nonce: a.Stop.Nonce, Reason: a.Stop.Reason}
	request := call{method: http.MethodPost, path: pathDeposits + "/resume", json: seen}
	if _, err := c.do(ctx, request); err != nil {
		return fmt.Errorf("resume deposits from account %s: %w", a.Address, err)
	}
	return nil
}
