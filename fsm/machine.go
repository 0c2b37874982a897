package fsm

import (
	"errors"
	"fmt"
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/memdb"
)

// CommandVersion is the newest version of the command format that this program applies.
const CommandVersion = 2

// maxCommand is the maximum length of a command, in bytes. Every row that it creates then fits
// a record of a snapshot ([maxRecord]).
const maxCommand = 4 << 20

// ErrDamaged means that a log entry or snapshot was changed after it was written.
var ErrDamaged = errors.New("damaged data")

// ErrUnknownCommand means that a newer version of Keysteward wrote a log entry: this node must
// be upgraded.
var ErrUnknownCommand = errors.New("command of a newer version")

// StateMachine is one replica of the state. Apply and Restore must not run concurrently with
// each other; everything else may.
type StateMachine struct {
	store atomic.Pointer[store]
}

// store is a database, and a signal that a restore replaced it.
type store struct {
	db       *memdb.MemDB
	replaced chan struct{}
}

// Result is the answer to a command: a refusal, or a value of the type that the command
// documents (nil for most).
type Result struct {
	Refusal *Refusal
	Value   any
}

// Err returns the refusal as an error, nil if there is none.
func (r Result) Err() error {
	if r.Refusal == nil {
		return nil
	}
	return r.Refusal
}

// New returns a state machine with an empty state.
func New() *StateMachine {
	m := &StateMachine{}
	s := newStore()
	txn := s.db.Txn(true)
	mustInsert(txn, tableMeta, emptyMeta())
	txn.Commit()
	m.store.Store(s)
	return m
}

func newStore() *store {
	db, err := memdb.NewMemDB(schema())
	if err != nil {
		panic(fmt.Sprintf("the schema is invalid: %v", err))
	}
	return &store{db: db, replaced: make(chan struct{})}
}

func emptyMeta() *fsmpb.Meta {
	return &fsmpb.Meta{
		KeyCounts:     make([]uint64, len(fsmpb.KeyState_name)),
		DepositCounts: make([]uint64, len(fsmpb.DepositState_name)),
		FirstAudit:    1,
	}
}

// Apply applies a log entry (an encoded [fsmpb.Batch]) at its Raft index and term, and answers
// each command. After an error, nothing has changed and the state machine must not be used.
func (m *StateMachine) Apply(index, term uint64, entry []byte) ([]Result, error) {
	var batch fsmpb.Batch
	if err := proto.Unmarshal(entry, &batch); err != nil {
		return nil, fmt.Errorf("log entry %d: %w: %w", index, ErrDamaged, err)
	}
	for _, c := range batch.GetCommands() {
		if c.GetVersion() == 0 || c.GetVersion() > CommandVersion || c.GetBody() == nil {
			return nil, fmt.Errorf("log entry %d, command version %d: %w: upgrade this node", index, c.GetVersion(), ErrUnknownCommand)
		}
		if err := checkFeatureLevel(c.GetRaiseFeatureLevel().GetLevel()); err != nil {
			return nil, fmt.Errorf("log entry %d: %w", index, err)
		}
	}
	w := beginEntry(m.store.Load().db, index, term)
	defer w.abort()
	w.large = len(entry) > maxCommand
	results := make([]Result, len(batch.GetCommands()))
	for i, c := range batch.GetCommands() {
		if err := w.checkDivergence(c); err != nil {
			return nil, err
		}
		results[i] = w.apply(c)
		w.followDueKeys()
		if w.unreadable != nil {
			return nil, fmt.Errorf("log entry %d: %w", index, w.unreadable)
		}
		if no := results[i].Refusal; no != nil {
			w.recordRefusal(no)
		}
	}
	w.updateRunningHash(entry, results)
	w.commit()
	if w.next != nil {
		m.replaceStore(w.next)
	}
	return results, nil
}

// checkSession refuses commands of another leadership session, and those that need a restore
// to be confirmed.
func (w *entryTxn) checkSession(c *fsmpb.Command) *Refusal {
	if c.GetSession() != w.term || w.meta.GetSession() != w.term {
		return refuse(StaleSession, "session-ended", c.GetSession(), w.meta.GetSession())
	}
	return w.checkRestoreConfirmed(c)
}

// replaceStore replaces the state, and wakes everybody who watches the old one.
func (m *StateMachine) replaceStore(s *store) {
	if old := m.store.Swap(s); old != nil {
		close(old.replaced)
	}
}

// commandSize is the command's length in bytes, 0 if it is surely short enough.
func (w *entryTxn) commandSize(c *fsmpb.Command) int {
	if !w.large {
		return 0
	}
	return proto.Size(c)
}

// apply decides one command. Every command checks everything before it writes, so a refusal
// changes nothing except, at most, the audit records.
func (w *entryTxn) apply(c *fsmpb.Command) Result {
	w.cmd = c
	if n := w.commandSize(c); n > maxCommand {
		return Result{Refusal: refuse(Invalid, "command-too-long", n, maxCommand)}
	}
	if b := c.GetBeginSession(); b != nil {
		return w.beginSession(b)
	}
	if no := w.checkSession(c); no != nil {
		return Result{Refusal: no}
	}
	switch b := c.GetBody().(type) {
	case *fsmpb.Command_Allocate:
		return w.allocate(b.Allocate)
	case *fsmpb.Command_Release:
		return w.release(b.Release)
	case *fsmpb.Command_GenerateKeys:
		return w.generateKeys(b.GenerateKeys)
	case *fsmpb.Command_OpenAccount:
		return w.openAccount(b.OpenAccount)
	case *fsmpb.Command_SignDeposits:
		return w.signDeposits(b.SignDeposits)
	case *fsmpb.Command_ObserveDeposits:
		return w.observeDeposits(b.ObserveDeposits)
	case *fsmpb.Command_SetDepositStatus:
		return w.setDepositStatus(b.SetDepositStatus)
	case *fsmpb.Command_ReplaceDeposit:
		return w.replaceDeposit(b.ReplaceDeposit)
	case *fsmpb.Command_RetireKeys:
		return w.retireKeys(b.RetireKeys)
	case *fsmpb.Command_ObserveValidators:
		return w.observeValidators(b.ObserveValidators)
	default:
		return w.applyCluster(c)
	}
}

func (w *entryTxn) applyCluster(c *fsmpb.Command) Result {
	switch b := c.GetBody().(type) {
	case *fsmpb.Command_Tick:
		return w.tick(b.Tick)
	case *fsmpb.Command_SetMember:
		return w.setMember(b.SetMember.GetMember())
	case *fsmpb.Command_RemoveMember:
		return w.removeMember(b.RemoveMember.GetNodeId())
	case *fsmpb.Command_SetSpareKeys:
		return w.setSpareKeys(b.SetSpareKeys)
	case *fsmpb.Command_StopAccount:
		return w.stopAccount(b.StopAccount)
	case *fsmpb.Command_ResumeDeposits:
		return w.resumeDeposits(b.ResumeDeposits)
	case *fsmpb.Command_AdvanceNonce:
		return w.advanceNonce(b.AdvanceNonce)
	case *fsmpb.Command_ImportKeys:
		return w.importKeys(b.ImportKeys)
	case *fsmpb.Command_AdoptKeys:
		return w.adoptKeys(b.AdoptKeys)
	case *fsmpb.Command_SeeFinal:
		return w.seeFinal(b.SeeFinal.GetBlock())
	case *fsmpb.Command_ConfirmStopped:
		return w.confirmStopped(b.ConfirmStopped)
	case *fsmpb.Command_CreateToken:
		return w.createToken(b.CreateToken.GetToken())
	case *fsmpb.Command_RevokeToken:
		return w.revokeToken(b.RevokeToken)
	}
	return w.applyPods(c)
}

func (w *entryTxn) applyPods(c *fsmpb.Command) Result {
	switch b := c.GetBody().(type) {
	case *fsmpb.Command_ObservePods:
		return w.observePods(b.ObservePods)
	case *fsmpb.Command_RenewLease:
		return w.renewLease(b.RenewLease)
	case *fsmpb.Command_RaiseFeatureLevel:
		return w.raiseFeatureLevel(b.RaiseFeatureLevel)
	case *fsmpb.Command_Checkpoint:
		return w.checkpoint()
	}
	return w.applyClouds(c)
}

func (w *entryTxn) applyClouds(c *fsmpb.Command) Result {
	switch b := c.GetBody().(type) {
	case *fsmpb.Command_PutObject:
		return w.revokeFormerUsers(b.PutObject.GetObject(), w.createOrReplace(b.PutObject))
	case *fsmpb.Command_DeleteObject:
		return w.revokeFormerUsers(b.DeleteObject.GetObject(), w.deleteObject(b.DeleteObject))
	case *fsmpb.Command_ActOnCloud:
		return w.actOnCloud(b.ActOnCloud)
	case *fsmpb.Command_InstallCloudKey:
		return w.installCloudKey(b.InstallCloudKey)
	case *fsmpb.Command_RequestCertificates:
		return w.requestCertificates(b.RequestCertificates)
	case *fsmpb.Command_ObserveCertificates:
		return w.observeCertificates(b.ObserveCertificates)
	case *fsmpb.Command_IdentifyCluster:
		return w.identifyCluster(b.IdentifyCluster)
	case *fsmpb.Command_ObserveCluster:
		return w.observeCluster(b.ObserveCluster)
	case *fsmpb.Command_DiscloseKubeconfig:
		return w.discloseKubeconfig(b.DiscloseKubeconfig)
	}
	return w.applySecrets(c)
}

func (w *entryTxn) applySecrets(c *fsmpb.Command) Result {
	switch b := c.GetBody().(type) {
	case *fsmpb.Command_InstallKeyring:
		return w.installKeyring(b.InstallKeyring)
	case *fsmpb.Command_UpdateKeyring:
		return w.updateKeyring(b.UpdateKeyring)
	case *fsmpb.Command_Reseal:
		return w.reseal(b.Reseal)
	case *fsmpb.Command_InstallSeed:
		return w.installSeed(b.InstallSeed)
	}
	return w.applyRestore(c)
}

// applySigning decides the commands of feature level 3.
func (w *entryTxn) applySigning(c *fsmpb.Command) Result {
	if no := w.requireLevel(3); no != nil {
		return Result{Refusal: no}
	}
	switch b := c.GetBody().(type) {
	case *fsmpb.Command_AllocateToSigner:
		return w.allocateToSigner(b.AllocateToSigner)
	case *fsmpb.Command_DecideSignatures:
		return w.decideSignatures(b.DecideSignatures)
	case *fsmpb.Command_ImportHistory:
		return w.importHistory(b.ImportHistory)
	}
	return w.applyMoves(c)
}

// applyMoves decides the commands of feature level 4 that move keys and stakes.
func (w *entryTxn) applyMoves(c *fsmpb.Command) Result {
	if no := w.requireLevel(4); no != nil {
		return Result{Refusal: no}
	}
	switch b := c.GetBody().(type) {
	case *fsmpb.Command_AdoptMoreKeys:
		return w.adoptMoreKeys(b.AdoptMoreKeys.GetFound())
	case *fsmpb.Command_ExportKeys:
		return w.exportKeys(b.ExportKeys)
	case *fsmpb.Command_ObserveImports:
		return w.observeImports(b.ObserveImports)
	case *fsmpb.Command_WaiveDeposit:
		return w.waiveDeposit(b.WaiveDeposit)
	case *fsmpb.Command_PlanStakeChange:
		return w.planStakeChange(b.PlanStakeChange)
	case *fsmpb.Command_SignStakeChange:
		return w.signStakeChange(b.SignStakeChange)
	case *fsmpb.Command_FinishStakeChange:
		return w.finishStakeChange(b.FinishStakeChange)
	}
	return Result{Refusal: refuse(Invalid, "command-empty")}
}

// applyRestore decides the commands of feature level 1.
func (w *entryTxn) applyRestore(c *fsmpb.Command) Result {
	if no := w.requireLevel(1); no != nil {
		return Result{Refusal: no}
	}
	switch b := c.GetBody().(type) {
	case *fsmpb.Command_StageRestore:
		return w.stageRestore(b.StageRestore)
	case *fsmpb.Command_AbandonRestore:
		return w.abandonRestore(b.AbandonRestore)
	case *fsmpb.Command_FinishRestore:
		return w.finishRestore(b.FinishRestore)
	case *fsmpb.Command_ConfirmRestore:
		return w.confirmRestore(b.ConfirmRestore)
	case *fsmpb.Command_SettleAccount:
		return w.settleAccount(b.SettleAccount)
	case *fsmpb.Command_ConfirmToken:
		return w.confirmToken(b.ConfirmToken)
	case *fsmpb.Command_RecordAct:
		return w.recordAct(b.RecordAct)
	}
	return w.applySigning(c)
}
