package overview

import (
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/wire"
)

// AttentionOf lists the items about the given objects that the caller sees. Unlike
// [Service.Attention], it lists an item even if many other objects have the same problem. Its
// result can be up to a second old.
func (s *Service) AttentionOf(c access.Caller, objects ...string) wire.Attention {
	own := &fullOverview{stateScan: &stateScan{}}
	last := s.currentOverview(time.Second)
	for _, items := range [][]item{last.items, last.scanItems} {
		for i := range items {
			if slices.Contains(objects, items[i].object) {
				it := items[i]
				it.summedUpFor = nil
				it.standIns = nil
				own.items = append(own.items, it)
			}
		}
	}
	return own.attention(&c)
}
