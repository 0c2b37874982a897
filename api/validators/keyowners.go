package validators

import (
	"cmp"
	"context"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// addOwners marks the keys that enter a pool although another pool has their withdrawal address.
func (s *Service) addOwners(c *httpserver.Call, view *fsm.View, facts []conditions.Facts) {
	owners := conditions.OwnersOf(view)
	if len(owners) == 0 {
		return
	}
	onChain, err := s.lookUpUnrecorded(c, view, facts)
	for i, f := range facts {
		address := view.OwnerOf(f.Key)
		if v := onChain[validator.PublicKey(f.Key.GetPubkey())]; v != nil {
			if own, has := v.WithdrawalCredentials.Address(); has {
				address = own[:]
			}
		}
		facts[i].IsOwnerUnchecked = err != nil && view.CurrentCredentials(f.Key) == nil
		entered := cmp.Or(f.Destination, view.PoolOf(f.Key))
		if entered != fsm.NoPool && owners.RightPool(view.Pool(entered), address) != nil {
			facts[i].OtherOwner = addressText(address)
		}
	}
}

// lookUpUnrecorded asks the beacon node for the validators whose credentials are not in the state
// yet, as right after an import.
func (s *Service) lookUpUnrecorded(
	c *httpserver.Call, view *fsm.View, facts []conditions.Facts,
) (foundValidators, error) {
	var pubkeys []validator.PublicKey
	for _, f := range facts {
		if view.CurrentCredentials(f.Key) == nil {
			pubkeys = append(pubkeys, validator.PublicKey(f.Key.GetPubkey()))
		}
	}
	if s.cfg.Beacon == nil || len(pubkeys) == 0 {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(c.Context(), beaconTimeout)
	defer cancel()
	found, err := s.lookUpWithin(ctx, beacon.SkipQueue, pubkeys...)
	if err != nil {
		c.Log().Warn("cannot check withdrawal addresses", "keys", len(pubkeys), "error", err)
	}
	return found, err
}
