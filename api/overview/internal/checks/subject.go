package checks

import (
	"cmp"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts"
)

// maxWideSubjects is how many pools or members of one code are named after the first [MaxPerCode]
// subjects. Many failing pods of one customer thus do not hide another customer.
const maxWideSubjects = 100

// Subject is a kind of item, and whom it affects. Fields that do not apply are empty. A key is
// represented by its pool, because there are too many keys to give each a series.
type Subject struct {
	Kind                         *Kind
	Member, Pool, Namespace, Pod string
}

// CountsBySubject divides [List.Counts] by subject. Of each kind it names the [MaxPerCode] oldest
// subjects in full, so that a new fault does not end the alert of an older one. Further items count
// for their pool or member, and beyond [maxWideSubjects] of those only for their kind.
func (l *List) CountsBySubject(f *facts.Facts) map[Subject]int {
	items := slices.SortedFunc(l.For(&access.Caller{}), func(a, b *Item) int {
		return cmp.Or(cmp.Or(a.Began, a.Since).Compare(cmp.Or(b.Began, b.Since)), cmp.Compare(a.Object, b.Object))
	})
	counts := make(map[Subject]int)
	named := make(map[*Kind]int)
	for _, it := range items {
		s := subjectOf(f, it)
		if counts[s] == 0 && named[it.Kind] >= MaxPerCode {
			s = Subject{Kind: it.Kind, Member: s.Member, Pool: s.Pool}
		}
		if counts[s] == 0 && named[it.Kind] >= MaxPerCode+maxWideSubjects {
			s = Subject{Kind: it.Kind}
		}
		if counts[s] == 0 {
			named[it.Kind]++
		}
		counts[s]++
	}
	return counts
}

func subjectOf(f *facts.Facts, it *Item) Subject {
	s := Subject{Kind: it.Kind, Pool: it.Scope.NamedPool()}
	if k := keyOf(f.View, it); k != nil {
		s.Pool = f.View.PoolOf(k)
	}
	if namespace, pod, isPod := it.Scope.Pod(); isPod {
		s.Pool = cmp.Or(s.Pool, poolOfPod(f, it))
		// The names can come from a refused request, and a label that is not UTF-8 fails the scrape.
		s.Namespace = strings.ToValidUTF8(namespace, "?")
		s.Pod = strings.ToValidUTF8(cmp.Or(pod, it.Scope.Name()), "?")
	}
	for _, m := range f.Cluster.Members {
		if it.Scope.IsCluster() && (it.Object == m.ID || it.Object == m.Name) {
			s.Member = m.Name
		}
	}
	return s
}

// poolOfPod returns the pool of the pod that an item is about. A pod in several pools gets none, or
// a silence for one of them would cover the others.
func poolOfPod(f *facts.Facts, it *Item) string {
	namespace, pod, _ := it.Scope.Pod()
	switch pools := slices.Compact(f.View.PoolsOfPod(namespace, pod)); len(pools) {
	case 0:
		return it.formerPool
	case 1:
		return pools[0]
	}
	return ""
}
