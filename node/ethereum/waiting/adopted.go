package waiting

import "github.com/keysteward/keysteward/fsm"

// ForAdoptedKeys returns the reason for a hold, or nil if there is none. Any caller may read it.
func ForAdoptedKeys(hold fsm.AdoptionHold) *Reason {
	switch hold {
	case fsm.AdoptedUnconfirmed:
		return For(AdoptedKeys, "no keys are bought while adopted keys are neither confirmed nor retired: "+
			"see keysteward keys list --state resting. Stop your former validators, and run keysteward keys "+
			"confirm-stopped for their keys. For keys that others run, use keysteward keys retire --force")
	case fsm.AdoptedInDefault:
		return For(AdoptedKeys, "no keys are bought for named pools while the pool default has adopted keys that no "+
			"pod has had: see keysteward keys list --pool default. Put them into their pool with keysteward keys "+
			"move, give them to a pod, or take them out of use with keysteward keys retire")
	case fsm.NoAdoptionHold:
	}
	return nil
}
