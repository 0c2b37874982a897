package signer

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/shares"
)

func TestClientProblemsAreNoted(t *testing.T) {
	t.Parallel()
	now := time.Now()
	type findings = shares.ClientFindings
	for name, tc := range map[string]struct {
		client          client
		poolHasBuilders bool
		want            ClientNote
	}{
		"it registered without a proxy": {client{registered: true}, false, ClientNote{NeedsBuilders: true}},
		"its pool has builders":         {client{registered: true}, true, ClientNote{}},
		"it registered before this node started": {
			client{reported: now, findings: findings{Checked: true, Registers: true}},
			false,
			ClientNote{NeedsBuilders: true, ScheduleUnread: true},
		},
		"it has builders of its own": {
			client{registered: true, reported: now, findings: findings{Checked: true, HasBuilders: true}},
			false,
			ClientNote{ScheduleUnread: true},
		},
		"its proxy now reports to another node": {
			client{
				registered: true,
				reported:   now.Add(-time.Minute),
				findings:   findings{Checked: true, LacksBuilderConfig: true},
			},
			false,
			ClientNote{},
		},
		"it is Nimbus, and has its builders from flags": {
			client{reported: now, findings: findings{Checked: true, Name: Nimbus, OwnBuilders: true}},
			true,
			ClientNote{Client: Nimbus, ScheduleUnread: true},
		},
		"it shows its schedule": {
			client{reported: now, findings: findings{
				Checked: true, Name: "Lighthouse", GloasEpoch: new(uint64(7)), HezeEpoch: new(uint64(8)),
			}},
			false,
			ClientNote{Client: "Lighthouse", GloasEpoch: new(uint64(7)), HezeEpoch: new(uint64(8))},
		},
	} {
		require.Equal(t, tc.want, tc.client.note(now, tc.poolHasBuilders), name)
	}
}

func TestNimbusLacksTheBuildersThatItAccepts(t *testing.T) {
	t.Parallel()
	now := time.Now()
	c := client{reported: now, findings: shares.ClientFindings{Checked: true, Name: Nimbus, HasBuilders: true}}
	require.Contains(t, c.note(now, true).BuildersError, "only those of its flags")
	require.Empty(t, c.note(now, false).BuildersError)
}

func TestManyClientNotesHideNoPool(t *testing.T) {
	t.Parallel()
	notes := []ClientNote{{UID: "last", Pool: "small", NeedsBuilders: true}, {UID: "only", Client: "Nimbus"}}
	for i := range 1000 {
		notes = append(notes, ClientNote{
			UID: strconv.Itoa(i), Pool: "large", NeedsBuilders: true, LacksBuilderConfig: true,
		})
	}
	kept := limitNotes(notes)
	require.Len(t, kept, maxNotesOfKind+2)
	require.Equal(t, "small", kept[maxNotesOfKind].Pool)
	require.Equal(t, "Nimbus", kept[maxNotesOfKind+1].Client)
}

func TestUpdatedClientsHideNoOutdatedOne(t *testing.T) {
	t.Parallel()
	gloas, heze, never := new(uint64(8)), new(uint64(9)), new(uint64(1<<63-1))
	outdated := []ClientNote{
		{UID: "x", GloasEpoch: never, HezeEpoch: never},
		{UID: "y", GloasEpoch: gloas, HezeEpoch: never},
		{UID: "z", GloasEpoch: gloas},
	}
	var notes []ClientNote
	for i := range 1000 {
		notes = append(notes, ClientNote{UID: strconv.Itoa(i), GloasEpoch: gloas, HezeEpoch: heze})
	}
	require.Equal(t, outdated, limitNotes(append(notes, outdated...))[maxNotesOfKind:])
}

func TestRefusedSettingOfADroppedPodIsNoted(t *testing.T) {
	t.Parallel()
	now := time.Now()
	view := fsm.New().View()
	long := strings.Repeat("x", 2*maxSettingsError)
	var c clientTracker
	c.recordFindings(now, &fsmpb.Pod{Namespace: "ns", Name: "a", Uid: "1"},
		shares.ClientFindings{Registers: true, SettingsError: long})
	want := ClientNote{Namespace: "ns", Pod: "a", UID: "1", SettingsError: long[:maxSettingsError]}
	require.Equal(t, []ClientNote{want}, limitNotes(c.notes(view, now)))
	require.Empty(t, c.notes(view, now.Add(findingsValidFor)))
	require.Empty(t, c.pods)
}
