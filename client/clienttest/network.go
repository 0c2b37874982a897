package clienttest

import "github.com/keysteward/keysteward/fsm/fsmpb"

// AdoptOnNetwork makes the cluster know that it is on the chain with [ChainID], and adopt the first n
// keys of its seed.
func (c *Cluster) AdoptOnNetwork(n uint64) {
	c.ensureSeed()
	c.state.AdoptKeys(c.sealer.Seed, 0, n-1)
	c.state.Must(fsmpb.NewCommand(&fsmpb.SetNetwork{Network: &fsmpb.Network{ChainId: ChainID}}))
}
