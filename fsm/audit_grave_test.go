package fsm

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

type graveCounts = map[string]uint64

func addressOf(b byte) []byte { return bytes.Repeat([]byte{b}, addressLength) }

func feesTo(b byte) poolOption { return func(s *fsmpb.PoolSettings) { s.FeeRecipient = addressOf(b) } }

// requireCounted runs the steps, and requires that they add exactly these counts.
func (r *replica) requireCounted(want graveCounts, steps func()) {
	r.t.Helper()
	before := r.View()
	steps()
	added := r.View().GraveChanges()
	for kind, n := range before.GraveChanges() {
		added[kind] -= n
	}
	maps.DeleteFunc(added, func(_ string, n uint64) bool { return n == 0 })
	require.Equal(r.t, want, added)
}

func (r *replica) newestDetailOf(action string) string {
	for _, a := range slices.Backward(collectRows(r.View().Audit(0))) {
		if a.GetAction() == action {
			return a.GetDetail()
		}
	}
	return ""
}

func TestGraveChangeOfAPoolHasTheFormerAddress(t *testing.T) {
	t.Parallel()
	longLists := func(s *fsmpb.PoolSettings) {
		for i := range MaxTokenLimits {
			s.Namespaces = append(s.Namespaces[:i], fmt.Sprintf("namespace-of-a-customer-%d", i))
		}
	}
	compounding := func(s *fsmpb.PoolSettings) { s.Compounding = true }
	fees := graveCounts{"fee-recipient": 1}
	both := graveCounts{"fee-recipient": 1, "withdrawal-address": 1}
	one := audit.Address(addressOf(1))
	two := audit.Address(addressOf(2))
	for name, c := range map[string]struct {
		from, to *fsmpb.PoolSettings
		deleted  bool
		counted  graveCounts
		former   [2]string
	}{
		"fees":           {poolSettings(1, feesTo(2)), poolSettings(1, feesTo(3)), false, fees, [2]string{two}},
		"first fees":     {poolSettings(1), poolSettings(1, feesTo(3)), false, fees, [2]string{"none"}},
		"no more fees":   {poolSettings(1, feesTo(2)), poolSettings(1), false, fees, [2]string{two}},
		"created again":  {poolSettings(1, feesTo(2)), poolSettings(4), true, both, [2]string{two, one}},
		"long lists":     {poolSettings(1, feesTo(2)), poolSettings(4, longLists), false, both, [2]string{two, one}},
		"other settings": {poolSettings(1), poolSettings(1, compounding), false, graveCounts{}, [2]string{}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			r.requireCounted(graveCounts{}, func() { r.ok(&fsmpb.PutPool{Name: "a", Settings: c.from}) })
			if c.deleted {
				r.ok(&fsmpb.DeletePool{Name: "a"})
			}
			r.requireCounted(c.counted, func() {
				r.ok(&fsmpb.PutPool{Name: "a", Settings: c.to})
				r.ok(&fsmpb.PutPool{Name: "a", Settings: c.to})
			})
			got, ok := audit.ParsePool(r.newestDetailOf("pool.put"))
			require.True(t, ok)
			require.Equal(t, c.former[0], got.FormerFeeRecipient)
			require.Equal(t, c.former[1], got.FormerWithdrawal)
			require.Equal(t, c.to.GetNamespaces()[0], got.Namespaces[0])
		})
	}
}

func TestGraveChangeOfTheDefaultPool(t *testing.T) {
	t.Parallel()
	// A step is a member with its withdrawal, which may be empty, or the removal of a member.
	for name, c := range map[string]struct{ steps, former string }{
		"a restart":             {"n1=0x01:0xA n1=0x01:0xB", "0xA"},
		"from BLS":              {"n1=bls n1=0x02:0xB", "bls"},
		"a new member":          {"n1=0x01:0xA n2=0x01:0xB", "0xA"},
		"no deposits meanwhile": {"n1=0x01:0xA n1= n1=0x01:0xB", "0xA"},
		"replaced members":      {"n1=0x01:0xA n2= n1 n2=0x01:0xB", "0xA"},
		"the same address":      {"n1= n1=0x01:0xA n2=0x01:0xA n1= n1=0x02:0xA", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplica(t)
			for step := range strings.FieldsSeq(c.steps) {
				id, to, stays := strings.Cut(step, "=")
				m := &fsmpb.Member{NodeId: id, RaftAddress: id}
				if to != "" {
					m.DepositSettings = "network=n withdrawal=" + to
				}
				r.ok(&fsmpb.SetMember{Member: m})
				if !stays {
					r.ok(&fsmpb.RemoveMember{NodeId: id})
				}
			}
			_, former, _ := strings.Cut(r.newestDetailOf("member.set"), audit.FormerWithdrawal)
			require.Equal(t, c.former, former)
			require.EqualValues(t, min(len(c.former), 1), r.View().GraveChanges()["withdrawal-address"])
		})
	}
}

func TestGraveChangeOfAKey(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.unused(2)
	r.putPool("a", feesTo(2))
	r.putPool("b", feesTo(3))
	two := audit.Address(addressOf(2))

	r.requireCounted(graveCounts{"key-move": 2}, func() {
		r.ok(&fsmpb.MoveKeys{Pool: "a", Pubkeys: keys})
		r.ok(&fsmpb.MoveKeys{Pool: "a", Pubkeys: keys})
	})
	require.Equal(t, "default to a; fee recipient "+two+", was none", r.newestDetailOf("key.move"))

	r.requireCounted(graveCounts{"key-export": 1}, func() {
		r.ok(&fsmpb.ExportKeys{Pubkeys: keys[:1], ExportId: "e", Force: true})
	})
	require.Equal(t, "e; from pool a", r.newestDetailOf("key.export"))

	r.requireCounted(graveCounts{"key-move": 1}, func() {
		returning := &fsmpb.ImportedKey{Pubkey: keys[0], Sealed: ciphertextUnder(1, "secret")}
		r.ok(&fsmpb.ImportKeys{Pool: "b", Keys: []*fsmpb.ImportedKey{returning}})
	})
	require.Equal(t, "a to b; fee recipient "+audit.Address(addressOf(3))+", was "+two, r.newestDetailOf("key.move"))
}

func TestGraveChangeOfCredentialsOnTheChain(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	key := r.unused(1)[0]
	observe := func(prefix byte) {
		v := &fsmpb.Validator{Pubkey: key, Status: "active_ongoing", Credentials: make([]byte, rootLength)}
		v.Credentials[0] = prefix
		r.ok(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{v}})
	}
	r.requireCounted(graveCounts{}, func() { observe(0) })
	r.requireCounted(graveCounts{"withdrawal-address": 1}, func() {
		observe(1)
		observe(1)
		observe(2)
	})
	require.Regexp(t, "^withdrawal credentials 0x010+, was 0x0+$", r.newestDetailOf("key.credentials"))
}

func TestGraveChangeOfTokens(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.requireCounted(graveCounts{"admin-token": 1}, func() {
		for _, role := range []string{"admin", "admin", "operator", "viewer"} {
			r.ok(&fsmpb.CreateToken{Token: &fsmpb.Token{Name: "t", Role: role, Sha256: sumOf([]byte(role))}})
		}
	})
}

func TestGraveChangesOutlastRestoresAndSnapshots(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	keys := r.unused(1)
	r.putPool("a", feesTo(1))
	r.putPool("a", feesTo(2))
	r.putPool("unchanged")
	backup := snapshot(t, r.View())
	r.putPool("a", feesTo(3))
	r.ok(&fsmpb.MoveKeys{Pool: "a", Pubkeys: keys})

	r.requireCounted(graveCounts{"restore": 1}, func() { r.restoreBackup("r1", backup, 1<<20) })
	require.Equal(t, audit.AddressChange("fee recipient", addressOf(3), addressOf(2)), r.newestDetailOf("pool.revert"))

	restarted := New()
	require.NoError(t, restarted.Restore(bytes.NewReader(snapshot(t, r.View()))))
	require.Equal(t, r.View().GraveChanges(), restarted.View().GraveChanges())

	empty := newReplicaOf(t, "new", FeatureLevel)
	empty.requireCounted(graveCounts{"restore": 1}, func() { empty.restoreBackup("r2", backup, 1<<20) })
}
