package clienttest

import (
	"context"

	"github.com/keysteward/keysteward/api/validators"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// RecordChainID makes the cluster belong to a chain, as post-quantum keys require.
func (c *Cluster) RecordChainID(id uint64) {
	c.state.Must(fsmpb.NewCommand(&fsmpb.SetNetwork{Network: &fsmpb.Network{ChainId: id}}))
}

// ObserveRegistration makes the cluster act as if the finalized beacon state had this post-quantum
// key for a validator.
func (c *Cluster) ObserveRegistration(pubkey validator.PublicKey, key leanxmss.Key) {
	c.state.Must(fsmpb.NewCommand(&fsmpb.ObservePQRequests{Validators: []*fsmpb.PQValidator{{
		Pubkey: pubkey[:], Registered: &fsmpb.PQRequest{PublicKey: key.PublicKey[:], VrfRoot: key.VRFRoot[:]},
	}}}))
}

// BeginIzar records that the Izar fork has begun.
func (c *Cluster) BeginIzar() {
	c.state.Must(fsmpb.NewCommand(&fsmpb.ObserveIzar{Izar: &fsmpb.Izar{Epoch: 1}}))
}

// PodHasPQKey reports whether the cluster assumes that a pod has the validator's post-quantum key.
func (c *Cluster) PodHasPQKey(pubkey validator.PublicKey) bool {
	return c.state.View().PQKeyOf(pubkey[:]).GetHolder() != nil
}

// HighestSigned returns the slot and the target epoch of a key's stored signing history.
func (c *Cluster) HighestSigned(pubkey validator.PublicKey) (slot, target uint64) {
	history := c.state.View().SigningHistory(pubkey[:])
	return history.GetBlock().GetSlot(), history.GetAttestation().GetTarget()
}

// pqUsers is a chain that serves only [Cluster.PQUsers].
type pqUsers struct {
	validators.PQChain
	c *Cluster
}

func (p pqUsers) UsersOf(_ context.Context, list []leanxmss.Parameter) (map[leanxmss.Parameter][][]byte, error) {
	users := map[leanxmss.Parameter][][]byte{}
	for _, parameter := range list {
		var err error
		users[parameter], err = p.c.PQUsers(parameter)
		if err != nil {
			return nil, err
		}
	}
	return users, nil
}
