package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func TestRestoreHasASafeSideForEveryOperatorField(t *testing.T) {
	t.Parallel()
	// These messages only record progress, or are harmless as a whole.
	leftOut := []protoreflect.Name{"UserKey", "CloudKey", "CloudAction", "ClusterHealth", "DisputedCloud", "Rsync"}
	seen := map[protoreflect.Name]bool{}
	var visit func(protoreflect.MessageDescriptor)
	visit = func(m protoreflect.MessageDescriptor) {
		if seen[m.Name()] || slices.Contains(leftOut, m.Name()) {
			return
		}
		seen[m.Name()] = true
		for i := range m.Fields().Len() {
			f := m.Fields().Get(i)
			if !m.IsMapEntry() {
				require.NotZero(t, declaredSide(f), "declare the option (side) of "+
					"%s in fsm.proto: it says what a restore must do if an operator has changed "+
					"the field since the backup; the enum Side explains each value", f.FullName())
			}
			// The side of a pool's setting holds for its whole value.
			if f.Message() != nil && m.Name() != "PoolSettings" {
				visit(f.Message())
			}
		}
	}
	for _, root := range []proto.Message{&fsmpb.PoolSettings{}, &fsmpb.Object{}, &fsmpb.Token{}, &fsmpb.Secret{}} {
		visit(root.ProtoReflect().Descriptor())
	}
}

func TestRestoreSupportsTheSidesOfAllPoolSettings(t *testing.T) {
	t.Parallel()
	fields := (&fsmpb.PoolSettings{}).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		fits := map[fsmpb.Side]bool{
			fsmpb.Side_SIDE_NEITHER:  true,
			fsmpb.Side_SIDE_HARMLESS: true,
			fsmpb.Side_SIDE_HELD:     true,
			fsmpb.Side_SIDE_COMMON:   f.IsList(),
			fsmpb.Side_SIDE_STRICTER: f.Kind() == protoreflect.BoolKind,
		}
		require.True(t, fits[sideOf(f)], "narrowSettings cannot execute the side of %s", f.Name())
	}
}

// A safe side says which value a restore keeps if two states differ. A member that replays an old
// restore must decide it in the same way.
func TestRestoreSidesOfReleasedFieldsNeverChange(t *testing.T) {
	t.Parallel()
	for _, released := range []struct {
		message proto.Message
		side    fsmpb.Side
		fields  string
	}{
		{&fsmpb.PoolSettings{}, fsmpb.Side_SIDE_NEITHER, "fee_recipient withdrawal_address bidding"},
		{&fsmpb.PoolSettings{}, fsmpb.Side_SIDE_COMMON, "namespaces"},
		{&fsmpb.PoolSettings{}, fsmpb.Side_SIDE_STRICTER, "no_keystores pause_on_slashing"},
		{&fsmpb.PoolSettings{}, fsmpb.Side_SIDE_HELD, "external compounding amount_gwei max_keys copies shared_keys"},
		{&fsmpb.PoolSettings{}, fsmpb.Side_SIDE_HARMLESS, "gas_limit graffiti groups"},
		{&fsmpb.Token{}, fsmpb.Side_SIDE_ALIKE, "role namespaces projects pools cloud user pod max_keys"},
		{&fsmpb.Token{}, fsmpb.Side_SIDE_STRICTER, "expires_wall_ms suspended revoked"},
		{&fsmpb.Token{}, fsmpb.Side_SIDE_HARMLESS, "name"},
		{&fsmpb.Token{}, fsmpb.Side_SIDE_DERIVED, "id sha256 created_wall_ms created_by extended_wall_ms"},
		{&fsmpb.Identity{}, fsmpb.Side_SIDE_ALIKE, "email subject group"},
		{&fsmpb.Identity{}, fsmpb.Side_SIDE_STRICTER, "suspended"},
	} {
		fields := released.message.ProtoReflect().Descriptor().Fields()
		for name := range strings.FieldsSeq(released.fields) {
			field := fields.ByName(protoreflect.Name(name))
			require.Equal(t, released.side, sideOf(field), field.FullName())
		}
	}
}

func TestReleasedSettingsKeepTheirEffectOnPayments(t *testing.T) {
	t.Parallel()
	paying := &fsmpb.PoolSettings{External: true, WithdrawalAddress: []byte{1}, Compounding: true, AmountGwei: 1}
	all := &fsmpb.PoolSettings{
		Namespaces: []string{"a"}, MaxKeys: 1, Copies: 1, SharedKeys: 1,
		FeeRecipient: []byte{1}, GasLimit: 1, Graffiti: "a", Bidding: &fsmpb.Bidding{},
		Groups: []string{"a"}, PauseOnSlashing: true, NoKeystores: true,
	}
	proto.Merge(all, paying)
	got := paymentSettings(all)
	require.True(t, proto.Equal(paying, got), "expected only %v, got %v", paying, got)
}

// paymentSettings leaves out limits, so only paysOtherwise can notice that one was raised.
func TestRaisedPoolLimitCountsAsAPaymentChange(t *testing.T) {
	t.Parallel()
	examples := map[protoreflect.Name]struct{ was, raised *fsmpb.PoolSettings }{
		"namespaces": {
			&fsmpb.PoolSettings{Namespaces: []string{"a"}}, &fsmpb.PoolSettings{Namespaces: []string{"a", "b"}},
		},
		"max_keys":    {&fsmpb.PoolSettings{MaxKeys: 1}, &fsmpb.PoolSettings{MaxKeys: 2}},
		"copies":      {&fsmpb.PoolSettings{Copies: 1}, &fsmpb.PoolSettings{}},
		"shared_keys": {&fsmpb.PoolSettings{SharedKeys: 1}, &fsmpb.PoolSettings{SharedKeys: 2}},
	}
	fields := new(fsmpb.PoolSettings).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		field := fields.Get(i)
		example, exists := examples[field.Name()]
		isLimit := proto.GetExtension(field.Options(), fsmpb.E_Payment) == fsmpb.Payment_PAYMENT_LIMIT
		require.Equal(t, isLimit, exists, "%s needs an example if, and only if, it is a limit", field.Name())
		if isLimit {
			require.True(t, paysOtherwise(example.raised, example.was), field.Name())
			require.False(t, paysOtherwise(example.was, example.raised), field.Name())
		}
	}
}

func TestRestoreKeepsTheCommonElementsOfLists(t *testing.T) {
	t.Parallel()
	groups := func(s *fsmpb.PoolSettings) protoreflect.List {
		return s.ProtoReflect().Mutable(s.ProtoReflect().Descriptor().Fields().ByName("groups")).List()
	}
	s := &fsmpb.PoolSettings{Groups: []string{"a", "b", "c"}}
	keepCommon(groups(s), groups(&fsmpb.PoolSettings{Groups: []string{"d", "c", "b"}}))
	require.Equal(t, []string{"b", "c"}, s.GetGroups())
}

func TestRestoreKeepsTheCommonPermissions(t *testing.T) {
	t.Parallel()
	parse := func(text string) *fsmpb.UserPermission {
		if text == "" {
			return nil
		}
		p := &fsmpb.UserPermission{}
		require.NoError(t, prototext.Unmarshal([]byte(`resources: "pods" `+text), p))
		return p
	}
	for _, c := range [][3]string{
		{`verbs: "*"`, `verbs: "get"`, `verbs: "get"`},
		{`verbs: "get"`, `verbs: "*"`, `verbs: "get"`},
		{`verbs: "get"`, `verbs: "list"`, ``},
		{`verbs: "get"`, `verbs: "get" namespace: "a"`, `verbs: "get" namespace: "a"`},
		{`verbs: "get" namespace: "a"`, `verbs: "get"`, `verbs: "get" namespace: "a"`},
		{`verbs: "get" namespace: "a"`, `verbs: "get" namespace: "b"`, ``},
		{`verbs: "get"`, `verbs: "get" resource_names: "a"`, `verbs: "get" resource_names: "a"`},
		{`verbs: "get" resource_names: "a"`, `verbs: "get" resource_names: "b"`, ``},
		{`verbs: "get"`, `verbs: "get" users: "ann"`, `verbs: "get" users: "ann"`},
		{`verbs: "get" groups: "ops"`, `verbs: "get" users: "ann"`, ``},
		{`verbs: "get"`, `verbs: "get" api_groups: "apps"`, ``},
		{`verbs: "get" api_groups: "*"`, `verbs: "get"`, `verbs: "get" api_groups: ""`},
	} {
		got := commonPermission(parse(c[0]), parse(c[1]))
		require.True(t, proto.Equal(parse(c[2]), got), "%q: %v", c, got)
	}
}

// restoreAndConfirm restores a state over the running one.
func (r *replica) restoreAndConfirm(backup *View) {
	r.t.Helper()
	r.restoreBackup(hexName(orderKey(r.index)), snapshot(r.t, backup), MaxStagePart)
	r.ok(&fsmpb.BeginSession{NodeId: "n1"})
	r.confirmChoosing(false)
}

// confirmChoosing supplies what a restore needs, and confirms it.
func (r *replica) confirmChoosing(keepFeeRecipients bool) {
	r.t.Helper()
	r.confirmSaying(keepFeeRecipients, "")
}

// confirmSaying is confirmChoosing with the text that the leader gives the audit record.
func (r *replica) confirmSaying(keepFeeRecipients bool, detail string) {
	r.t.Helper()
	word := proof()
	word.Detail = detail
	r.ok(&fsmpb.SettleAccount{
		ChainId:   1,
		Account:   testAccount(1).GetAddress(),
		NextNonce: 5 + r.View().Meta().GetNextDeposit(),
	})
	r.ok(search(0, r.View().Meta().GetNextIndex()+100, true))
	r.ok(&fsmpb.ConfirmRestore{
		Number: r.View().Meta().GetRestore().GetNumber(), Proof: word, KeepFeeRecipients: keepFeeRecipients,
	})
}

func TestRestoreUndoesTheDeletionOfACloudOnRequest(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.describe("p", "c", "r")
	before := r.act(instantiate, "p", "c").GetPlan()
	backup := r.View()
	r.restoreAndConfirm(backup)
	require.Nil(t, r.View().Cloud("p", "c").GetDisputed(), "a cloud that is the same in both states")
	r.act(terminate, "p", "c")
	r.see(fsmpb.CertificateObservation_KIND_REMOVED, "p", "c", "r")
	r.ok(&fsmpb.DeleteObject{Object: testCloud("p", "c")})

	r.restoreAndConfirm(backup)
	require.Equal(t, []string{WithheldAll}, r.View().Cloud("p", "c").GetDisputed().GetWithheld())
	r.see(fsmpb.CertificateObservation_KIND_REMOVED, "p", "c", "r")
	c := r.act(instantiate, "p", "c")
	require.Nil(t, c.GetDisputed())
	require.Equal(t, rightsOf(before, []string{"k"}), rightsOf(c.GetPlan(), []string{"k"}))
}

func TestDisputedCloudKeepsNamespaceAndStricterLimits(t *testing.T) {
	t.Parallel()
	const enforce = "pod-security.kubernetes.io/enforce"
	r := newReplica(t)
	r.describe("p", "c", "r")
	change := func(action fsmpb.ActOnCloud_Action, level string, life uint32) {
		o := testCloud("p", "c")
		o.GetCloud().Labels = map[string]string{enforce: level}
		o.GetCloud().ExpirationSeconds = life
		r.ok(&fsmpb.PutObject{Object: o, Replace: true})
		r.act(action, "p", "c")
	}
	change(instantiate, "restricted", 0)
	backup := r.View()
	change(update, "privileged", 600)
	r.restoreAndConfirm(backup)
	c := r.View().Cloud("p", "c")
	require.Equal(t, "restricted", PlannedSettings(c).GetLabels()[enforce])
	require.EqualValues(t, 600, PlannedSettings(c).GetExpirationSeconds())
	require.Equal(t, []string{"expiration"}, c.GetDisputed().GetWithheld())

	require.True(t, WithholdsParts(r.act(terminate, "p", "c")))
	require.True(t, IsKept(r.View().KubernetesCluster("cp", "k"), "ns", c.GetGeneration()))
	require.True(t, WithholdsParts(r.act(terminate, "p", "c")), "a repetition")
}

func TestPoolIsDisputedUntilItIsApplied(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("a")
	r.putPool("same")
	backup := r.View()
	r.ok(&fsmpb.DeletePool{Name: "a"})
	for range 2 {
		r.restoreAndConfirm(backup)
		require.False(t, AllowsNamespace(r.View().Pool("a"), "ns"))
		require.True(t, r.View().Pool("a").GetDisputed().GetDeleted())
		require.Nil(t, r.View().Pool("same").GetDisputed())
	}
	r.ok(&fsmpb.PutPool{Name: "a", Settings: r.View().Pool("a").GetDisputed().GetBackup()})
	require.True(t, proto.Equal(backup.Pool("a"), r.View().Pool("a")))
}

func TestRestoreKeepsRevokedTokensRevokedAndNoOthers(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	older := r.View()
	token := &fsmpb.Token{Name: "ci", Role: "admin", Sha256: hash32(1)}
	r.ok(&fsmpb.CreateToken{Token: token})
	newer := r.View()

	r = newReplicaOf(t, "new", FeatureLevel)
	r.restoreAndConfirm(older)
	r.restoreAndConfirm(newer)
	require.False(t, r.View().Token(tokenID(token)).GetRevoked())

	r.ok(&fsmpb.RevokeToken{Id: tokenID(token)})
	r.restoreAndConfirm(newer)
	require.True(t, r.View().Token(tokenID(token)).GetRevoked())
	r.ok(&fsmpb.ConfirmToken{Id: tokenID(token)})
	require.True(t, proto.Equal(newer.Token(tokenID(token)), r.View().Token(tokenID(token))))
}

func TestRestoreDryRunChangesNothing(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.putPool("a")
	r.addFreeKeys(1)
	saved := r.View()
	r.putPool("a", func(s *fsmpb.PoolSettings) { s.Namespaces = []string{"other"} })
	before := digest(r.View())
	command := func(*View) *fsmpb.FinishRestore { return &fsmpb.FinishRestore{RemovedKeks: []string{"k"}} }
	backup, foreseen, err := r.View().ForeseeRestore(bytes.NewReader(snapshot(t, saved)),
		"c", saved.Meta().GetAppliedIndex(), command)
	require.NoError(t, err)
	require.Equal(t, before, digest(r.View()))
	require.Equal(t, digest(saved), digest(backup))
	require.Equal(t, []string{"k"}, foreseen.RemovedKEKs())
	r.restoreAndBegin("r", snapshot(t, saved))
	require.True(t, proto.Equal(r.View().Pool("a"), foreseen.Pool("a")))
}

func TestCanceledDepositIsReplacedByAnotherKey(t *testing.T) {
	t.Parallel()
	for _, level := range []uint32{HoldLevel, FeatureLevel} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			t.Parallel()
			r := newReplicaAt(t, level)
			r.putPool("a", sharedAt(1), maxKeys(1))
			r.generate(2)
			first := r.toSign()[0]
			r.signPlanned(first)
			corrected := poolSettings(2, sharedAt(1), maxKeys(1))
			r.ok(&fsmpb.PutPool{Name: "a", Settings: corrected})
			r.observe(lost, first)
			r.ok(&fsmpb.RaiseFeatureLevel{Level: FeatureLevel})
			require.Equal(t, RetiredCanceled, r.View().Key(first).GetRetiredReason())
			require.Len(t, r.toSign(), 1)
			require.Equal(t, CredentialsOf(corrected), r.View().TermsOf(r.View().Key(r.toSign()[0])).GetCredentials())
		})
	}
}

func TestLostDepositIsNotSignedWithOtherSettings(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	r.ask("a", "1", 1)
	r.generate(2)
	key := r.toSign()[0]
	r.sign(key)
	retire := r.View().RetireCanceled(key).GetRetireKeys()
	r.refused(NotPlanned, retire)
	r.observe(lost, key)
	other := signed(testAccount(1).GetNextNonce()+1, key)
	other.AmountGwei++
	sign := &fsmpb.SignDeposits{
		ChainId:  1,
		Account:  testAccount(1).GetAddress(),
		Deposits: []*fsmpb.SignedDeposit{other},
	}
	require.Error(t, r.do(sign).Err())
	r.ok(retire)
	require.Len(t, r.toSign(), 1)
	require.NotEqual(t, key, r.toSign()[0])
}
