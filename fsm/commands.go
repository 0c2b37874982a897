package fsm

import (
	"reflect"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// These values say whether a command may run while a restore is unconfirmed. A command must wait if
// it could repeat an assignment, a signature or a change in Kubernetes that was made after the
// backup. A replacement transaction waits only until an operator asks for the confirmation (see
// [View.MayReplace]).
const (
	duringRestore = true
	afterRestore  = false
)

// commands has one row for each command of fsm.proto. A row names the handler, the feature level
// that introduced the command, whether the command may run during a restore, and the action and
// object to put in the audit record if the command is refused. docs/contribute/development.md
// explains how to add a command.
var commands = commandTable(
	// The cluster
	newCommandRow(clusterTxn.beginSession, baseLevel, duringRestore, nil),
	newCommandRow(clusterTxn.tick, baseLevel, duringRestore, nil),
	newCommandRow(clusterTxn.setMember, baseLevel, duringRestore, nil),
	newCommandRow(clusterTxn.removeMember, baseLevel, duringRestore, nil),
	newCommandRow(clusterTxn.raiseFeatureLevel, baseLevel, duringRestore, nil),
	newCommandRow(clusterTxn.checkpoint, RestoreLevel, duringRestore, nil),
	newCommandRow(clusterTxn.recordExternalAction, RestoreLevel, duringRestore, nil),
	newCommandRow(clusterTxn.setNetwork, RevocationLevel, duringRestore, func(*fsmpb.SetNetwork) auditSubject {
		return auditSubject{auditaction.NetworkSet, ""}
	}),
	newCommandRow(clusterTxn.observeGenesis, GenesisLevel, duringRestore, nil),

	// Encryption and access
	newCommandRow(sealTxn.installKeyring, baseLevel, duringRestore, nil),
	newCommandRow(sealTxn.updateKeyring, baseLevel, duringRestore, nil),
	newCommandRow(sealTxn.storeReencrypted, baseLevel, duringRestore, nil),
	newCommandRow(sealTxn.installSeed, baseLevel, duringRestore, func(*fsmpb.InstallSeed) auditSubject {
		return auditSubject{auditaction.SeedInstall, SecretSeed}
	}),
	newCommandRow(tokenTxn.createToken, baseLevel, duringRestore, func(c *fsmpb.CreateToken) auditSubject {
		return auditSubject{auditaction.TokenCreate, tokenID(c.GetToken())}
	}),
	newCommandRow(tokenTxn.revokeToken, baseLevel, duringRestore, func(c *fsmpb.RevokeToken) auditSubject {
		return auditSubject{auditaction.TokenRevoke, c.GetId()}
	}),
	newCommandRow(tokenTxn.extendTokens, SafeguardLevel, duringRestore, func(c *fsmpb.ExtendTokens) auditSubject {
		return auditSubject{auditaction.TokenExtend, truncateList(c.GetIds())}
	}),
	newCommandRow(tokenTxn.setSuspension, RevocationLevel, duringRestore, suspensionSubject),

	// Restores
	newCommandRow(restoreTxn.stageRestore, RestoreLevel, duringRestore, nil),
	newCommandRow(restoreTxn.abandonRestore, RestoreLevel, duringRestore, nil),
	newCommandRow(restoreTxn.finishRestore, RestoreLevel, duringRestore, func(c *fsmpb.FinishRestore) auditSubject {
		return auditSubject{auditaction.RestoreFinish, c.GetClusterId()}
	}),
	newCommandRow(restoreTxn.settleAccount, RestoreLevel, duringRestore, nil),
	newCommandRow(restoreTxn.allowReplacements, GateLevel, duringRestore, nil),
	newCommandRow(restoreTxn.confirmRestore, RestoreLevel, duringRestore, func(*fsmpb.ConfirmRestore) auditSubject {
		return auditSubject{auditaction.RestoreConfirm, ""}
	}),
	newCommandRow(restoreTxn.confirmToken, RestoreLevel, duringRestore, func(c *fsmpb.ConfirmToken) auditSubject {
		return auditSubject{auditaction.TokenConfirm, c.GetId()}
	}),

	// Allocations
	newCommandRow(keyTxn.allocate, baseLevel, afterRestore, requestSubject[*fsmpb.Allocate]),
	newCommandRow(signingTxn.allocateToSigner, SignerLevel, afterRestore, requestSubject[*fsmpb.AllocateToSigner]),
	newCommandRow(keyTxn.release, baseLevel, duringRestore, func(c *fsmpb.Release) auditSubject {
		return auditSubject{auditaction.AllocationRelease, c.GetNamespace() + "/" + c.GetPod()}
	}),
	newCommandRow(keyTxn.observePods, baseLevel, duringRestore, nil),
	newCommandRow(keyTxn.renewLease, baseLevel, afterRestore, nil),
	newCommandRow(keyTxn.clearLostKeys, DefaultsLevel, duringRestore, clearingSubject),

	// Keys
	newCommandRow(depositTxn.generateKeys, baseLevel, afterRestore, nil),
	newCommandRow(keyTxn.setSpareKeys, baseLevel, duringRestore, nil),
	newCommandRow(keyTxn.adoptKeys, baseLevel, duringRestore, nil),
	newCommandRow(keyTxn.adoptMoreKeys, ExportLevel, duringRestore, nil),
	newCommandRow(keyTxn.importKeys, baseLevel, duringRestore, func(*fsmpb.ImportKeys) auditSubject {
		return auditSubject{auditaction.KeyImport, ""}
	}),
	newCommandRow(keyTxn.observeImports, ExportLevel, duringRestore, nil),
	newCommandRow(keyTxn.waiveDeposit, ExportLevel, duringRestore,
		keySubject[*fsmpb.WaiveDeposit](auditaction.KeyWaiveDeposit)),
	newCommandRow(keyTxn.confirmStopped, baseLevel, duringRestore,
		keySubject[*fsmpb.ConfirmStopped](auditaction.KeyProof)),
	newCommandRow(keyTxn.observeValidators, baseLevel, duringRestore, nil),
	newCommandRow(keyTxn.retireKeys, baseLevel, duringRestore, keysSubject[*fsmpb.RetireKeys](auditaction.KeyRetire)),
	newCommandRow(keyTxn.unretireKey, DefaultsLevel, duringRestore,
		keySubject[*fsmpb.UnretireKey](auditaction.KeyUnretire)),
	newCommandRow(keyTxn.exportKeys, ExportLevel, afterRestore, keysSubject[*fsmpb.ExportKeys](auditaction.KeyExport)),
	newCommandRow(keyTxn.eraseKeys, NetworkChangeLevel, afterRestore,
		keysSubject[*fsmpb.EraseKeys](auditaction.KeyErase)),

	// Pools
	newCommandRow(poolTxn.putPool, PoolLevel, duringRestore, func(c *fsmpb.PutPool) auditSubject {
		return auditSubject{auditaction.PoolPut, c.GetName()}
	}),
	newCommandRow(poolTxn.deletePool, PoolLevel, afterRestore, func(c *fsmpb.DeletePool) auditSubject {
		return auditSubject{auditaction.PoolDelete, c.GetName()}
	}),
	newCommandRow(poolTxn.moveKeys, PoolLevel, duringRestore, keysSubject[*fsmpb.MoveKeys](auditaction.KeyMove)),
	newCommandRow(poolTxn.offerKeys, PoolLevel, afterRestore, func(c *fsmpb.OfferKeys) auditSubject {
		return auditSubject{auditaction.KeysOffer, c.GetPool()}
	}),
	newCommandRow(poolTxn.registerOffers, PoolLevel, duringRestore, func(*fsmpb.RegisterOffers) auditSubject {
		return auditSubject{auditaction.KeyRegister, ""}
	}),
	newCommandRow(poolTxn.observeOffers, PoolLevel, duringRestore, nil),
	newCommandRow(poolTxn.approveDeposit, PoolLevel, afterRestore,
		keySubject[*fsmpb.ApproveDeposit](auditaction.KeySignDeposit)),
	newCommandRow(poolTxn.setPoolPod, PoolLevel, afterRestore, func(c *fsmpb.SetPoolPod) auditSubject {
		return auditSubject{auditaction.PoolPod, c.GetPod().GetPod().FullName()}
	}),

	// The remote signer
	newCommandRow(signingTxn.decideSignatures, SignerLevel, afterRestore, nil),
	newCommandRow(signingTxn.importHistory, SignerLevel, duringRestore, nil),
	newCommandRow(signingTxn.confirmChain, GenesisLevel, afterRestore, func(*fsmpb.ConfirmChain) auditSubject {
		return auditSubject{auditaction.KeyConfirmChain, ""}
	}),
	newCommandRow(signingTxn.observeJustified, SplitLevel, duringRestore, nil),
	newCommandRow(signingTxn.pauseSigning, PoolLevel, duringRestore, func(*fsmpb.PauseSigning) auditSubject {
		return auditSubject{auditaction.SigningPause, ""}
	}),
	newCommandRow(signingTxn.resumeSigning, PoolLevel, duringRestore, func(*fsmpb.ResumeSigning) auditSubject {
		return auditSubject{auditaction.SigningResume, ""}
	}),
	newCommandRow(keyTxn.observeActivity, PoolLevel, afterRestore, nil),

	// Deposits and stakes
	newCommandRow(depositTxn.openAccount, baseLevel, duringRestore, nil),
	newCommandRow(depositTxn.stopAccount, baseLevel, duringRestore, nil),
	newCommandRow(depositTxn.resumeDeposits, baseLevel, duringRestore, func(c *fsmpb.ResumeDeposits) auditSubject {
		return auditSubject{auditaction.DepositsResume, hexName(c.GetAccount())}
	}),
	newCommandRow(depositTxn.advanceNonce, baseLevel, duringRestore, nil),
	newCommandRow(depositTxn.observeFinalizedBlock, baseLevel, duringRestore, nil),
	newCommandRow(depositTxn.setDepositStatus, baseLevel, duringRestore, nil),
	newCommandRow(depositTxn.signDeposits, baseLevel, afterRestore, nil),
	newCommandRow(depositTxn.replaceDeposit, baseLevel, duringRestore, nil),
	newCommandRow(depositTxn.observeDeposits, baseLevel, duringRestore, nil),
	newCommandRow(keyTxn.allowExits, SafeguardLevel, afterRestore, exitsSubject),
	newCommandRow(keyTxn.dropRejectedExit, RevocationLevel, duringRestore, nil),
	newCommandRow(depositTxn.planStakeChange, ExportLevel, afterRestore, func(c *fsmpb.PlanStakeChange) auditSubject {
		return auditSubject{auditaction.StakePlan, hexName(c.GetOperation().GetPubkey())}
	}),
	newCommandRow(depositTxn.signStakeChange, ExportLevel, duringRestore, nil),
	newCommandRow(depositTxn.finishStakeChange, ExportLevel, duringRestore, nil),

	// Post-quantum keys
	newCommandRow(pqTxn.assignKeys, ReturnLevel, afterRestore, func(*fsmpb.AssignPQKeys) auditSubject {
		return auditSubject{auditaction.PQDisclose, ""}
	}),
	newCommandRow(pqTxn.importKey, ReturnLevel, duringRestore, func(c *fsmpb.ImportPQKey) auditSubject {
		return auditSubject{auditaction.PQImport, hexName(c.GetKey().GetPubkey())}
	}),
	newCommandRow(pqTxn.storeTrees, ReturnLevel, duringRestore, nil),
	newCommandRow(pqTxn.issueRequests, ReturnLevel, afterRestore, func(*fsmpb.IssuePQRequests) auditSubject {
		return auditSubject{auditaction.PQRequest, ""}
	}),
	newCommandRow(pqTxn.observeRequests, ReturnLevel, duringRestore, nil),
	newCommandRow(pqTxn.observeIzar, ReturnLevel, duringRestore, nil),

	// Logical clouds
	newCommandRow(revokingFormerUsers(cloudTxn.createOrReplace), baseLevel, duringRestore,
		func(c *fsmpb.PutObject) auditSubject {
			if c.GetReplace() {
				return objectSubject(c.GetObject(), "change")
			}
			return objectSubject(c.GetObject(), "create")
		}),
	newCommandRow(revokingFormerUsers(cloudTxn.deleteObject), baseLevel, duringRestore,
		func(c *fsmpb.DeleteObject) auditSubject {
			return objectSubject(c.GetObject(), "delete")
		}),
	newCommandRow(cloudTxn.actOnCloud, baseLevel, afterRestore, func(c *fsmpb.ActOnCloud) auditSubject {
		return auditSubject{cloudAction(c), c.GetProject() + "/" + c.GetCloud()}
	}),
	newCommandRow(cloudTxn.installCloudKey, baseLevel, afterRestore, nil),
	newCommandRow(cloudTxn.requestCertificates, baseLevel, afterRestore, nil),
	newCommandRow(cloudTxn.observeCertificates, baseLevel, duringRestore, nil),
	newCommandRow(cloudTxn.identifyCluster, baseLevel, duringRestore, nil),
	newCommandRow(cloudTxn.observeCluster, ExportLevel, duringRestore, nil),
	newCommandRow(cloudTxn.discloseKubeconfig, baseLevel, afterRestore, func(c *fsmpb.DiscloseKubeconfig) auditSubject {
		return auditSubject{auditaction.KubeconfigDisclose, c.GetProject() + "/" + c.GetCloud()}
	}),
)

// commandRow describes one kind of command.
type commandRow struct {
	body          reflect.Type
	handle        func(*entryTxn, proto.Message) Result
	level         uint32
	duringRestore bool
	// subject returns the action and object for the audit record of a refused command. If subject
	// is nil, the action is the command's name in fsm.proto, and there is no object.
	subject func(proto.Message) auditSubject
}

// auditSubject is the action and the object of an audit record. Existing values must never change,
// because they enter a hash that must be the same on all members, whichever version they run.
type auditSubject struct {
	action auditaction.Action
	object string
}

func newCommandRow[W subjectTxn, T proto.Message](
	handle func(W, T) Result, level uint32, duringRestore bool, subjectOf func(T) auditSubject,
) commandRow {
	r := commandRow{
		body: reflect.TypeFor[T](), level: level, duringRestore: duringRestore,
		handle: func(w *entryTxn, body proto.Message) Result { return handle(W{w}, body.(T)) },
	}
	if subjectOf != nil {
		r.subject = func(body proto.Message) auditSubject { return subjectOf(body.(T)) }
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

// commandOf returns the body of a command, its name in fsm.proto, and its row. All three are zero
// if the command has no body.
func commandOf(c *fsmpb.Command) (body proto.Message, name string, row commandRow) {
	m := c.ProtoReflect()
	field := m.WhichOneof(m.Descriptor().Oneofs().Get(0))
	if field == nil {
		return nil, "", commandRow{}
	}
	body = m.Get(field).Message().Interface()
	return body, string(field.Name()), commands[reflect.TypeOf(body)]
}

func subjectOf(c *fsmpb.Command) auditSubject {
	body, name, row := commandOf(c)
	if row.subject == nil {
		return auditSubject{action: auditaction.Named(name)}
	}
	return row.subject(body)
}

func requestSubject[T interface{ GetPod() *fsmpb.Pod }](c T) auditSubject {
	return auditSubject{auditaction.AllocationRequest, c.GetPod().FullName()}
}

func keySubject[T interface{ GetPubkey() []byte }](action auditaction.Action) func(T) auditSubject {
	return func(c T) auditSubject { return auditSubject{action, hexName(c.GetPubkey())} }
}

func keysSubject[T interface{ GetPubkeys() [][]byte }](action auditaction.Action) func(T) auditSubject {
	return func(c T) auditSubject { return auditSubject{action, hexNames(c.GetPubkeys())} }
}

func objectSubject(o *fsmpb.Object, verb string) auditSubject {
	kind, _ := objectNames(o)
	return auditSubject{objectAction(kind, verb), objectPath(o)}
}
