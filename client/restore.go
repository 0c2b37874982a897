package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"

	"github.com/keysteward/keysteward/api/wire"
)

const pathRestore = "/v1/restore"

// Restore describes the cluster's last restore from a backup, and what is still needed before that restore can be confirmed.
// The restore's number is 0 if the cluster was never restored.
func (c *Client) Restore(ctx context.Context) (wire.Restore, error) {
	r, err := doAs[wire.Restore](ctx, c, call{method: http.MethodGet, path: pathRestore})
	if err != nil {
		return r, fmt.Errorf("restore: %w", err)
	}
	return r, nil
}

// ConfirmRestore lets the cluster resume operation after the restore with the given number. The caller confirms that none of
// the cluster's keys is in use outside the pod that it is allocated to. If noDeposits is true, the caller also confirms that
// no deposit was ever made for the cluster's seed. A Problem of type restore-incomplete says what is missing. Repeating the
// call is safe.
func (c *Client) ConfirmRestore(ctx context.Context, number int64, noDeposits bool) error {
	return c.ConfirmRestoreWith(ctx, wire.RestoreWord{Number: number, ValidatorsStopped: true, NoDeposits: noDeposits})
}

// ConfirmRestoreWith confirms a restore, so that the cluster resumes operation. Unlike [Client.ConfirmRestore], it lets the
// caller set every field, for example to skip the check on the beacon chain.
func (c *Client) ConfirmRestoreWith(ctx context.Context, confirmation wire.RestoreWord) error {
	if _, err := c.do(ctx, call{method: http.MethodPost, path: pathRestore + "/confirm", json: confirmation}); err != nil {
		return fmt.Errorf("confirm restore %d: %w", confirmation.Number, err)
	}
	return nil
}

// ConfirmToken reactivates an access token that a restore suspended.
func (c *Client) ConfirmToken(ctx context.Context, id string) (wire.Token, error) {
	t, err := doAs[wire.Token](ctx, c, call{method: http.MethodPost, path: pathTokens + "/" + url.PathEscape(id) + "/confirm"})
	if err != nil {
		return t, fmt.Errorf("confirm token %s: %w", id, err)
	}
	return t, nil
}
