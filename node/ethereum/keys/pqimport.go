package keys

import (
	"context"
	"encoding/hex"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/seal"
)

// ImportPQKey encrypts the account seed into a copy of the command, and commits that. The caller
// zeroes the seed.
func (s *Store) ImportPQKey(
	ctx context.Context, c *fsmpb.ImportPQKey, seed *leanxmss.AccountSeed, caller *fsmpb.Caller, requestID string,
) error {
	plain, err := seed.Bytes()
	if err != nil {
		return err
	}
	defer clear(plain)
	_, err = s.proposeEncrypted(ctx, func(ring *seal.Keyring) (_ *fsmpb.Command, err error) {
		body := proto.CloneOf(c)
		body.Key.Sealed, err = ring.Seal(seal.KindAccountSeed, hex.EncodeToString(c.GetKey().GetParameter()), plain)
		return &fsmpb.Command{Caller: caller, RequestId: requestID, Body: fsmpb.BodyOf(body)}, err
	})
	if err != nil {
		return fmt.Errorf("import post-quantum key: %w", err)
	}
	return nil
}
