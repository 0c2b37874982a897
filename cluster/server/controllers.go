package server

import (
	"context"

	"github.com/keysteward/keysteward/node"
)

// This file lists the controllers: the control loops that run only on the leader. Each
// [node.Session] starts all of them, and cancels them when it ends. These rules apply:
//
//  1. Names must be unique, because a node runs only one controller of each name at a time.
//  2. A controller wrapped in [node.OnOwnNetwork] runs only while this node's flags name the
//     Ethereum network that the cluster's data belongs to.
//  3. A controller wrapped in [node.AfterRestoreConfirmed] does not start while a restore awaits
//     the operator's confirmation.

// controllers returns the work that only the leader does. It includes paying deposits ("deposits")
// and approving CSRs ("clouds").
func (c *components) controllers() []node.Controller {
	deposits := node.ControllerFunc("deposits", func(ctx context.Context, s *node.Session) error {
		return c.deposits.Run(ctx, s)
	})
	//nolint:gocritic // nothing else appends to optionalControllers afterwards
	list := append(c.optionalControllers, c.sealer.Controller(), node.OnOwnNetwork(deposits))
	for _, d := range c.beaconControllers {
		list = append(list, node.OnOwnNetwork(d))
	}
	if !c.withoutClouds {
		clouds := node.ControllerFunc("clouds", func(ctx context.Context, s *node.Session) error {
			return c.clouds.Run(ctx, s)
		})
		list = append(list, node.AfterRestoreConfirmed(clouds))
	}
	if c.signer != nil {
		shares := node.ControllerFunc("shares", func(ctx context.Context, s *node.Session) error {
			return c.signer.TrackPods(ctx, s)
		})
		list = append(list, node.OnOwnNetwork(shares))
	}
	return append(list, c.podControllers()...)
}
