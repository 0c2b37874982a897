package events

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestSummarySaysWhatHappened(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ action, object, detail, summary, note string }{
		{"pool.pod", "a/b", "demo, UID u: ready and attesting", "a/b began to attest for pool demo", ""},
		{"pool.pod", "a/b", "demo, UID u: ready: failed", "a/b does not attest for pool demo", ""},
		{"pool.pod", "a/b", "demo, UID u: new state", "The state of a/b in pool demo changed", ""},
		{"allocation.grant", "a/b", "2 keys, UID u, fence 3, remote signer; ordinals 5-6", "a/b got 2 keys", "remote " +
			"signer"},
		{"signing.pause", "all", "a, UID b", "Signing was paused for all keys", "a, UID b"},
		{"project.create", "{keys}", "", "Project {keys} was created", ""},
		{
			"pool.revert", "a", "fee recipient 0x01, was none", "A restore changed the addresses of pool a",
			"fee recipient 0x01, was none",
		},
		{"future.action", "x", "y", "future.action: x", "y"},
	} {
		r := record{Audit: &fsmpb.Audit{
			Action: tc.action, Object: tc.object, Detail: tc.detail, Outcome: audit.OutcomeDone,
		}}
		require.Equal(t, tc.summary, r.summary(nil))
		require.Equal(t, tc.note, r.extraDetail(detailOf(r.Audit)))
	}
}

func TestSummaryRevealsNoHiddenDetail(t *testing.T) {
	t.Parallel()
	for _, name := range auditaction.Names() {
		action := auditaction.Named(name)
		if strings.HasPrefix(action.Sentence(), auditaction.MarkMember) {
			continue
		}
		for _, detail := range []string{"77 keys, UID u", "p77, UID u: ready"} {
			r := record{Audit: &fsmpb.Audit{Action: action.Name(), Object: "a/b", Detail: detail}, detailHidden: true}
			require.NotRegexp(t, "77|ready|[{}]", r.summary(nil))
		}
	}
}

func TestPoolOwnerReadsOnlyItsDetails(t *testing.T) {
	t.Parallel()
	owner := &access.Caller{Role: access.RoleViewer, Pools: []string{"demo"}}
	for _, tc := range []struct{ action, detail, outcome, summary string }{
		{"pool.pod", "demo, UID u: failed", audit.OutcomeDone, "a/b does not attest for pool demo"},
		{"pool.leave", "demo, UID u", audit.OutcomeDone, "a/b left pool demo"},
		{"pool.pod", "demo2, UID demo, UID u: failed", audit.OutcomeDone, "The state of a/b in a shared pool changed"},
		{"pool.leave", "other, UID u", audit.OutcomeDone, "a/b left a shared pool"},
		{"allocation.grant", "2 keys, UID u", audit.OutcomeDone, "a/b got some keys"},
		{"pool.pod", "demo, UID u", audit.Refused("x"), "The request pool.pod was rejected for a/b"},
	} {
		a := &fsmpb.Audit{Action: tc.action, Object: "a/b", Detail: tc.detail, Outcome: tc.outcome}
		r := record{Audit: a, detailHidden: hidesDetail(owner, a)}
		require.Equal(t, tc.summary, r.summary(nil))
		require.Equal(t, !strings.HasSuffix(tc.summary, "pool demo"), r.detailHidden, tc.summary)
	}
}
