package kit

import (
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/format"
)

// HasFoundDeposit reports whether the chain has a deposit for the key that the cluster did not
// make.
func HasFoundDeposit(key wire.Key) bool { return key.Adopted != wire.Stake{} }

// IsAdopted reports whether the key was derived from the seed and turned out to have a deposit on
// the chain already. Keys that were generated for an external payer do not count.
func IsAdopted(key wire.Key) bool { return HasFoundDeposit(key) && !key.External }

// HolderOf returns the key's holder as NAMESPACE/POD. It is empty if the key has none.
func HolderOf(key wire.Key) string {
	if key.Holder.Pod == "" {
		return ""
	}
	return format.PodName(key.Holder.Namespace, key.Holder.Pod)
}
