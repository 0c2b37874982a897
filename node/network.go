package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/sleep"
)

// ErrWrongNetwork means that this node's flags name a different Ethereum network than the one
// recorded in the cluster's data. The node still votes. It leads if no other node can, so that an
// admin can correct the recorded network, but it signs, pays and assigns nothing.
var ErrWrongNetwork = errors.New("this node's flags and its stored data specify different networks")

// NetworkCheck names the readiness check that fails while [Config.Network] contradicts the state.
const NetworkCheck = "network"

// otherChainError is an [ErrWrongNetwork] that comes from [Config.CheckChain] and not from the
// flags.
type otherChainError struct{ error }

func (otherChainError) Is(target error) bool { return target == ErrWrongNetwork }

// WrongNetwork returns an error that is an [ErrWrongNetwork] while [Config.Network] contradicts the
// state, or [Config.CheckChain] fails.
func (n *Node) WrongNetwork() error {
	view := n.View()
	if check := n.cfg.CheckChain; check != nil {
		if err := check(view); err != nil {
			return otherChainError{err}
		}
	}
	return n.checkFlags(view)
}

func (n *Node) checkFlags(view *fsm.View) error {
	if n.cfg.Network == nil || !view.Contradicts(n.cfg.Network) {
		return nil
	}
	return fmt.Errorf(
		"%w: the flags specify %s, the data specifies %s; see \"A member has another network\" in the runbook",
		ErrWrongNetwork,
		fsm.DescribeNetwork(n.cfg.Network),
		fsm.DescribeNetwork(view.Network()),
	)
}

// networkCheck ignores [Config.CheckChain]. A reset of the chain affects all members at once, and
// they must stay ready in order to serve logical clouds and the operator's requests.
func (n *Node) networkCheck() Check {
	if err := n.checkFlags(n.View()); err != nil {
		return Check{Name: NetworkCheck, Detail: err.Error()}
	}
	return Check{Name: NetworkCheck, OK: true, Detail: "the configured network does not conflict with the stored data"}
}

const networkInterval = 500 * time.Millisecond

// OnOwnNetwork wraps a controller that talks to a chain, so that it runs only while
// [Node.WrongNetwork] returns nil.
func OnOwnNetwork(controller Controller) Controller {
	return ControllerFunc(controller.Name(), func(ctx context.Context, s *Session) error {
		for s.node.WrongNetwork() != nil {
			if err := sleep.For(ctx, networkInterval); err != nil {
				return err
			}
		}
		ctx, stop := context.WithCancelCause(ctx)
		defer stop(nil)
		s.node.running.Go(func() {
			for sleep.For(ctx, networkInterval) == nil {
				if err := s.node.WrongNetwork(); err != nil {
					stop(err)
				}
			}
		})
		return errors.Join(controller.Run(ctx, s), context.Cause(ctx))
	})
}
