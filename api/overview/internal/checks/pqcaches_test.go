package checks

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/pqcache"
)

func TestItemsAboutCaches(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		report pqcache.Report
		kinds  []*Kind
		text   string
	}{
		"repaired damage": {report: pqcache.Report{Damaged: 1}},
		"one member": {
			pqcache.Report{Missing: 2, Problem: "disk is full"}, []*Kind{CachesMissing}, "2 caches.*full",
		},
		"a majority": {
			pqcache.Report{Missing: 2, WithoutMajority: 1},
			[]*Kind{CachesMissing, CachesMissing},
			"voters lacks 1 cache",
		},
		"lost before a request": {
			pqcache.Report{Missing: 1, WithoutMajority: 1, Lost: 1, LostExample: []byte{0xab}},
			[]*Kind{CachesMissing},
			"validator 0xab",
		},
		"lost after a request": {
			pqcache.Report{Missing: 1, WithoutMajority: 1, Lost: 1, LostRequested: 1, Unsaved: 1, BackupProblem: "x"},
			[]*Kind{CachesLost},
			"cannot sign",
		},
		"unwritable": {pqcache.Report{Unsaved: 4, BackupProblem: "denied"}, []*Kind{CachesUnsaved}, "4.*denied"},
		"unreadable": {pqcache.Report{BackupProblem: "denied"}, []*Kind{CachesUnsaved}, "cannot check"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := factstest.New().Facts(facts.Report{Caches: c.report})
			var kinds []*Kind
			text := ""
			for _, it := range itemsOf(t, &pqCaches, f) {
				kinds, text = append(kinds, it.Kind), it.Text
				require.False(t, it.Scope.IsVisibleTo(factstest.ViewerOfNamespace("ns")))
			}
			require.Equal(t, c.kinds, kinds)
			require.Regexp(t, c.text, text)
			f.Cluster.Members[0].State = wire.MemberStateUnreachable
			require.Empty(t, itemsOf(t, &pqCaches, f), "an old report counts")
		})
	}
}
