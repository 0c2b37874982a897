package seal

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
)

// encryptTries is how many times a command is attempted if the state machine keeps refusing it
// because its data key is outdated.
const encryptTries = 5

const encryptRetryDelay = 100 * time.Millisecond

// Opener returns the keyring for the secrets of a state; see [Sealer].
type Opener interface {
	// Keyring returns the opened keyring, or why it is not open.
	Keyring(view *fsm.View) (*Keyring, error)
}

// RestoreOf returns the number of restores in the history of this state. A command must carry this
// number if it contains secrets or was computed from the keyring. The state machine refuses the
// command if another restore has happened since.
func RestoreOf(view *fsm.View) uint64 { return view.Meta().GetRestore().GetNumber() }

// ProposeSealed calls build to create a command with encrypted secrets, and proposes that command.
// It calls build again if the data key became outdated or a backup was restored in the meantime.
// The error wraps [node.ErrSealed], or comes from build or from the proposal.
func ProposeSealed(
	ctx context.Context, opener Opener, p Proposer, build func(*Keyring) (*fsmpb.Command, error),
) (any, error) {
	for tried := 1; ; tried++ {
		view := p.View()
		ring, err := opener.Keyring(view)
		if err != nil {
			return nil, err
		}
		cmd, err := build(ring)
		if err != nil {
			return nil, err
		}
		cmd.KeyringRestore = RestoreOf(view)
		value, err := p.Propose(ctx, cmd)
		if !errors.Is(err, fsm.Refused(fsm.StaleSeal)) {
			return value, err
		}
		if tried == encryptTries {
			return nil, fmt.Errorf("%w: the keyring has changed and is being opened: %w", node.ErrSealed, err)
		}
		// Give the sealer time to open the changed keyring.
		select {
		case <-time.After(encryptRetryDelay):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
