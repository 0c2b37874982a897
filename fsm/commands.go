package fsm

import (
	"reflect"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These values say whether a command may run while a restore is unconfirmed. A command must wait if it could repeat an
// assignment, a signature or a change in Kubernetes that was made after the backup. A replacement transaction waits only
// until an operator asks for the confirmation (see [View.MayReplace]).
const (
	duringRestore = true
	afterRestore  = false
)

// commands has one row for each command of fsm.proto. A row names the handler, the feature level that introduced the
// command, whether the command may run during a restore, and the action and object to put in the audit record if the command
// is refused. docs/contribute/development.md explains how to add a command.
var commands = commandTable(
	// The cluster
	row(clusterTxn.beginSession, baseLevel, duringRestore, nil),
	row(clusterTxn.tick, baseLevel, duringRestore, nil),
	row(clusterTxn.setMember, baseLevel, duringRestore, nil),
	row(clusterTxn.removeMember, baseLevel, duringRestore, nil),
	row(clusterTxn.raiseFeatureLevel, baseLevel, duringRestore, nil),
	row(clusterTxn.checkpoint, RestoreLevel, duringRestore, nil),
	row(clusterTxn.recordAct, RestoreLevel, duringRestore, nil),
	row(clusterTxn.setNetwork, RevocationLevel, duringRestore, func(*fsmpb.SetNetwork) subject {
		return subject{auditaction.NetworkSet, ""}
	}),
	row(clusterTxn.observeGenesis, GenesisLevel, duringRestore, nil),

	// Encryption and access
	row(sealTxn.installKeyring, baseLevel, duringRestore, nil),
	row(sealTxn.updateKeyring, baseLevel, duringRestore, nil),
	row(sealTxn.reseal, baseLevel, duringRestore, nil),
	row(sealTxn.installSeed, baseLevel, duringRestore, func(*fsmpb.InstallSeed) subject {
		return subject{auditaction.SeedInstall, SecretSeed}
	}),
	row(tokenTxn.createToken, baseLevel, duringRestore, func(c *fsmpb.CreateToken) subject {
		return subject{auditaction.TokenCreate, tokenID(c.GetToken())}
	}),
	row(tokenTxn.revokeToken, baseLevel, duringRestore, func(c *fsmpb.RevokeToken) subject {
		return subject{auditaction.TokenRevoke, c.GetId()}
	}),
	row(tokenTxn.extendTokens, SafeguardLevel, duringRestore, func(c *fsmpb.ExtendTokens) subject {
		return subject{auditaction.TokenExtend, truncateList(c.GetIds())}
	}),
	row(tokenTxn.setSuspension, RevocationLevel, duringRestore, suspensionSubject),

	// Restores
	row(restoreTxn.stageRestore, RestoreLevel, duringRestore, nil),
	row(restoreTxn.abandonRestore, RestoreLevel, duringRestore, nil),
	row(restoreTxn.finishRestore, RestoreLevel, duringRestore, func(c *fsmpb.FinishRestore) subject {
		return subject{auditaction.RestoreFinish, c.GetClusterId()}
	}),
	row(restoreTxn.settleAccount, RestoreLevel, duringRestore, nil),
	row(restoreTxn.allowReplacements, GateLevel, duringRestore, nil),
	row(restoreTxn.confirmRestore, RestoreLevel, duringRestore, func(*fsmpb.ConfirmRestore) subject {
		return subject{auditaction.RestoreConfirm, ""}
	}),
	row(restoreTxn.confirmToken, RestoreLevel, duringRestore, func(c *fsmpb.ConfirmToken) subject {
		return subject{auditaction.TokenConfirm, c.GetId()}
	}),

	// Allocations
	row(keyTxn.allocate, baseLevel, afterRestore, requestSubject[*fsmpb.Allocate]),
	row(signingTxn.allocateToSigner, SignerLevel, afterRestore, requestSubject[*fsmpb.AllocateToSigner]),
	row(keyTxn.release, baseLevel, duringRestore, func(c *fsmpb.Release) subject {
		return subject{auditaction.AllocationRelease, c.GetNamespace() + "/" + c.GetPod()}
	}),
	row(keyTxn.observePods, baseLevel, duringRestore, nil),
	row(keyTxn.renewLease, baseLevel, afterRestore, nil),

	// Keys
	row(depositTxn.generateKeys, baseLevel, afterRestore, nil),
	row(keyTxn.setSpareKeys, baseLevel, duringRestore, nil),
	row(keyTxn.adoptKeys, baseLevel, duringRestore, nil),
	row(keyTxn.adoptMoreKeys, ExportLevel, duringRestore, nil),
	row(keyTxn.importKeys, baseLevel, duringRestore, func(*fsmpb.ImportKeys) subject {
		return subject{auditaction.KeyImport, ""}
	}),
	row(keyTxn.observeImports, ExportLevel, duringRestore, nil),
	row(keyTxn.waiveDeposit, ExportLevel, duringRestore, keySubject[*fsmpb.WaiveDeposit](auditaction.KeyWaiveDeposit)),
	row(keyTxn.confirmStopped, baseLevel, duringRestore, keySubject[*fsmpb.ConfirmStopped](auditaction.KeyProof)),
	row(keyTxn.observeValidators, baseLevel, duringRestore, nil),
	row(keyTxn.retireKeys, baseLevel, duringRestore, keysSubject[*fsmpb.RetireKeys](auditaction.KeyRetire)),
	row(keyTxn.exportKeys, ExportLevel, afterRestore, keysSubject[*fsmpb.ExportKeys](auditaction.KeyExport)),

	// Pools
	row(poolTxn.putPool, PoolLevel, duringRestore, func(c *fsmpb.PutPool) subject {
		return subject{auditaction.PoolPut, c.GetName()}
	}),
	row(poolTxn.deletePool, PoolLevel, afterRestore, func(c *fsmpb.DeletePool) subject {
		return subject{auditaction.PoolDelete, c.GetName()}
	}),
	row(poolTxn.moveKeys, PoolLevel, duringRestore, keysSubject[*fsmpb.MoveKeys](auditaction.KeyMove)),
	row(poolTxn.offerKeys, PoolLevel, afterRestore, func(c *fsmpb.OfferKeys) subject {
		return subject{auditaction.KeysOffer, c.GetPool()}
	}),
	row(poolTxn.registerOffers, PoolLevel, duringRestore, func(*fsmpb.RegisterOffers) subject {
		return subject{auditaction.KeyRegister, ""}
	}),
	row(poolTxn.observeOffers, PoolLevel, duringRestore, nil),
	row(poolTxn.approveDeposit, PoolLevel, afterRestore, keySubject[*fsmpb.ApproveDeposit](auditaction.KeySignDeposit)),
	row(poolTxn.setPoolPod, PoolLevel, afterRestore, func(c *fsmpb.SetPoolPod) subject {
		return subject{auditaction.PoolPod, c.GetPod().GetPod().FullName()}
	}),

	// The remote signer
	row(signingTxn.decideSignatures, SignerLevel, afterRestore, nil),
	row(signingTxn.importHistory, SignerLevel, duringRestore, nil),
	row(signingTxn.confirmChain, GenesisLevel, afterRestore, func(*fsmpb.ConfirmChain) subject {
		return subject{auditaction.KeyConfirmChain, ""}
	}),
	row(signingTxn.observeJustified, SplitLevel, duringRestore, nil),
	row(signingTxn.pauseSigning, PoolLevel, duringRestore, func(*fsmpb.PauseSigning) subject {
		return subject{auditaction.SigningPause, ""}
	}),
	row(signingTxn.resumeSigning, PoolLevel, duringRestore, func(*fsmpb.ResumeSigning) subject {
		return subject{auditaction.SigningResume, ""}
	}),
	row(keyTxn.observeActivity, PoolLevel, afterRestore, nil),

	// Deposits and stakes
	row(depositTxn.openAccount, baseLevel, duringRestore, nil),
	row(depositTxn.stopAccount, baseLevel, duringRestore, nil),
	row(depositTxn.resumeDeposits, baseLevel, duringRestore, func(c *fsmpb.ResumeDeposits) subject {
		return subject{auditaction.DepositsResume, hexName(c.GetAccount())}
	}),
	row(depositTxn.advanceNonce, baseLevel, duringRestore, nil),
	row(depositTxn.seeFinal, baseLevel, duringRestore, nil),
	row(depositTxn.setDepositStatus, baseLevel, duringRestore, nil),
	row(depositTxn.signDeposits, baseLevel, afterRestore, nil),
	row(depositTxn.replaceDeposit, baseLevel, duringRestore, nil),
	row(depositTxn.observeDeposits, baseLevel, duringRestore, nil),
	row(keyTxn.allowExits, SafeguardLevel, afterRestore, exitsSubject),
	row(keyTxn.dropRejectedExit, RevocationLevel, duringRestore, nil),
	row(depositTxn.planStakeChange, ExportLevel, afterRestore, func(c *fsmpb.PlanStakeChange) subject {
		return subject{auditaction.StakePlan, hexName(c.GetOperation().GetPubkey())}
	}),
	row(depositTxn.signStakeChange, ExportLevel, duringRestore, nil),
	row(depositTxn.finishStakeChange, ExportLevel, duringRestore, nil),

	// Logical clouds
	row(revokingFormerUsers(cloudTxn.createOrReplace), baseLevel, duringRestore, func(c *fsmpb.PutObject) subject {
		if c.GetReplace() {
			return objectSubject(c.GetObject(), "change")
		}
		return objectSubject(c.GetObject(), "create")
	}),
	row(revokingFormerUsers(cloudTxn.deleteObject), baseLevel, duringRestore, func(c *fsmpb.DeleteObject) subject {
		return objectSubject(c.GetObject(), "delete")
	}),
	row(cloudTxn.actOnCloud, baseLevel, afterRestore, func(c *fsmpb.ActOnCloud) subject {
		return subject{cloudAction(c), c.GetProject() + "/" + c.GetCloud()}
	}),
	row(cloudTxn.installCloudKey, baseLevel, afterRestore, nil),
	row(cloudTxn.requestCertificates, baseLevel, afterRestore, nil),
	row(cloudTxn.observeCertificates, baseLevel, duringRestore, nil),
	row(cloudTxn.identifyCluster, baseLevel, duringRestore, nil),
	row(cloudTxn.observeCluster, ExportLevel, duringRestore, nil),
	row(cloudTxn.discloseKubeconfig, baseLevel, afterRestore, func(c *fsmpb.DiscloseKubeconfig) subject {
		return subject{auditaction.KubeconfigDisclose, c.GetProject() + "/" + c.GetCloud()}
	}),
)

// commandRow describes one kind of command.
type commandRow struct {
	body          reflect.Type
	handle        func(*entryTxn, proto.Message) Result
	level         uint32
	duringRestore bool
	// subject returns the action and object for the audit record of a refused command. If subject is nil, the action is the
	// command's name in fsm.proto, and there is no object.
	subject func(proto.Message) subject
}

// subject is the action and the object of an audit record. Existing values must never change, because they enter a hash that
// must be the same on all members, whichever version they run.
type subject struct {
	action auditaction.Action
	object string
}

func row[W subjectTxn, T proto.Message](handle func(W, T) Result, level uint32, duringRestore bool, subjectOf func(T) subject) commandRow {
	r := commandRow{
		body: reflect.TypeFor[T](), level: level, duringRestore: duringRestore,
		handle: func(w *entryTxn, body proto.Message) Result { return handle(W{w}, body.(T)) },
	}
	if subjectOf != nil {
		r.subject = func(body proto.Message) subject { return subjectOf(body.(T)) }
	}
	return r
}

func commandTable(rows ...commandRow) map[reflect.Type]commandRow {
	byBody := make(map[reflect.Type]commandRow, len(rows))
	for _, r := range rows {
		byBody[r.body] = r
	}
	return byBody
}

// commandOf returns the body of a command, its name in fsm.proto, and its row. All three are zero if the command has no body.
func commandOf(c *fsmpb.Command) (body proto.Message, name string, row commandRow) {
	m := c.ProtoReflect()
	field := m.WhichOneof(m.Descriptor().Oneofs().Get(0))
	if field == nil {
		return nil, "", commandRow{}
	}
	body = m.Get(field).Message().Interface()
	return body, string(field.Name()), commands[reflect.TypeOf(body)]
}

func subjectOf(c *fsmpb.Command) subject {
	body, name, row := commandOf(c)
	if row.subject == nil {
		return subject{action: auditaction.Named(name)}
	}
	return row.subject(body)
}

func requestSubject[T interface{ GetPod() *fsmpb.Pod }](c T) subject {
	return subject{auditaction.AllocationRequest, c.GetPod().FullName()}
}

func keySubject[T interface{ GetPubkey() []byte }](action auditaction.Action) func(T) subject {
	return func(c T) subject { return subject{action, hexName(c.GetPubkey())} }
}

func keysSubject[T interface{ GetPubkeys() [][]byte }](action auditaction.Action) func(T) subject {
	return func(c T) subject { return subject{action, hexNames(c.GetPubkeys())} }
}

func objectSubject(o *fsmpb.Object, verb string) subject {
	kind, _ := objectNames(o)
	return subject{objectAction(kind, verb), objectPath(o)}
}
