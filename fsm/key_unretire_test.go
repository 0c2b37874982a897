package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (r *replica) unretirementOf(key []byte) *fsmpb.UnretireKey {
	return &fsmpb.UnretireKey{Pubkey: key, Fence: r.View().Key(key).GetFence()}
}

func (r *replica) importedKey() []byte {
	r.t.Helper()
	r.importFree(pubkey(100))
	return pubkey(100)
}

func (r *replica) paidKey() []byte { return r.addFreeKeys(1)[0] }

func TestUnretiringEndsLikeAnImport(t *testing.T) {
	t.Parallel()
	for name, add := range map[string]func(*replica) []byte{
		"imported": (*replica).importedKey,
		"derived":  (*replica).paidKey,
		"shared":   (*replica).sharedKey,
		"paid by another party": func(r *replica) []byte {
			r.offering(1).payOffers(100, ownersCredentials, 0)
			return offered(0)
		},
		"imported without a deposit": func(r *replica) []byte {
			r.readsChain()
			r.importNew(pubkey(100))
			r.ok(&fsmpb.ObserveImports{Missing: pubkeys(100, 1)})
			return pubkey(100)
		},
		"paused, and in a pod": func(r *replica) []byte {
			key := r.paidKey()
			r.ask("a", "1", 1)
			r.pauseFor(KeyTarget(key))
			return key
		},
	} {
		for _, level := range []uint32{NetworkChangeLevel, DefaultsLevel} {
			t.Run(fmt.Sprint(name, ", retired at level ", level), func(t *testing.T) {
				t.Parallel()
				r := newReplicaAt(t, level)
				twin := newReplicaAt(t, level)
				var key []byte
				for _, each := range []*replica{r, twin} {
					key = add(each)
					each.retireByForce(key)
					each.ok(&fsmpb.RaiseFeatureLevel{Level: DefaultsLevel})
				}
				require.True(t, r.View().CanUnretire(r.View().Key(key)))
				records := r.recordsOf(r.unretirementOf(key))
				require.Equal(t, Imported{true}, twin.importNew(key))

				require.Equal(t, "key.unretire", records[0].GetAction())
				require.True(t, IsQuarantinedSinceImport(r.View().Key(key)))
				require.Equal(t, digestWithoutAudit(twin.View()), digestWithoutAudit(r.View()))
				require.NoError(t, r.View().Check())
			})
		}
	}
}

func TestUnretiredKeyWaitsForThePodWithItsKeystore(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.importedKey()
	r.ask("a", "1", 1)
	r.retireByForce(key)
	r.ok(r.unretirementOf(key))
	r.confirm(key, 0)
	require.Nil(t, r.ask("b", "1", 1).Allocation)
	r.ok(confirmStop("a", "1", 0))
	require.Equal(t, [][]byte{key}, r.keysOf("b"))
}

func TestLateUnretirementSparesALaterRetirement(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.importedKey()
	r.retireByForce(key)
	late := r.unretirementOf(key)
	r.ok(late)
	r.confirm(key, 0)
	require.Empty(t, r.recordsOf(late))
	r.retireByForce(key)
	r.refused(StaleFence, late)
	r.refused(NotFound, r.unretirementOf(pubkey(999)))
}

func TestUnretiringIsRefused(t *testing.T) {
	t.Parallel()
	withStatus := func(status string) func(*replica) []byte {
		return func(r *replica) []byte {
			key := r.importedKey()
			r.retireByForce(key)
			r.observeStatus(key, status)
			return key
		}
	}
	after := func(add func(*replica) []byte, change func(*replica, []byte)) func(*replica) []byte {
		return func(r *replica) []byte {
			key := add(r)
			change(r, key)
			return key
		}
	}
	planned := func(r *replica) []byte {
		r.ask("a", "1", 1)
		r.generate(1)
		return r.toSign()[0]
	}
	for name, test := range map[string]struct {
		reason string
		add    func(*replica) []byte
	}{
		"erased": {"key-erased", after(withStatus("withdrawal_done"), func(r *replica, key []byte) {
			r.ok(erasureOf(key))
		})},
		"exported": {"unretire-exported", after((*replica).importedKey, func(r *replica, key []byte) {
			r.exportAs("e", key)
		})},
		"exited": {"unretire-other-reason", after((*replica).paidKey, func(r *replica, key []byte) {
			r.retire(RetiredExited, key)
		})},
		"exited since":  {"unretire-ended", withStatus("exited_unslashed")},
		"slashed since": {"unretire-ended", withStatus("active_slashed")},
		"front-run": {"unretire-front-run", after((*replica).paidKey, func(r *replica, key []byte) {
			r.retire(RetiredForeign, key)
		})},
		"front-run at an old level": {"unretire-front-run", after((*replica).paidKey, func(r *replica, key []byte) {
			r.ok(&fsmpb.RetireKeys{Pubkeys: [][]byte{key}, Reason: RetiredOperator, Detail: FrontRun + "seen"})
		})},
		"front-run unnoticed": {"unretire-front-run", after((*replica).paidKey, func(r *replica, key []byte) {
			r.retireByForce(key)
			r.ok(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{
				{Pubkey: key, Status: "active_ongoing", Credentials: ownersCredentials},
			}})
		})},
		"unsigned deposit": {"unretire-unpaid", planned},
		"pending deposit":  {"unretire-unpaid", after(planned, func(r *replica, key []byte) { r.sign(key) })},
		"offered": {"unretire-unpaid", func(r *replica) []byte {
			r.offering(1)
			return offered(0)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			key := test.add(r)
			r.retireByForce(key) // It cannot replace an earlier reason.
			was := r.View().Key(key)
			require.False(t, r.View().CanUnretire(was))
			refusal := r.do(r.unretirementOf(key)).Refusal
			require.NotNil(t, refusal)
			require.Contains(t, refusal.Detail, test.reason)
			require.True(t, proto.Equal(was, r.View().Key(key)))
		})
	}
}

func TestOperatorsReasonCannotPreventUnretiring(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := [][]byte{r.paidKey(), r.importedKey()}
	r.ok(&fsmpb.RetireKeys{Pubkeys: keys, Reason: RetiredOperator, Detail: FrontRun + "invented"})
	r.observeStatus(keys[0], "active_ongoing")
	for _, key := range keys {
		r.ok(r.unretirementOf(key))
		require.True(t, r.View().Key(key).GetReturned())
	}
}

func TestKeyOfADeletedPoolIsUnretiredAfterAMove(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.importedKey()
	r.putPool("a")
	r.ok(&fsmpb.MoveKeys{Pubkeys: [][]byte{key}, Pool: "a"})
	r.retireByForce(key)
	r.ok(&fsmpb.DeletePool{Name: "a"})
	r.refused(WrongState, r.unretirementOf(key))
	r.ok(&fsmpb.MoveKeys{Pubkeys: [][]byte{key}})
	r.ok(r.unretirementOf(key))
	r.requireKeys(DefaultPool, stateQuarantined, key)
}

func TestRestoreNeverUnretiresAnExportedKey(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.importedKey()
	r.retireByForce(key)
	backup := r.View()
	r.ok(r.unretirementOf(key))
	r.restoreAndConfirm(backup)
	require.Equal(t, [][]byte{key}, r.View().Meta().GetRestore().GetFirstDiscardedImports())

	r.ok(r.unretirementOf(key))
	r.confirm(key, 0)
	r.exportAs("e", key)
	r.restoreAndConfirm(backup)
	r.refused(WrongState, r.unretirementOf(key))
}

func TestUnretiringNeedsItsFeatureLevel(t *testing.T) {
	t.Parallel()
	r := newReplicaAt(t, NetworkChangeLevel)
	key := r.importedKey()
	r.retireByForce(key)
	r.refused(FeatureRefused, r.unretirementOf(key))
}
