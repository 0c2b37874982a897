package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmtest/brokenbuild"
)

// brokenRule switches off one rule of restores, by replacing a text in a source file.
type brokenRule struct{ file, from, to string }

var brokenRules = map[string]brokenRule{
	"exports carry over":       {"restore_blocks.go", "case reason == RetiredExported:", "case false:"},
	"retirements carry over":   {"restore_blocks.go", "reason == RetiredOperator ||", ""},
	"quarantines carry over":   {"restore_blocks.go", "case !IsQuarantinedSinceImport(k) ||", "case true ||"},
	"absent keys are blocked":  {"restore_blocks.go", "case w.needsPause(", "case k != nil && w.needsPause("},
	"a later import counts":    {"restore_blocks.go", "returnedLater := ", "returnedLater := false && "},
	"pauses carry over":        {"restore_blocks.go", "w.mergePause(p)", "_ = p"},
	"bans carry over":          {"restore_rewind.go", "w.keepKeystoreBans(old)", ""},
	"stops carry over":         {"restore_rewind.go", "w.keepAccounts(old)", ""},
	"a further export waits":   {"key_activity.go", "case isExported(k) &&", "case false &&"},
	"the barrier":              {"key_gate.go", "g.meta.GetRestore().GetBarrierMs()", "0"},
	"exports wait":             {"key_gate.go", "return refuseExportWaits(hexName(k.GetPubkey()))", "return nil"},
	"the watermark":            {"restore_watermark.go", "!r.GetQuietEpoch()", "false"},
	"rehearsals sign nothing":  {"restore_money.go", "return refuseDuringRestore(m)", "return nil"},
	"adopted keys are due":     {"restore_confirm.go", "r.ConfirmedFence = w.meta.GetFence()", ""},
	"adopted keys hold":        {"deposit.go", " || held || ", " || (held && false) || "},
	"unexplained nonces stop":  {"restore_confirm.go", "w.stopForUnexplainedNonces()", ""},
	"discarded keys are named": {"restore_rewind.go", "w.noteDiscardedImports(backup, old)", ""},
	"imports need a deposit":   {"key_import.go", "c.GetReadsChain()", "false"},

	"doubtful payments wait":  {"restore_rewind.go", "w.holdDoubtfulPayments(backup, old)", ""},
	"unpaid orders wait":      {"restore_hold.go", "poolsWithOrders(backup)", "nil"},
	"the flag holds payments": {"restore_confirm.go", "c.GetHoldDeposits()", "false"},
	"holds carry over":        {"restore_hold.go", "old.meta.GetRestore().GetHoldReasons()", "[]string(nil)"},
	"orders are corrected":    {"pool_terms.go", "k.Origin = originIn(p)", ""},
	"keystores carry over":    {"restore_rewind.go", "w.carryKeystores(backup, old)", ""},

	"clouds are narrowed":        {"restore_clouds.go", "n.narrowTo(planWithSettings(was))", ""},
	"clusters stay left":         {"restore_clouds.go", "left = w.clustersLeft(c, old)", ""},
	"clouds stay terminated":     {"restore_clouds.go", "n.plan.References = nil", ""},
	"kept namespaces carry over": {"restore_clouds.go", "w.keepKeptNamespaces(old)", ""},
	"removals keep namespaces":   {"restore_clouds.go", "w.clouds().keepNamespace(c)", ""},
	"groups are suspended":       {"restore_clouds.go", "c.Plan.Settings.Groups = nil", ""},
	"pools are narrowed": {
		"restore_revocations.go", "narrowSettings(saved, chosen)\n", "proto.CloneOf(saved)\n",
	},
	"pools stay closed":            {"restore_revocations.go", "if deleted {", "if false {"},
	"barred pods lose their keys":  {"restore_revocations.go", "w.takeKeysFromBarredPods(p, states)", "_ = states"},
	"fee recipients are named":     {"restore_revocations.go", "redirected := ", "redirected := false && "},
	"disputes carry over":          {"restore_revocations.go", "was.GetDisputed().GetDiscarded(), ", ""},
	"the flag keeps recipients":    {"restore_confirm.go", "c.GetKeepFeeRecipients()", "false"},
	"chosen recipients are stored": {"restore_confirm.go", "w.storeChosenRecipients()", ""},
	"chosen recipients are dated":  {"restore_recipients.go", "if FeeRecipientReverted(p) {", "if false {"},
	"kept recipients stay kept":    {"restore_recipients.go", "d.Backup.FeeRecipient = s.GetFeeRecipient()", ""},
	"tokens stay revoked":          {"restore_revocations.go", "t.Revoked = true", ""},
	"removed keys are listed":      {"restore_revocations.go", "!c.GetKeepRemovedKeks()", "false"},
	"canceled deposits retire":     {"deposit_canceled.go", "if isLost(d) && pool", "if false && pool"},

	"retired keys know their pod": {"key_retire.go", "w.rememberKeystore(w.key(pubkey), was.GetHolder())", ""},
	"older values lapse":          {"restore_ages.go", "case !in(a.onlyDiscarded):", "case false:"},
	"dropped choices count":       {"restore_ages.go", "slices.Concat(droppedChoices(backup), dropped)", "nil"},
	"unknown ages are named":      {"restore_ages.go", "return ageUnknown", "return ageLater"},
	"a loss is remembered":        {"restore_ages.go", "a.onlyDiscarded[topicLoss] ||", ""},
	"older pools stay deleted":    {"restore_revocations.go", "w.deletePoolAgain(p, discardedAge)", ""},
	"disputed owners are unpaid":  {"restore_disputes.go", "w.follows(disputesMoveNoMoney)", "false"},
	"disputed builders are cut":   {"restore_disputes.go", "p.GetDisputed() == nil", "true"},
	"the lower cap holds":         {"restore_disputes.go", "min(a.GetMaxExec", "max(a.GetMaxExec"},

	"a source is assumed": {"signing_slashing.go", "case a.GetSource() < h.GetAssumedSource():", "case false:"},
	"exports keep the assumption": {
		"signing_source.go", "source > h.GetAttestation().GetSource() {\n\t\tnext", "false {\n\t\tnext",
	},
	"a lagging head is refused": {"signing_source.go", "bound.GetHeadEpoch() < epoch {", "false {"},
	"a change ends the bound": {
		"signing_slashing.go", "AssumedSource: h", "SourceBound: h.GetSourceBound(), AssumedSource: h",
	},

	"files keep the highest source":   {"signing_justified.go", "max(justified, v.HighestJustified())", "justified"},
	"the highest source carries over": {"restore_rewind.go", "old.meta.GetHighestJustified()", "0"},
	"advice covers only its pool":     {"signing_source.go", "PoolID(k) == pool.GetId()", "pool != nil || true"},
	"epoch 0 has watermarks":          {"signing.go", "if last < 0 &&", "if now.Slot < now.SlotsPerEpoch &&"},

	"erasures carry over":             {"restore_rewind.go", "w.carryErasures(backup, old)", ""},
	"a later import keeps its secret": {"restore_erasures.go", "importedAgain := ", "importedAgain := false && "},
	"erased imports are named":        {"restore_blocks.go", "IsErased(saved) ||", ""},
	"staked keys are not erased": {
		"key_erase.go",
		"case !w.view().HasOwnSecret(k), IsWithdrawn(k):",
		`case k.GetRetiredReason() != "":`,
	},

	"the latest request counts": {"key_allocate.go", "if w.follows(latestRequestCounts) {", "if false {"},
	"imported keys are due":     {"key_due.go", "if importedKeysAreDue.holdsIn(meta) {", "if false {"},
	"lost keys are not bought":  {"key_allocate.go", "c.Keys -= lost + unbought", ""},
	"pods get their keys back":  {"key_assign.go", "w.firstKey(indexUnused, pool)", "w.firstKey(indexFree, pool)"},
	"lost keys carry over":      {"restore_rewind.go", "w.keepLostKeys(old)", ""},

	"outsiders keep the record": {"signing_justified.go", ", v.OutsideSource(pubkey))", ")"},
	"returned keys keep it too": {"signing_justified.go", " || h.GetWasOutside()", ""},
}

// secondGuards has the rules that a second file also enforces. Their broken build must remove both
// checks.
var secondGuards = map[string]brokenRule{
	"bans carry over": {"restore_sides.go", "if side == ", `if field.Name() == "no_keystores" || side == `},
	// These invariants would stop the history before any harm is done, so they are removed too.
	"pods get their keys back": {"invariants.go", "c.checkFormerKeys()", ""},
	"a change ends the bound":  {"signing_source.go", "if h.GetSourceBound() != nil && (", "if false && ("},
}

func brokenBuilds() brokenbuild.Set {
	set := brokenbuild.Set{}
	for _, guards := range []map[string]brokenRule{brokenRules, secondGuards, brokenPQRules, brokenLeafRules} {
		for rule, b := range guards {
			set[rule] = append(set[rule], brokenbuild.Replace(b.file, b.from, b.to))
		}
	}
	return set
}

func TestBrokenRulesFitTheSources(t *testing.T) {
	t.Parallel()
	require.NoError(t, brokenBuilds().Check())
}
