package apitest

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

// ImportPQKey masks the account seed and proposes its import on behalf of the caller.
func (s Sealer) ImportPQKey(
	ctx context.Context, c *fsmpb.ImportPQKey, seed *leanxmss.AccountSeed, caller *fsmpb.Caller, requestID string,
) error {
	plain, err := seed.Bytes()
	if err != nil {
		return err
	}
	c = proto.CloneOf(c)
	c.Key.Sealed = Mask(plain)
	_, err = s.Propose(ctx, &fsmpb.Command{Caller: caller, RequestId: requestID, Body: fsmpb.BodyOf(c)})
	return err
}
