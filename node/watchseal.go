package node

import (
	"context"
	"time"

	"github.com/keysteward/keysteward/node/sleep"
)

const sealInterval = 500 * time.Millisecond

// watchSeal keeps leadership away from this node while it is sealed (it cannot decrypt secrets) or unfit to lead, for example
// because its disk hangs. It lengthens the node's election timeout, so that other nodes win elections. If the node already
// leads and is sealed at two checks in a row, it transfers leadership.
//
// The heartbeat timeout stays the same. A follower votes for no other node until that timeout has expired, so a longer one
// would delay the election of a healthy node too.
func (n *Node) watchSeal(ctx context.Context) {
	for sealed := 0; ; {
		reason, usable := n.cfg.Sealer.Usable(n.View())
		n.shouldNotLead.Store(!usable || n.unfitReason() != "")
		n.setRaftTimeouts()
		sealed++
		if usable || n.session.Load() == nil {
			sealed = 0
		}
		// A transfer is attempted at the 2nd, 4th, 8th, … check.
		if sealed > 1 && sealed&(sealed-1) == 0 {
			n.log.Warn("sealed: transferring leadership", "reason", reason)
			if err := n.transferToAny(ctx); err != nil {
				n.log.Warn("leadership transfer failed", "error", err)
			}
		}
		if sleep.For(ctx, sealInterval) != nil {
			return
		}
	}
}
