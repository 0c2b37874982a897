package fsm

import "github.com/keysteward/keysteward/fsm/fsmpb"

// returnKey brings a retired key back. The admin needs no keystore if the cluster can undo the
// retirement, and uses that for every other key.
func (w *world) returnKey(k *fsmpb.Key) bool {
	key := k.GetPubkey()
	if w.level < DefaultsLevel || !w.view().CanUnretire(k) || k.GetOrdinal()%2 == 0 {
		return w.importKey(key)
	}
	if !w.accepts(&fsmpb.UnretireKey{Pubkey: key, Fence: k.GetFence(), ReadsChain: true}) {
		return false
	}
	w.outside[string(key)] = arriving
	return true
}
