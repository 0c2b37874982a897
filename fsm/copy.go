package fsm

import (
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Rows are immutable, so a changed row is a shallow copy: it shares the bytes
// and messages that it does not replace. That keeps an allocation of thousands
// of keys cheap and lets all tables share one copy of each public key.

func copyKey(k *fsmpb.Key) *fsmpb.Key {
	return &fsmpb.Key{
		Pubkey: k.GetPubkey(), State: k.GetState(), Ordinal: k.GetOrdinal(), Index: k.GetIndex(),
		Holder: k.GetHolder(), Fence: k.GetFence(), ProofFence: k.GetProofFence(), ReservedBy: k.GetReservedBy(),
		Imported: k.GetImported(), Sealed: k.GetSealed(), Proof: k.GetProof(), FreeAtMs: k.GetFreeAtMs(),
		RetiredReason: k.GetRetiredReason(), RetiredDetail: k.GetRetiredDetail(),
		ValidatorStatus: k.GetValidatorStatus(), ValidatorIndex: k.GetValidatorIndex(), EffectiveBalanceGwei: k.GetEffectiveBalanceGwei(),
		Adopted: k.GetAdopted(), ProvenWallMs: k.GetProvenWallMs(), Restored: k.GetRestored(),
		Returned: k.GetReturned(), DepositCheck: k.GetDepositCheck(), ProvenSecond: k.GetProvenSecond(),
	}
}

func copyRequest(r *fsmpb.Request) *fsmpb.Request {
	return &fsmpb.Request{
		Pod: r.GetPod(), Keys: r.GetKeys(), Want: r.GetWant(), Reserved: slices.Clone(r.GetReserved()),
		Ready: r.GetReady(), Seq: r.GetSeq(), Blocked: r.GetBlocked(), SinceWallMs: r.GetSinceWallMs(),
		SlashingProtection: r.GetSlashingProtection(), Remote: r.GetRemote(),
	}
}

func copyAllocation(a *fsmpb.Allocation) *fsmpb.Allocation {
	return &fsmpb.Allocation{
		Pod: a.GetPod(), State: a.GetState(), Fence: a.GetFence(), Keys: slices.Clone(a.GetKeys()),
		SinceWallMs: a.GetSinceWallMs(), Proof: a.GetProof(), FreeAtMs: a.GetFreeAtMs(),
		Node: a.GetNode(), NodeUid: a.GetNodeUid(), KubernetesUid: a.GetKubernetesUid(), Code: a.GetCode(), Detail: a.GetDetail(),
		LeaseUntilMs: a.GetLeaseUntilMs(), LeaseWaitMs: a.GetLeaseWaitMs(), Remote: a.GetRemote(),
	}
}

func copyDeposit(d *fsmpb.Deposit) *fsmpb.Deposit {
	return &fsmpb.Deposit{
		Pubkey: d.GetPubkey(), State: d.GetState(), Seq: d.GetSeq(), AmountGwei: d.GetAmountGwei(),
		Credentials: d.GetCredentials(), Signature: d.GetSignature(), ChainId: d.GetChainId(), Account: d.GetAccount(),
		Attempts: slices.Clone(d.GetAttempts()), BlockNumber: d.GetBlockNumber(), BlockHash: d.GetBlockHash(),
		TxHash: d.GetTxHash(), Losses: slices.Clone(d.GetLosses()), SignedAtMs: d.GetSignedAtMs(),
		PlannedWallMs: d.GetPlannedWallMs(), SignedWallMs: d.GetSignedWallMs(), SentWallMs: d.GetSentWallMs(),
		ReplacedWallMs: d.GetReplacedWallMs(), MinedWallMs: d.GetMinedWallMs(), FinalWallMs: d.GetFinalWallMs(),
	}
}

// copyMeta runs for every log entry. Commands change the counts and the seal in place, and replace
// the other messages.
func copyMeta(m *fsmpb.Meta) *fsmpb.Meta {
	c := &fsmpb.Meta{
		ClusterId: m.GetClusterId(), Session: m.GetSession(), SessionNode: m.GetSessionNode(), ClusterTimeMs: m.GetClusterTimeMs(),
		Fence: m.GetFence(), NextIndex: m.GetNextIndex(), NextKey: m.GetNextKey(), NextRequest: m.GetNextRequest(),
		NextDeposit: m.GetNextDeposit(), NextAudit: m.GetNextAudit(), FirstAudit: m.GetFirstAudit(), FeatureLevel: m.GetFeatureLevel(),
		KeyCounts: slices.Clone(m.GetKeyCounts()), DepositCounts: slices.Clone(m.GetDepositCounts()),
		AppliedIndex: m.GetAppliedIndex(), AppliedTerm: m.GetAppliedTerm(), SeedSearch: m.GetSeedSearch(), FinalBlock: m.GetFinalBlock(),
		Seal: copySeal(m.GetSeal()), AuditAnchor: m.GetAuditAnchor(), AuditKept: m.GetAuditKept(), AuditRefusals: m.GetAuditRefusals(),
		AuditRefusalsAtMs: m.GetAuditRefusalsAtMs(), AuditLeftOut: m.GetAuditLeftOut(), Generation: m.GetGeneration(),
		RunningHash: m.GetRunningHash(), Mark: m.GetMark(), Restore: m.GetRestore(), NextSigningRefusal: m.GetNextSigningRefusal(),
		Staging: m.GetStaging(), NextRemotePod: m.GetNextRemotePod(),
	}
	if unknown := m.ProtoReflect().GetUnknown(); len(unknown) > 0 { // counters of a later version
		c.ProtoReflect().SetUnknown(unknown)
	}
	return c
}

func copySeal(s *fsmpb.SealState) *fsmpb.SealState {
	if s == nil {
		return nil
	}
	c := &fsmpb.SealState{
		Revision: s.GetRevision(), CurrentTerm: s.GetCurrentTerm(), OldestTerm: s.GetOldestTerm(),
		SinceMs: s.GetSinceMs(), SinceWallMs: s.GetSinceWallMs(), NewestRemoval: s.GetNewestRemoval(),
	}
	for _, t := range s.GetTerms() {
		c.Terms = append(c.Terms, &fsmpb.SealTerm{Term: t.GetTerm(), Records: t.GetRecords(), Uses: t.GetUses()})
	}
	return c
}
