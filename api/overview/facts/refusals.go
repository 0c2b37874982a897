package facts

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/signer"
)

// MergeRefusals merges the refused signing requests that the members have reported. The most
// frequent come first.
func MergeRefusals(f *Facts) []wire.SigningRefusals {
	sums := make(map[[4]string]wire.SigningRefusals)
	for m, report := range f.Reachable() {
		for _, r := range report.Refusals {
			r.Corrected = r.Corrected || correctedElsewhere(f, r, m.ID)
			key := [...]string{r.Namespace, r.Pod, r.PodUID, r.Reason}
			if other, known := sums[key]; known {
				if other.Last.After(r.Last) {
					r, other = other, r
				}
				r.First = slices.MinFunc([]time.Time{r.First, other.First}, time.Time.Compare)
				r.Count += other.Count
				r.Unverified += other.Unverified
				r.Corrected = r.Corrected && other.Corrected
			}
			sums[key] = r
		}
	}
	return slices.SortedFunc(maps.Values(sums), func(a, b wire.SigningRefusals) int {
		return cmp.Or(cmp.Compare(b.Count, a.Count), a.First.Compare(b.First))
	})
}

// Refusals returns the refused signing requests in the members' last reports.
func (r *Reports) Refusals() (all []wire.SigningRefusals) {
	for _, report := range r.All() {
		all = append(all, report.Refusals...)
	}
	return all
}

// correctedElsewhere reports whether a pod whose fee recipient one member has refused has since
// named the right recipient to another member. The other member does not know which keys were
// refused, so it cannot check that those were corrected. But a client repeats a refused request, so
// a recipient that is still wrong would be refused again.
func correctedElsewhere(f *Facts, r wire.SigningRefusals, refusedBy string) bool {
	if r.Reason != string(signer.WrongRecipient) {
		return false
	}
	isLater := func(n signer.ClientNote) bool {
		return n.Namespace == r.Namespace && n.Pod == r.Pod && n.UID == r.PodUID && n.NamedRecipient.After(r.Last)
	}
	return slices.ContainsFunc(f.Cluster.Members, func(m wire.MemberFigures) bool {
		return m.ID != refusedBy && slices.ContainsFunc(f.Reports[m.ID].Clients, isLater)
	})
}
