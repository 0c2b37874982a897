package server

import (
	"context"

	"github.com/keysteward/keysteward/node"
)

// controllers returns the work that only the leader does. It includes paying deposits ("deposits") and approving CSRs ("clouds").
func (c *components) controllers() []node.Controller {
	//nolint:gocritic // nothing else appends to optionalControllers afterwards
	list := append(c.optionalControllers, c.sealer.Controller(),
		node.OnOwnNetwork(node.ControllerFunc("deposits", func(ctx context.Context, s *node.Session) error {
			return c.deposits.Run(ctx, s)
		})))
	for _, d := range c.beaconControllers {
		list = append(list, node.OnOwnNetwork(d))
	}
	if !c.withoutClouds {
		list = append(list, node.AfterRestoreConfirmed(node.ControllerFunc("clouds", func(ctx context.Context, s *node.Session) error {
			return c.clouds.Run(ctx, s)
		})))
	}
	if c.signer != nil {
		list = append(list, node.OnOwnNetwork(node.ControllerFunc("shares", func(ctx context.Context, s *node.Session) error {
			return c.signer.TrackPods(ctx, s)
		})))
	}
	return append(list, c.podControllers()...)
}
