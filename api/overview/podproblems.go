package overview

import (
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
)

// PodProblems returns the codes of the attention items about keys that the caller sees, by their
// object, such as NAMESPACE/POD. Unlike [Service.Attention], it omits no item when many pods have
// the same problem. Its result can be up to a second old.
//
// Deprecated: use [Service.Health], which has the items of each pod.
func (s *Service) PodProblems(c access.Caller) map[string][]string {
	codes := make(map[string][]string)
	s.currentOverview(time.Second).eachItem(&c, func(it *item) {
		if it.kind.Area() == wire.AreaKeys {
			codes[it.object] = append(codes[it.object], it.kind.Code())
		}
	})
	return codes
}
