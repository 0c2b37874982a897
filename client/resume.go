package client

import (
	"context"
	"fmt"
	"net/http"

	"github.com/keysteward/keysteward/api/wire"
)

// ResumeDeposits resumes deposits that stopped because another party used the funding account, as a.Stop describes. The
// cluster skips the nonces that the other party used. A Problem of type [TypeStaleStop] means that the account has sent more
// transactions than a.Stop shows. It also ends the hold of a confirmed restore, for all accounts.
func (c *Client) ResumeDeposits(ctx context.Context, a wire.FundingAccount) error {
	if _, err := c.do(ctx, call{
		method: http.MethodPost, path: pathDeposits + "/resume", json: wire.SeenStop{ChainID: a.ChainID, Account: a.Address, Nonce: a.Stop.Nonce},
	}); err != nil {
		return fmt.Errorf("resume deposits from account %s: %w", a.Address, err)
	}
	return nil
}
