package fsm

import (
	"reflect"

	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// Whether a command may run while a restore is unconfirmed. It must not if it could assign, sign or apply something a
// second time, because the lost history may have done so. A replacement transaction may: it has the nonce of the known
// one, so the chain includes only one of them.
const (
	duringRestore = true
	afterRestore  = false
)

// commands has one row for each command of fsm.proto: its handler, the feature level that brought it, whether it may run
// during a restore, and the subject of the audit record of its refusal. docs/development.md says how to add one.
var commands = commandTable(
	// The cluster
	row((*entryTxn).beginSession, 0, duringRestore, nil),
	row((*entryTxn).tick, 0, duringRestore, nil),
	row((*entryTxn).setMember, 0, duringRestore, nil),
	row((*entryTxn).removeMember, 0, duringRestore, nil),
	row((*entryTxn).raiseFeatureLevel, 0, duringRestore, nil),
	row((*entryTxn).checkpoint, RestoreLevel, duringRestore, nil),
	row((*entryTxn).recordAct, RestoreLevel, duringRestore, nil),

	// Encryption and access
	row((*entryTxn).installKeyring, 0, duringRestore, nil),
	row((*entryTxn).updateKeyring, 0, duringRestore, nil),
	row((*entryTxn).reseal, 0, duringRestore, nil),
	row((*entryTxn).installSeed, 0, duringRestore, func(*fsmpb.InstallSeed) subject { return subject{"seed.install", SecretSeed} }),
	row((*entryTxn).createToken, 0, duringRestore, func(c *fsmpb.CreateToken) subject {
		return subject{"token.create", tokenID(c.GetToken())}
	}),
	row((*entryTxn).revokeToken, 0, duringRestore, func(c *fsmpb.RevokeToken) subject { return subject{"token.revoke", c.GetId()} }),

	// Restores
	row((*entryTxn).stageRestore, RestoreLevel, duringRestore, nil),
	row((*entryTxn).abandonRestore, RestoreLevel, duringRestore, nil),
	row((*entryTxn).finishRestore, RestoreLevel, duringRestore, func(c *fsmpb.FinishRestore) subject {
		return subject{"restore.finish", c.GetClusterId()}
	}),
	row((*entryTxn).settleAccount, RestoreLevel, duringRestore, nil),
	row((*entryTxn).confirmRestore, RestoreLevel, duringRestore, func(*fsmpb.ConfirmRestore) subject { return subject{"restore.confirm", ""} }),
	row((*entryTxn).confirmToken, RestoreLevel, duringRestore, func(c *fsmpb.ConfirmToken) subject { return subject{"token.confirm", c.GetId()} }),

	// Allocations
	row((*entryTxn).allocate, 0, afterRestore, requestSubject[*fsmpb.Allocate]),
	row((*entryTxn).allocateToSigner, SignerLevel, afterRestore, requestSubject[*fsmpb.AllocateToSigner]),
	row((*entryTxn).release, 0, duringRestore, func(c *fsmpb.Release) subject {
		return subject{"allocation.release", c.GetNamespace() + "/" + c.GetPod()}
	}),
	row((*entryTxn).observePods, 0, duringRestore, nil),
	row((*entryTxn).renewLease, 0, afterRestore, nil),

	// Keys
	row((*entryTxn).generateKeys, 0, afterRestore, nil),
	row((*entryTxn).setSpareKeys, 0, duringRestore, nil),
	row((*entryTxn).adoptKeys, 0, duringRestore, nil),
	row((*entryTxn).adoptMoreKeys, ExportLevel, duringRestore, nil),
	row((*entryTxn).importKeys, 0, duringRestore, func(*fsmpb.ImportKeys) subject { return subject{"key.import", ""} }),
	row((*entryTxn).observeImports, ExportLevel, duringRestore, nil),
	row((*entryTxn).waiveDeposit, ExportLevel, duringRestore, keySubject[*fsmpb.WaiveDeposit]("key.waive-deposit")),
	row((*entryTxn).confirmStopped, 0, duringRestore, keySubject[*fsmpb.ConfirmStopped]("key.proof")),
	row((*entryTxn).observeValidators, 0, duringRestore, nil),
	row((*entryTxn).retireKeys, 0, duringRestore, keysSubject[*fsmpb.RetireKeys]("key.retire")),
	row((*entryTxn).exportKeys, ExportLevel, afterRestore, keysSubject[*fsmpb.ExportKeys]("key.export")),

	// Pools. Their fields in older commands have that level too: see poolFieldsLevel.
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
	row((*entryTxn).openAccount, 0, duringRestore, nil),
	row((*entryTxn).stopAccount, 0, duringRestore, nil),
	row((*entryTxn).resumeDeposits, 0, duringRestore, func(c *fsmpb.ResumeDeposits) subject {
		return subject{"deposits.resume", hexName(c.GetAccount())}
	}),
	row((*entryTxn).advanceNonce, 0, duringRestore, nil),
	row((*entryTxn).seeFinal, 0, duringRestore, nil),
	row((*entryTxn).setDepositStatus, 0, duringRestore, nil),
	row((*entryTxn).signDeposits, 0, afterRestore, nil),
	row((*entryTxn).replaceDeposit, 0, duringRestore, nil),
	row((*entryTxn).observeDeposits, 0, duringRestore, nil),
	row((*entryTxn).allowExits, SafeguardLevel, afterRestore, exitsSubject),
	row((*entryTxn).planStakeChange, ExportLevel, afterRestore, func(c *fsmpb.PlanStakeChange) subject {
		return subject{"stake.plan", hexName(c.GetOperation().GetPubkey())}
	}),
	row((*entryTxn).signStakeChange, ExportLevel, duringRestore, nil),
	row((*entryTxn).finishStakeChange, ExportLevel, duringRestore, nil),

	// Logical clouds. Later fields have levels of their own: see cloudFieldsLevel.
	row(revokingFormerUsers((*entryTxn).createOrReplace), 0, duringRestore, func(c *fsmpb.PutObject) subject {
		if c.GetReplace() {
			return objectSubject(c.GetObject(), "change")
		}
		return objectSubject(c.GetObject(), "create")
	}),
	row(revokingFormerUsers((*entryTxn).deleteObject), 0, duringRestore, func(c *fsmpb.DeleteObject) subject {
		return objectSubject(c.GetObject(), "delete")
	}),
	row((*entryTxn).actOnCloud, 0, afterRestore, func(c *fsmpb.ActOnCloud) subject {
		return subject{"cloud." + actionTexts[c.GetAction()], c.GetProject() + "/" + c.GetCloud()}
	}),
	row((*entryTxn).installCloudKey, 0, afterRestore, nil),
	row((*entryTxn).requestCertificates, 0, afterRestore, nil),
	row((*entryTxn).observeCertificates, 0, duringRestore, nil),
	row((*entryTxn).identifyCluster, 0, duringRestore, nil),
	row((*entryTxn).observeCluster, ExportLevel, duringRestore, nil),
	row((*entryTxn).discloseKubeconfig, 0, afterRestore, func(c *fsmpb.DiscloseKubeconfig) subject {
		return subject{"kubeconfig.disclose", c.GetProject() + "/" + c.GetCloud()}
	}),
)

// commandRow is all that the state machine knows of a kind of command.
type commandRow struct {
	body          reflect.Type
	handle        func(*entryTxn, proto.Message) Result
	level         uint32
	duringRestore bool
	// subject is nil if the action is the command's name in fsm.proto, without an object.
	subject func(proto.Message) subject
}

// subject is the action and the object of an audit record. It is hashed: never change one.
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

// commandOf returns the body of a command, its name in fsm.proto, and its row. All are zero if it has no body.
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
