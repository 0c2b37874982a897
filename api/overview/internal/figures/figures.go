// Package figures computes the numbers and notes of the overview, as one caller may see them.
package figures

import (
	"slices"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/checks"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
)

// Of returns the part of the overview that follows from the facts and items alone.
func Of(f *facts.Facts, items *checks.List, c *access.Caller) wire.Overview {
	o := wire.Overview{
		At:          f.At.UTC(),
		Node:        f.Status.NodeID,
		Network:     f.Network,
		Seeded:      f.View.Secret(fsm.SecretSeed) != nil,
		Attention:   checks.Attention(items.For(c), c),
		Clouds:      cloudFigures(f, c),
		Cluster:     f.Cluster,
		Unused:      f.Unused,
		Outage:      outageHeadline(f, items.Outage()),
		Chain:       chainFigures(f),
		ChainDuties: chainDuties(f, c),
	}
	o.Keys, o.Deposits = keyFigures(f, c)
	o.Keys.Quarantine = quarantineFigures(f, c)
	o.Deposits.Queue = queueFigures(f, c)
	o.SigningRefusals = slices.DeleteFunc(slices.Clone(f.Refusals), func(r wire.SigningRefusals) bool {
		return !c.Sees(r.Namespace, r.Pod)
	})
	if c.Limited() {
		for i, r := range o.SigningRefusals {
			o.SigningRefusals[i].Detail = checks.OwnDetailOf(r)
		}
		o.Cluster = withoutDetails(o.Cluster)
		return o
	}
	o.Duties = dutyCounts(f)
	o.Confirmations = confirmations(f)
	o.Cluster.Commits = commitTimes(f)
	return o
}
