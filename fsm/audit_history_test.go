package fsm

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestAuditRecordsNameThePodsOfEachKey(t *testing.T) {
	t.Parallel()
	for name, draw := range map[string]func(*rapid.T) []taken{
		"commands": func(t *rapid.T) []taken { return anySequence(t).taken },
		"pools":    func(t *rapid.T) []taken { return anyPools(t).log },
		"restores": func(random *rapid.T) []taken {
			seed := rapid.Uint64().Draw(random, "seed")
			return play(t, FeatureLevel, seed, incident(seed)).r.log
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rapid.Check(t, func(t *rapid.T) { requireTrueHistories(t, draw(t)) })
		})
	}
}

// requireTrueHistories replays a log, and checks after each command that the audit records name the
// right pods for each key. After a restore, a key's history continues from the backup.
func requireTrueHistories(t *rapid.T, log []taken) {
	m := New()
	for _, e := range log {
		var batch fsmpb.Batch
		require.NoError(t, proto.Unmarshal(e.Entry, &batch))
		for _, c := range batch.GetCommands() {
			before := m.View()
			_, err := m.Apply(before.Meta().GetAppliedIndex()+1, e.Term, entry(t, c))
			require.NoError(t, err)
			after := m.View()
			if after.Meta().GetRestore().GetNumber() != before.Meta().GetRestore().GetNumber() {
				backup, err := decodeSnapshot(before.Staged())
				require.NoError(t, err)
				before = backup.view()
			}
			if recordsListKeys.holdsIn(after.Meta()) {
				requireHistoriesGrowByHolders(t, before, after, c)
			}
		}
	}
}

// requireHistoriesGrowByHolders checks that a command adds each key's holder to its history, adds
// no other pod, and removes nothing.
func requireHistoriesGrowByHolders(t *rapid.T, before, after *View, c *fsmpb.Command) {
	for k := range after.Keys(nil) {
		earlier, want := podsOnRecord(before, k.GetPubkey())
		if h := k.GetHolder(); h != nil {
			want[recordedPod{name: h.FullName(), uid: h.GetUid()}] = true
		}
		present, got := podsOnRecord(after, k.GetPubkey())
		require.Equal(t, want, got, "key %d after %v", k.GetOrdinal(), c)
		require.True(t, slices.Equal(earlier, present[:min(len(earlier), len(present))]), "key %d after %v",
			k.GetOrdinal(), c)
	}
}

func podsOnRecord(v *View, pubkey []byte) (seqs []uint64, pods map[recordedPod]bool) {
	pods = map[recordedPod]bool{}
	if v.Key(pubkey) == nil {
		return nil, pods
	}
	for _, a := range v.RecordsOfKey(v.Key(pubkey)).Records {
		if h, ok := audit.ParseHolder(a.GetDetail()); ok {
			seqs = append(seqs, a.GetSeq())
			pods[recordedPod{name: a.GetObject(), uid: h.UID}] = true
		}
	}
	return seqs, pods
}

// recordsOfKey returns the action and object of a key's records after a sequence number. The key
// itself is written as K.
func (r *replica) recordsOfKey(pubkey []byte, after uint64) (lines []string) {
	for _, a := range r.View().RecordsOfKey(r.View().Key(pubkey)).Records {
		if a.GetSeq() > after {
			lines = append(lines, a.GetAction()+" "+strings.ReplaceAll(a.GetObject(), hexName(pubkey), "K"))
		}
	}
	return lines
}

func TestKeyHistoryOfRetiredKeyEndsWithItsPod(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.addFreeKeys(2)
	start := r.View().AuditHead().Seq
	download := &fsmpb.Allocate{Pod: testPod("a", "1"), Keys: 1, Disclose: true}
	r.ok(download)
	r.ask("a", "1", 2)
	r.ok(download)
	r.retire(RetiredSlashed, keys[1])
	r.ok(download)
	r.free("a", proof(), 0)
	r.ok(download)
	r.free("a", proof(), 0)
	require.Equal(t, []string{
		"allocation.grant ns/a", "key.disclose ns/a", "key.retire K", "allocation.drop ns/a",
		"allocation.rest ns/a", "allocation.proof ns/a",
	}, r.recordsOfKey(keys[1], start))
}

func TestKeyHistoryHasOnlyPausesOfTheKey(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	pause := func(targets ...*fsmpb.PauseTarget) {
		r.ok(&fsmpb.PauseSigning{Targets: targets, Reason: "test"})
		r.ok(&fsmpb.ResumeSigning{Targets: targets})
	}
	r.ok(&fsmpb.PutPool{Name: "p", Settings: poolSettings(1)})
	pause(AllTarget())
	keys := r.addFreeKeys(2)
	r.ask("a", "1", 1)
	r.ask("b", "2", 1)
	pause(PodTarget(testPod("a", "")), PodTarget(testPod("b", "")), PoolTarget("p"),
		PoolTarget(DefaultPool), KeyTarget(keys[1]))
	r.free("a", proof(), 0)
	r.ok(&fsmpb.MoveKeys{Pubkeys: keys[:1], Pool: "p"})
	pause(PoolTarget("p"), PoolTarget(DefaultPool), KeyTarget(keys[0]), AllTarget())
	r.retire(RetiredOperator, keys[0])
	r.ok(&fsmpb.PutPool{Name: "q", Settings: poolSettings(1)})
	imported := []*fsmpb.ImportedKey{
		{Pubkey: keys[0], Sealed: ciphertextUnder(1, "k")},
		{Pubkey: pubkey(99), Sealed: ciphertextUnder(1, "k")},
	}
	r.ok(&fsmpb.ImportKeys{Keys: imported, Pool: "q"})
	pauses := slices.DeleteFunc(r.recordsOfKey(keys[0], 0), func(line string) bool {
		return !strings.HasPrefix(line, "signing.pause")
	})
	require.Equal(t, []string{
		"signing.pause pods ns/a, ns/b", "signing.pause pool default", "signing.pause pool p",
		"signing.pause key K", "signing.pause all",
	}, pauses)
	require.Equal(t, []string{"key.import K"}, r.recordsOfKey(pubkey(99), 0))
}

func TestKeyHistoryFindsAPodFromBeforeAnUpgrade(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, RevocationLevel)
	key := r.addFreeKeys(1)[0]
	r.ask("a", "1", 1)
	unlisted := r.View().AuditHead().Seq
	r.ok(&fsmpb.RaiseFeatureLevel{Level: HistoryLevel})
	r.free("a", proof(), 0)
	require.Equal(t, []string{
		"keys.generate seed", "deposit.sign K", "deposit.final K",
		"allocation.grant ns/a", "allocation.rest ns/a", "allocation.proof ns/a", "allocation.free ns/a",
	}, r.recordsOfKey(key, 0))
	require.Equal(t, unlisted, r.View().RecordsOfKey(r.View().Key(key)).Unlisted.GetSeq())
	newer := r.addFreeKeys(2)[1]
	require.Nil(t, r.View().RecordsOfKey(r.View().Key(newer)).Unlisted)
}

func TestAuditSplitsALongListOfKeys(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	var retired [][]byte
	for pair := range slices.Chunk(r.addFreeKeys(1000), 2) {
		retired = append(retired, pair[0])
	}
	r.retire(RetiredOperator, retired...)
	start := r.View().AuditHead().Seq
	held := r.ask("a", strings.Repeat("u", maxName), 500).Allocation.GetKeys()
	require.Len(t, of(records(r.View(), start), audit.ActionGrant), 3)
	for i := range retired {
		require.Equal(t, []string{"allocation.grant ns/a"}, r.recordsOfKey(held[i], start))
		require.Empty(t, r.recordsOfKey(retired[i], start))
	}
}
