package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// onRecord says for each kind of command why it needs no audit record. The text is empty if it
// needs one. New kinds must be added here.
var onRecord = map[protoreflect.Name]string{
	"begin_session":    "",
	"set_member":       "",
	"remove_member":    "",
	"install_keyring":  "",
	"install_seed":     "",
	"update_keyring":   "",
	"reseal":           "", // one record for all secrets
	"allocate":         "",
	"release":          "",
	"generate_keys":    "",
	"open_account":     "",
	"sign_deposits":    "",
	"observe_deposits": "",
	"stop_account":     "",
	"resume_deposits":  "",
	"advance_nonce":    "",
	"replace_deposit":  "",
	"set_spare_keys":   "",
	"retire_keys":      "",
	"import_keys":      "",
	"confirm_stopped":  "",
	"create_token":     "",
	"revoke_token":     "",
	"extend_tokens":    "",
	"set_suspension":   "",
	"put_object":       "",
	"delete_object":    "",
	"act_on_cloud":     "",

	"install_cloud_key":    "",
	"request_certificates": "",
	"observe_certificates": "", // except for changed wait reasons
	"disclose_kubeconfig":  "",
	"identify_cluster":     "",
	"observe_cluster":      "", // except for version, expiry and the words of a reason

	"observe_pods": "",
	"renew_lease":  "", // only the start of a lease

	"clear_lost_keys": "",

	"assign_p_q_keys":      "",
	"import_p_q_key":       "",
	"observe_izar":         "",
	"store_p_q_trees":      "",
	"issue_p_q_requests":   "",
	"observe_p_q_requests": "a leader's view of the chain; only what the finalized state has is recorded",

	"drop_rejected_exit": "follows the record of the failed exit",

	"adopt_keys": "", // each key that is adopted, and the end of the search

	"raise_feature_level": "",
	"checkpoint":          "compares replicas and changes nothing",
	"set_network":         "",
	"observe_genesis":     "",
	"observe_justified":   "happens in every epoch",
	"stage_restore":       "", // the first part of a backup
	"abandon_restore":     "",
	"finish_restore":      "",
	"confirm_restore":     "",
	"allow_replacements":  "",
	"settle_account":      "",
	"confirm_token":       "",
	"record_act":          "", // that is all it does

	"allocate_to_signer": "",
	"decide_signatures":  "each signature is a decision; refusals are recorded once for each pod and reason",
	"import_history":     "",
	"confirm_chain":      "",
	"allow_exits":        "",
	"pause_signing":      "",
	"resume_signing":     "",
	"observe_activity":   "",

	"adopt_more_keys": "",
	"export_keys":     "",
	"erase_keys":      "",
	"unretire_key":    "",
	"observe_imports": "",
	"waive_deposit":   "",

	"plan_stake_change":   "",
	"sign_stake_change":   "",
	"finish_stake_change": "",

	"put_pool":        "",
	"delete_pool":     "",
	"move_keys":       "",
	"offer_keys":      "",
	"register_offers": "",
	"observe_offers":  "",
	"approve_deposit": "",
	"set_pool_pod":    "",

	"tick":               "time passes; what it ends is recorded",
	"set_deposit_status": "a leader's view of why deposits wait, for people",
	"see_final":          "a leader's view of the chain",
	"observe_validators": "a leader's view of the beacon chain; what follows from it is retire_keys",
}

func TestAuditCoversEveryCommandOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	fields := commandBodies()
	for i := range fields.Len() {
		require.Contains(t, onRecord, fields.Get(i).Name(), "is a change by this command worth an audit record?")
	}
	require.Len(t, onRecord, fields.Len())
}

func TestAuditActionsBuiltFromPartsAreDeclared(t *testing.T) {
	t.Parallel()
	for kind := range actionNames {
		for _, verb := range []string{"create", "change", "delete"} {
			action := objectAction(kind, verb)
			require.True(t, action.IsDeclared(), "undeclared action %s", action.Name())
		}
	}
	for verb := range actionTexts {
		action := cloudAction(&fsmpb.ActOnCloud{Action: verb})
		require.True(t, action.IsDeclared(), "undeclared action %s", action.Name())
	}
}

func commandBodies() protoreflect.FieldDescriptors {
	return (&fsmpb.Command{}).ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
}

// auditedState is the digest of everything whose changes must be recorded.
func auditedState(v *View) [sha256.Size]byte {
	h := sha256.New()
	for rec := range v.records() {
		rec = proto.CloneOf(rec)
		switch r := rec.GetRecord().(type) {
		case *fsmpb.Record_Audit, *fsmpb.Record_Staged, *fsmpb.Record_SigningHistory, *fsmpb.Record_SigningRefusal:
			continue
		case *fsmpb.Record_ObservedCredentials, *fsmpb.Record_SubmittedExit:
			// These rows only mirror the chain, so their changes need no audit record.
			continue
		case *fsmpb.Record_LostKeys:
			if r.LostKeys.GetCount() == 0 {
				continue
			}
		case *fsmpb.Record_Meta:
			r.Meta = &fsmpb.Meta{
				Restore:      r.Meta.GetRestore(),
				Staging:      &fsmpb.Staging{RestoreId: r.Meta.GetStaging().GetRestoreId()},
				ClusterId:    r.Meta.GetClusterId(),
				Session:      r.Meta.GetSession(),
				SessionNode:  r.Meta.GetSessionNode(),
				FeatureLevel: r.Meta.GetFeatureLevel(),
				Fence:        r.Meta.GetFence(),
				Seal:         &fsmpb.SealState{Revision: r.Meta.GetSeal().GetRevision()},
				Network:      r.Meta.GetNetwork(),
			}
		case *fsmpb.Record_DepositStatus:
			r.DepositStatus = (&fsmpb.DepositStatus{SpareKeys: r.DepositStatus.GetSpareKeys()})
			if r.DepositStatus.GetSpareKeys() == 0 {
				continue
			}
		case *fsmpb.Record_Certificate:
			r.Certificate.Code = ""
			r.Certificate.Detail = ""
			r.Certificate.SinceWallMs = 0
		case *fsmpb.Record_Allocation:
			r.Allocation.LeaseUntilMs = min(1, r.Allocation.GetLeaseUntilMs())
			r.Allocation.LeaseWaitMs = 0
		case *fsmpb.Record_Key:
			r.Key.ValidatorStatus = ""
			r.Key.ValidatorIndex = 0
			r.Key.EffectiveBalanceGwei = 0
		}
		if _, err := delimited.MarshalTo(h, rec); err != nil {
			panic(err)
		}
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// requireOnRecord checks that a command wrote an audit record if and only if it changed something.
// A refused command may write at most one.
func requireOnRecord(t rapid.TB, before *stateCopy, c *fsmpb.Command, res Result, after *stateCopy, v *View) {
	t.Helper()
	left := records(v, before.meta.GetNextAudit())
	if c.GetDecideSignatures() != nil && res.Refusal == nil {
		requireSigningRecords(t, c.GetDecideSignatures(), res, left)
		return
	}
	for _, r := range left {
		require.Equal(t, res.Refusal != nil || c.GetRecordAct().GetFailed() != "",
			r.Outcome != audit.OutcomeDone, "%v of %v", r, c)
		require.Equal(t, v.Meta().GetAppliedIndex(), r.Index)
		require.Equal(t, v.Meta().GetAppliedTerm(), r.Term)
		require.Equal(t, c.GetCaller().GetName(), r.Caller[audit.CallerName])
		require.NotEmpty(t, r.Action)
		if res.Refusal == nil && c.GetRecordAct() == nil {
			require.True(t, auditaction.Named(r.Action).IsDeclared(), "undeclared action %s", r.Action)
		}
	}
	changed := before.substance != after.substance
	switch {
	case res.Refusal != nil:
		require.LessOrEqual(t, len(left), 1)
	case changed:
		require.NotEmpty(t, left, "a change without a record: %v", c)
	case c.GetBeginSession() != nil, c.GetAdoptKeys() != nil, c.GetDiscloseKubeconfig() != nil,
		c.GetAllocate().GetDisclose(),
		c.GetGenerateKeys() != nil, c.GetReseal() != nil, c.GetRecordAct() != nil, c.GetImportHistory() != nil,
		c.GetConfirmChain() != nil:
		// The effect of these commands can be outside the compared state.
	case c.GetObserveDeposits() != nil && len(left) > 1:
		// Observations in one command can cancel each other, as an inclusion and a reorg do.
	default:
		require.Empty(t, left, "a record without a change: %v", c)
	}
	answer, _ := res.Value.(Allocated)
	disclosed := c.GetAllocate().GetDisclose() && res.Refusal == nil && answer.Withheld == nil &&
		answer.NoneLeft == nil &&
		after.requests[c.GetAllocate().GetPod().FullName()].GetPod().GetUid() != c.GetAllocate().GetPod().GetUid()
	require.Len(t, of(left, "key.disclose"), map[bool]int{true: 1}[disclosed], "%v\n%+v", c, res.Value)
}

// publicBytes are the fields of commands that may be published. All others count as secrets,
// including fields that are added later.
var publicBytes = map[protoreflect.Name]bool{
	"pubkey": true, "pubkeys": true, "account": true, "address": true, "tx_hash": true, "block_hash": true,
	"genesis_hash": true, "hash": true, "contract": true, "credentials": true, "signature": true,
	"public_key": true, "request": true,
}

// Each command gets a marker in place of its secrets. The marker must appear in no audit record.
func TestAuditRecordsContainNoSecret(t *testing.T) {
	t.Parallel()
	// The first four bytes name version 1 of the data key.
	mark := []byte("\x00\x00\x00\x01MARK-of-a-secret-that-nobody-may-see")
	r := &replica{StateMachine: New(), t: t, term: 1}
	r.ok(&fsmpb.BeginSession{NodeId: "n1", NewClusterId: "c"})
	marked := 0
	r.ok(&fsmpb.RaiseFeatureLevel{Level: FeatureLevel})
	fields := commandBodies()
	for i := range fields.Len() {
		body := (&fsmpb.Command{}).ProtoReflect().NewField(fields.Get(i)).Message()
		marked += markSecrets(body, mark)
		if f, ok := body.Interface().(*fsmpb.RaiseFeatureLevel); ok {
			f.Level = FeatureLevel // a higher one stops the node
		}
		r.do(body.Interface())
	}
	r.ok(&fsmpb.ObserveIzar{}) // The fork would end deposits.
	require.GreaterOrEqual(t, marked, 4, "the keyring, the seed, an imported key, a transaction")
	require.NotNil(t, r.View().Secret(SecretSeed), "accepted with its mark")
	require.NotNil(t, r.View().Secret(SecretKeyring), "accepted with its mark")
	r.ok(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey(1), Sealed: mark}}})
	r.ok(&fsmpb.OpenAccount{Account: testAccount(1)})
	r.generate(3)
	r.ask("a", "1", 1)
	s := signed(5, r.toSign()[0])
	s.Attempt.Raw = mark
	r.ok(&fsmpb.SignDeposits{ChainId: 1, Account: testAccount(1).GetAddress(), Deposits: []*fsmpb.SignedDeposit{s}})
	text := fmt.Sprintf("%+v", records(r.View(), 0))
	require.Contains(t, text, "seed.install")
	for _, form := range []string{
		string(mark[4:]), hex.EncodeToString(mark), strings.ToUpper(hex.EncodeToString(mark)),
		base64.StdEncoding.EncodeToString(mark)[:40],
	} {
		require.NotContains(t, text, form)
	}
}

// markSecrets fills a message, with the mark in place of secrets, and counts the marks.
func markSecrets(m protoreflect.Message, mark []byte) (marks int) {
	for i := range m.Descriptor().Fields().Len() {
		f := m.Descriptor().Fields().Get(i)
		secret := f.Kind() == protoreflect.BytesKind && !publicBytes[f.Name()]
		switch {
		case f.IsMap():
		case f.IsList() && f.Kind() == protoreflect.MessageKind:
			marks += markSecrets(m.Mutable(f).List().AppendMutable().Message(), mark)
		case f.IsList() && secret:
			m.Mutable(f).List().Append(protoreflect.ValueOfBytes(bytes.Clone(mark)))
			marks++
		case f.IsList():
			list := m.Mutable(f).List()
			list.Append(fillValue(f, list.NewElement()))
		case f.Kind() == protoreflect.MessageKind:
			marks += markSecrets(m.Mutable(f).Message(), mark)
		case secret:
			m.Set(f, protoreflect.ValueOfBytes(bytes.Clone(mark)))
			marks++
		default:
			m.Set(f, fillValue(f, m.NewField(f)))
		}
	}
	return marks
}

func TestAuditRecordsAreBounded(t *testing.T) {
	t.Parallel()
	r := newReplica(t)
	long := strings.Repeat("x", 100_000)
	r.ok(&fsmpb.SetMember{Member: &fsmpb.Member{NodeId: long, RaftAddress: "r", ApiUrl: long}})
	c := command(r.term, 1, &fsmpb.Release{Namespace: long, Pod: long})
	c.Caller = &fsmpb.Caller{Name: long, Role: long, Remote: long}
	c.RequestId = long
	r.apply(c)
	many := &fsmpb.RetireKeys{Reason: RetiredOperator, Pubkeys: pubkeys(0, 500)}
	r.refused(NotFound, many)
	for a := range r.View().Audit(0) {
		require.Less(t, proto.Size(a), 8<<10, "%s", a.GetAction())
	}
}
