package fsm

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// customerPool is a pool whose keys are paid for when its pod asks.
const customerPool = "customer"

// wishes is what the operator wants. No restore changes it, and it is never read from the cluster's
// state.
type wishes struct {
	// manifests has the files that the operator applies.
	manifests map[string]*fsmpb.PoolSettings
	// deletedPods has the UIDs of the pods that were released, and have not asked since.
	deletedPods map[string]bool
	// brought has the keys that were imported so that no deposit is needed.
	brought map[string]bool
	// untold is set while the cluster cannot know that its backup is outdated, because its disks
	// were lost.
	untold bool
}

func newWishes() wishes {
	return wishes{
		manifests:   map[string]*fsmpb.PoolSettings{},
		deletedPods: map[string]bool{},
		brought:     map[string]bool{},
	}
}

// applyManifests can leave a disputed withdrawal address undecided.
func (w *world) applyManifests() {
	for _, name := range slices.Sorted(maps.Keys(w.manifests)) {
		if !WithdrawalAddressReverted(w.view().Pool(name)) || w.oneIn(2) {
			w.try(&fsmpb.PutPool{Name: name, Settings: w.manifests[name]})
		}
	}
}

func (w *world) changePool(name string, change poolOption) bool {
	settings := proto.CloneOf(w.manifests[name])
	if settings == nil {
		return false
	}
	change(settings)
	w.manifests[name] = settings
	return w.accepts(&fsmpb.PutPool{Name: name, Settings: settings})
}

func (w *world) growPool() { w.changePool(sharedPool, func(s *fsmpb.PoolSettings) { s.SharedKeys++ }) }

func (w *world) cancelOrder() { w.changePool(sharedPool, sharedAt(0)) }

func (w *world) changePayer() {
	w.changePool(customerPool, func(s *fsmpb.PoolSettings) { s.External = !s.GetExternal() })
}

// correctAddress gives a pool another owner.
func (w *world) correctAddress() {
	w.changePool(pick(w, []string{sharedPool, customerPool}), func(s *fsmpb.PoolSettings) { s.WithdrawalAddress[0]++ })
}

func (w *world) askForCustomer() {
	w.try(&fsmpb.AllocateToSigner{Pod: w.pod("c"), Keys: 1 + w.random.Uint32N(2), Pool: customerPool})
}

// review tells a restored cluster again what the operator wants. The imported keys that it lacks
// are given up.
func (w *world) review() {
	w.applyManifests()
	deleted := w.listedDeletedPods(w.view())
	clear(w.deletedPods)
	for _, a := range deleted {
		w.releaseStopped(a)
	}
	maps.DeleteFunc(w.brought, func(key string, _ bool) bool { return w.view().Key([]byte(key)) == nil })
	w.untold = false
}

func (w *world) listedDeletedPods(v *View) []*fsmpb.Allocation {
	return slices.DeleteFunc(slices.Collect(v.Allocations()), func(a *fsmpb.Allocation) bool {
		return !w.deletedPods[a.GetPod().GetUid()] || a.GetProof() != nil
	})
}

// checkWanted judges the first transaction for a key by what the operator wants. The state before
// it is v.
func (w *world) checkWanted(v *View, pool string, s *fsmpb.SignedDeposit) {
	if manifest := w.manifests[pool]; manifest != nil {
		w.forbid(!bytes.Equal(s.GetCredentials(), CredentialsOf(manifest)), wrongOwner, "pool %s", pool)
		canceled := pool == sharedPool && manifest.GetSharedKeys() == 0
		w.forbid(canceled || manifest.GetExternal(), orderRevived, "pool %s", pool)
	}
	for _, a := range w.listedDeletedPods(v) {
		w.forbid(v.PoolName(a.GetPool()) == pool, paidForDeletedPod, "pod %s", a.GetPod().GetUid())
	}
	for key := range w.brought {
		w.forbid(pool == DefaultPool && v.Key([]byte(key)) == nil, paidForImport, "%.4x", key)
	}
}

// stopNamedPods stops the pods that the pause of a key names.
func (w *world) stopNamedPods(key []byte) {
	reason := w.view().Pause(KeyTarget(key)).GetReason()
	w.stop(func(c *secretCopy) bool { return strings.Contains(reason, "(UID "+c.party+")") })
}
