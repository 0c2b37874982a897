package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// recordsOf applies a command, and returns the records that it wrote.
func (r *replica) recordsOf(body proto.Message) []*fsmpb.Audit {
	r.t.Helper()
	from := r.View().AuditHead().Seq + 1
	r.ok(body)
	return slices.Collect(r.View().Audit(from))
}

func TestCommandOnManyKeysWritesFewRecords(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	imports := &fsmpb.ImportKeys{}
	exits := &fsmpb.AllowExits{}
	var keys [][]byte
	var targets []*fsmpb.PauseTarget
	for i, key := range pubkeys(1000, 2*MaxPauseTargets) {
		imports.Keys = append(imports.Keys, &fsmpb.ImportedKey{Pubkey: key, Sealed: ciphertextUnder(1, "secret")})
		if i%2 == 0 { // Their ordinals form no ranges.
			keys = append(keys, key)
			targets = append(targets, KeyTarget(key))
			exits.Exits = append(exits.Exits,
				&fsmpb.AllowExits_Exit{Pubkey: key, Detail: audit.Exit(uint64(i), 7, false)})
		}
	}
	r.ok(imports)
	reason := strings.Repeat("x", maxStoredText)
	wantActions := []string{"key.import"}
	for _, step := range []struct {
		command      proto.Message
		action, text string
	}{
		{&fsmpb.PauseSigning{Targets: targets, Reason: reason}, "signing.pause", reason},
		{&fsmpb.ResumeSigning{Targets: targets}, "signing.resume", ""},
		{exits, "key.exit", "from epoch 7, signed only"},
	} {
		records := r.recordsOf(step.command)
		require.LessOrEqual(t, len(records), 5, step.action)
		var objects []string
		for _, a := range records {
			for one := range r.View().Unfold(a) {
				require.Equal(t, []string{step.action, step.text}, []string{one.GetAction(), one.GetDetail()})
				objects = append(objects, strings.TrimPrefix(one.GetObject(), "key "))
			}
		}
		require.Len(t, objects, len(keys), step.action)
		require.Equal(t, hexName(keys[500]), objects[500], step.action)
		wantActions = append(wantActions, step.action)
	}
	actionsOf := func(key []byte) (actions []string) {
		for _, a := range r.View().RecordsOfKey(r.View().Key(key)).Records {
			actions = append(actions, a.GetAction())
		}
		return actions
	}
	require.Equal(t, wantActions, actionsOf(keys[500]))
	require.Equal(t, wantActions[:1], actionsOf(pubkey(1001)))
}

func TestRecordOfSeveralExitsNamesTheValidators(t *testing.T) {
	t.Parallel()
	for level, want := range map[uint32]string{
		NetworkChangeLevel: "3 keys: from epoch 7, signed only; ordinals 1-3",
		DefaultsLevel:      "3 keys: validators 71,70,2000000 from epoch 7, signed only; ordinals 1-3",
	} {
		r := newReplicaAt(t, level)
		keys := pubkeys(100, 3)
		r.importNew(keys...)
		records := r.recordsOf(&fsmpb.AllowExits{Exits: []*fsmpb.AllowExits_Exit{
			{Pubkey: keys[2], Detail: audit.Exit(2_000_000, 7, false)},
			{Pubkey: keys[0], Detail: audit.Exit(71, 7, false)},
			{Pubkey: keys[1], Detail: audit.Exit(70, 7, false)},
		}})
		require.Len(t, records, 1)
		require.Equal(t, want, records[0].GetDetail())
		require.Equal(t, "from epoch 7, signed only", UnfoldFor(records[0], r.View().Key(keys[0])).GetDetail(),
			"a key's part names no other validator")
	}
}

func TestLongListOfExitsLosesNoValidator(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := pubkeys(1000, MaxExits)
	r.importNew(keys...)
	exits := &fsmpb.AllowExits{}
	var want, named []string
	for i, key := range keys {
		index := uint64(2_000_000 + 3*i)
		want = append(want, strconv.FormatUint(index, 10))
		exits.Exits = append(exits.Exits, &fsmpb.AllowExits_Exit{Pubkey: key, Detail: audit.Exit(index, 7, true)})
	}
	for _, a := range r.recordsOf(exits) {
		named = append(named, strings.Split(strings.Fields(a.GetDetail())[3], ",")...)
	}
	require.Equal(t, want, named)
	require.NoError(t, r.View().Check())
}

func TestImportMoveAndRetirementNameEachKey(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.ok(&fsmpb.PutPool{Name: "other", Settings: &fsmpb.PoolSettings{
		External: true, AmountGwei: 32e9, WithdrawalAddress: bytes.Repeat([]byte{1}, 20),
	}})
	keys := pubkeys(1000, 3)
	imports := &fsmpb.ImportKeys{}
	for _, key := range keys {
		imports.Keys = append(imports.Keys, &fsmpb.ImportedKey{Pubkey: key, Sealed: ciphertextUnder(1, "secret")})
	}
	for _, body := range []proto.Message{
		imports,
		&fsmpb.MoveKeys{Pubkeys: keys, Pool: "other"},
		&fsmpb.RetireKeys{Pubkeys: keys, Reason: RetiredExited},
	} {
		records := r.recordsOf(body)
		for i, key := range keys {
			require.Equal(t, hexName(key), records[i].GetObject(), "%T", body)
		}
	}
}

func TestPauseOfOneKeyKeepsItsRecord(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.addFreeKeys(2)
	const imitation = "2 keys; ordinals 1-2"
	records := r.recordsOf(&fsmpb.PauseSigning{Targets: []*fsmpb.PauseTarget{KeyTarget(keys[0])}, Reason: imitation})
	require.Len(t, records, 1)
	require.Equal(t, "key "+hexName(keys[0]), records[0].GetObject())
	require.Equal(t, imitation, records[0].GetDetail())
	require.NotContains(t, r.View().RecordsOfKey(r.View().Key(keys[1])).Records, records[0])
}

func TestPausesOfManyPodsShareRecords(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.addFreeKeys(200)
	var targets []*fsmpb.PauseTarget
	for i := range keys {
		name := fmt.Sprint("validator-", i)
		r.ask(name, name, 1)
		targets = append(targets, PodInPoolTarget(testPod(name, ""), DefaultPool))
	}
	records := r.recordsOf(&fsmpb.PauseSigning{Targets: targets, Reason: "maintenance"})
	require.Less(t, len(records), 10)
	view := r.View()
	for _, target := range targets {
		require.True(t, slices.ContainsFunc(records, view.HasObject(TargetName(target))), target)
	}
	history := view.RecordsOfKey(view.Key(keys[100])).Records
	require.Equal(t, "signing.pause", history[len(history)-1].GetAction())
	require.NotEqual(t, "signing.pause", history[len(history)-2].GetAction())
}

func TestGroupsUnfoldToEachKeysRecordsInOrder(t *testing.T) {
	t.Parallel()
	actions := []auditaction.Action{auditaction.KeyExit, auditaction.SigningPause, auditaction.KeyExport}
	rapid.Check(t, func(t *rapid.T) {
		r := newReplica(t)
		keys := r.addFreeKeys(4)
		from := r.View().AuditHead().Seq + 1
		w := beginEntry(r.store.Load().db, r.index, r.term)
		w.cmd = command(r.term, 1, &fsmpb.Tick{})
		want := map[string][]string{}
		got := map[string][]string{}
		for range rapid.IntRange(0, 30).Draw(t, "records") {
			key := rapid.SampledFrom(keys).Draw(t, "key")
			action := rapid.SampledFrom(actions).Draw(t, "action")
			detail := rapid.SampledFrom([]string{"", "a: b", "c; ordinals 1"}).Draw(t, "detail")
			if action == auditaction.KeyExport {
				w.record(action, hexName(key), detail)
			} else {
				w.recordKey(action, key, detail)
			}
			want[hexName(key)] = slices.Compact(append(want[hexName(key)], action.Name()+detail))
		}
		w.writeHeldRecords()
		w.commit()
		for a := range r.View().Audit(from) {
			for one := range r.View().Unfold(a) {
				key := strings.TrimPrefix(one.GetObject(), "key ")
				got[key] = slices.Compact(append(got[key], one.GetAction()+one.GetDetail()))
			}
		}
		require.Equal(t, want, got)
	})
}
