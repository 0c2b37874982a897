package events

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/internal/searchtext"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
)

func TestPoolOwnerReadsNoDetailOfAnUnknownPool(t *testing.T) {
	t.Parallel()
	owner := &access.Caller{Role: access.RoleViewer, Pools: []string{"demo"}}
	ofPool := &fsmpb.Audit{Action: "pool.put", Object: "demo", Outcome: audit.OutcomeDone}
	require.False(t, hidesDetail(owner, ofPool))

	inUnknownFormat := &fsmpb.Audit{
		Action: "pool.leave", Object: "a/b", Detail: "demo", Outcome: audit.OutcomeDone,
	}
	require.True(t, hidesDetail(owner, inUnknownFormat))
}

// importByKim returns a record that has an author and a detail.
func importByKim(hidden bool) record {
	return record{Audit: &fsmpb.Audit{
		Action: "key.import", Object: "0xab", Detail: "from-lido", Outcome: audit.OutcomeDone,
		Caller: &fsmpb.Caller{Name: "kim", Role: "admin"},
	}, detailHidden: hidden}
}

func TestSearchMatchesNoHiddenDetailOrAuthor(t *testing.T) {
	t.Parallel()
	rd := newReader(fsmtest.New("c").View(), &access.Caller{})
	for _, search := range []string{"lido", "kim"} {
		require.True(t, importByKim(false).mentions(rd, searchtext.Parse(search)), search)
		require.False(t, importByKim(true).mentions(rd, searchtext.Parse(search)), search)
	}
}

func TestRowSaysNothingAboutHiddenAuthors(t *testing.T) {
	t.Parallel()
	rd := newReader(fsmtest.New("c").View(), &access.Caller{})
	row := &rowBuilder{objects: map[string]bool{}}
	row.add(rd, importByKim(true))
	require.Empty(t, row.finish().By)
}
