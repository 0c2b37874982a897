package fsm

import (
	"reflect"

	"google.golang.org/protobuf/proto"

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
	row((*entryTxn).beginSession, baseLevel, duringRestore, nil),
	row((*entryTxn).tick, baseLevel, duringRestore, nil),
	row((*entryTxn).setMember, baseLevel, duringRestore, nil),
	row((*entryTxn).removeMember, baseLevel, duringRestore, nil),
	row((*entryTxn).raiseFeatureLevel, baseLevel, duringRestore, nil),
	row((*entryTxn).checkpoint, RestoreLevel, duringRestore, nil),
	row((*entryTxn).recordAct, RestoreLevel, duringRestore, nil),
	row((*entryTxn).setNetwork, RevocationLevel, duringRestore, func(*fsmpb.SetNetwork) subject { return subject{"network.set", ""} }),

	// Encryption and access
	row((*entryTxn).installKeyring, baseLevel, duringRestore, nil),
	row((*entryTxn).updateKeyring, baseLevel, duringRestore, nil),
	row((*entryTxn).reseal, baseLevel, duringRestore, nil),
	row((*entryTxn).installSeed, baseLevel, duringRestore, func(*fsmpb.InstallSeed) subject { return subject{"seed.install", SecretSeed} }),
	row((*entryTxn).createToken, baseLevel, duringRestore, func(c *fsmpb.CreateToken) subject {
		return subject{"token.create", tokenID(c.GetToken())}
	}),
	row((*entryTxn).revokeToken, baseLevel, duringRestore, func(c *fsmpb.RevokeToken) subject { return subject{"token.revoke", c.GetId()} }),
	row((*entryTxn).extendTokens, SafeguardLevel, duringRestore, func(c *fsmpb.ExtendTokens) subject {
		return subject{"token.extend", truncateList(c.GetIds())}
	}),
	row((*entryTxn).setSuspension, RevocationLevel, duringRestore, suspensionSubject),

	// Restores
	row((*entryTxn).stageRestore, RestoreLevel, duringRestore, nil),
	row((*entryTxn).abandonRestore, RestoreLevel, duringRestore, nil),
	row((*entryTxn).finishRestore, RestoreLevel, duringRestore, func(c *fsmpb.FinishRestore) subject {
		return subject{"restore.finish", c.GetClusterId()}
	}),
	row((*entryTxn).settleAccount, RestoreLevel, duringRestore, nil),
	row((*entryTxn).allowReplacements, GateLevel, duringRestore, nil),
	row((*entryTxn).confirmRestore, RestoreLevel, duringRestore, func(*fsmpb.ConfirmRestore) subject {
		return subject{"restore.confirm", ""}
	}),
	row((*entryTxn).confirmToken, RestoreLevel, duringRestore, func(c *fsmpb.ConfirmToken) subject {
		return subject{"token.confirm", c.GetId()}
	}),

	// Allocations
	row((*entryTxn).allocate, baseLevel, afterRestore, requestSubject[*fsmpb.Allocate]),
	row((*entryTxn).allocateToSigner, SignerLevel, afterRestore, requestSubject[*fsmpb.AllocateToSigner]),
	row((*entryTxn).release, baseLevel, duringRestore, func(c *fsmpb.Release) subject {
		return subject{"allocation.release", c.GetNamespace() + "/" + c.GetPod()}
	}),
	row((*entryTxn).observePods, baseLevel, duringRestore, nil),
	row((*entryTxn).renewLease, baseLevel, afterRestore, nil),

	// Keys
	row((*entryTxn).generateKeys, baseLevel, afterRestore, nil),
	row((*entryTxn).setSpareKeys, baseLevel, duringRestore, nil),
	row((*entryTxn).adoptKeys, baseLevel, duringRestore, nil),
	row((*entryTxn).adoptMoreKeys, ExportLevel, duringRestore, nil),
	row((*entryTxn).importKeys, baseLevel, duringRestore, func(*fsmpb.ImportKeys) subject { return subject{"key.import", ""} }),
	row((*entryTxn).observeImports, ExportLevel, duringRestore, nil),
	row((*entryTxn).waiveDeposit, ExportLevel, duringRestore, keySubject[*fsmpb.WaiveDeposit]("key.waive-deposit")),
	row((*entryTxn).confirmStopped, baseLevel, duringRestore, keySubject[*fsmpb.ConfirmStopped]("key.proof")),
	row((*entryTxn).observeValidators, baseLevel, duringRestore, nil),
	row((*entryTxn).retireKeys, baseLevel, duringRestore, keysSubject[*fsmpb.RetireKeys]("key.retire")),
	row((*entryTxn).exportKeys, ExportLevel, afterRestore, keysSubject[*fsmpb.ExportKeys]("key.export")),

	// Pools
	row((*entryTxn).putPool, PoolLevel, duringRestore, func(c *fsmpb.PutPool) subject { return subject{"pool.put", c.GetName()} }),
	row((*entryTxn).deletePool, PoolLevel, afterRestore, func(c *fsmpb.DeletePool) subject { return subject{"pool.delete", c.GetName()} }),
	row((*entryTxn).moveKeys, PoolLevel, duringRestore, keysSubject[*fsmpb.MoveKeys]("key.move")),
	row((*entryTxn).offerKeys, PoolLevel, afterRestore, func(c *fsmpb.OfferKeys) subject { return subject{"keys.offer", c.GetPool()} }),
	row((*entryTxn).registerOffers, PoolLevel, duringRestore, func(*fsmpb.RegisterOffers) subject { return subject{"key.register", ""} }),
	row((*entryTxn).observeOffers, PoolLevel, duringRestore, nil),
	row((*entryTxn).approveDeposit, PoolLevel, afterRestore, keySubject[*fsmpb.ApproveDeposit]("key.sign-deposit")),
	row((*entryTxn).setPoolPod, PoolLevel, afterRestore, func(c *fsmpb.SetPoolPod) subject {
		return subject{"pool.pod", podName(c.GetPod().GetPod())}
	}),

	// The remote signer
	row((*entryTxn).decideSignatures, SignerLevel, afterRestore, nil),
	row((*entryTxn).importHistory, SignerLevel, duringRestore, nil),
	row((*entryTxn).pauseSigning, PoolLevel, duringRestore, func(*fsmpb.PauseSigning) subject { return subject{"signing.pause", ""} }),
	row((*entryTxn).resumeSigning, PoolLevel, duringRestore, func(*fsmpb.ResumeSigning) subject { return subject{"signing.resume", ""} }),
	row((*entryTxn).observeActivity, PoolLevel, afterRestore, nil),

	// Deposits and stakes
	row((*entryTxn).openAccount, baseLevel, duringRestore, nil),
	row((*entryTxn).stopAccount, baseLevel, duringRestore, nil),
	row((*entryTxn).resumeDeposits, baseLevel, duringRestore, func(c *fsmpb.ResumeDeposits) subject {
		return subject{"deposits.resume", hexName(c.GetAccount())}
	}),
	row((*entryTxn).advanceNonce, baseLevel, duringRestore, nil),
	row((*entryTxn).seeFinal, baseLevel, duringRestore, nil),
	row((*entryTxn).setDepositStatus, baseLevel, duringRestore, nil),
	row((*entryTxn).signDeposits, baseLevel, afterRestore, nil),
	row((*entryTxn).replaceDeposit, baseLevel, duringRestore, nil),
	row((*entryTxn).observeDeposits, baseLevel, duringRestore, nil),
	row((*entryTxn).allowExits, SafeguardLevel, afterRestore, exitsSubject),
	row((*entryTxn).dropRejectedExit, RevocationLevel, duringRestore, nil),
	row((*entryTxn).planStakeChange, ExportLevel, afterRestore, func(c *fsmpb.PlanStakeChange) subject {
		return subject{"stake.plan", hexName(c.GetOperation().GetPubkey())}
	}),
	row((*entryTxn).signStakeChange, ExportLevel, duringRestore, nil),
	row((*entryTxn).finishStakeChange, ExportLevel, duringRestore, nil),

	// Logical clouds
	row(revokingFormerUsers((*entryTxn).createOrReplace), baseLevel, duringRestore, func(c *fsmpb.PutObject) subject {
		if c.GetReplace() {
			return objectSubject(c.GetObject(), "change")
		}
		return objectSubject(c.GetObject(), "create")
	}),
	row(revokingFormerUsers((*entryTxn).deleteObject), baseLevel, duringRestore, func(c *fsmpb.DeleteObject) subject {
		return objectSubject(c.GetObject(), "delete")
	}),
	row((*entryTxn).actOnCloud, baseLevel, afterRestore, func(c *fsmpb.ActOnCloud) subject {
		return subject{"cloud." + actionTexts[c.GetAction()], c.GetProject() + "/" + c.GetCloud()}
	}),
	row((*entryTxn).installCloudKey, baseLevel, afterRestore, nil),
	row((*entryTxn).requestCertificates, baseLevel, afterRestore, nil),
	row((*entryTxn).observeCertificates, baseLevel, duringRestore, nil),
	row((*entryTxn).identifyCluster, baseLevel, duringRestore, nil),
	row((*entryTxn).observeCluster, ExportLevel, duringRestore, nil),
	row((*entryTxn).discloseKubeconfig, baseLevel, afterRestore, func(c *fsmpb.DiscloseKubeconfig) subject {
		return subject{"kubeconfig.disclose", c.GetProject() + "/" + c.GetCloud()}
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
type subject struct{ action, object string }

func row[T proto.Message](handle func(*entryTxn, T) Result, level uint32, duringRestore bool, subjectOf func(T) subject) commandRow {
	r := commandRow{
		body: reflect.TypeFor[T](), level: level, duringRestore: duringRestore,
		handle: func(w *entryTxn, body proto.Message) Result { return handle(w, body.(T)) },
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
		return subject{action: name}
	}
	return row.subject(body)
}

func requestSubject[T interface{ GetPod() *fsmpb.Pod }](c T) subject {
	return subject{"allocation.request", podName(c.GetPod())}
}

func keySubject[T interface{ GetPubkey() []byte }](action string) func(T) subject {
	return func(c T) subject { return subject{action, hexName(c.GetPubkey())} }
}

func keysSubject[T interface{ GetPubkeys() [][]byte }](action string) func(T) subject {
	return func(c T) subject { return subject{action, hexNames(c.GetPubkeys())} }
}

func objectSubject(o *fsmpb.Object, verb string) subject {
	kind, _ := objectNames(o)
	return subject{actionNames[kind] + "." + verb, objectPath(o)}
}
