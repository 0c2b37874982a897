package client

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"github.com/keysteward/keysteward/api/wire"
)

const pathLostKeys = "/v1/lost-keys"

// LostKeys returns the pods that get fewer keys than they ask for, because keys of theirs have
// exited or were slashed, exported, moved or retired. It needs servers of version 0.12.0.
func (c *Client) LostKeys(ctx context.Context) ([]wire.LostKeys, error) {
	list, err := doAs[wire.LostKeysList](ctx, c, call{method: http.MethodGet, path: pathLostKeys, limit: maxList})
	if err != nil {
		return nil, fmt.Errorf("list lost keys: %w", err)
	}
	return list.Pods, nil
}

// ClearLostKeys clears a count that [Client.LostKeys] has returned. The pod's next request then
// gets all the keys that it asks for, which can cost deposits. Repeating the call is safe. A
// Problem of type stale-fence means that the pod has lost another key since.
func (c *Client) ClearLostKeys(ctx context.Context, lost wire.LostKeys) error {
	if err := CheckPod(lost.Namespace, lost.Pod); err != nil {
		return err
	}
	_, err := c.do(ctx, call{
		method: http.MethodDelete,
		path:   pathLostKeys + "/" + url.PathEscape(lost.Pool) + "/" + lost.Namespace + "/" + lost.Pod,
		query:  url.Values{"fence": {strconv.FormatInt(lost.Fence, 10)}},
	})
	if err != nil {
		return fmt.Errorf("clear the lost keys of pod %s/%s: %w", lost.Namespace, lost.Pod, err)
	}
	return nil
}
