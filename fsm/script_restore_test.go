package fsm

import (
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (s *script) backup() string {
	s.lastBackup = snapshot(s.t, s.r.View())
	return "ok"
}

func (s *script) restore() string {
	require.NotNil(s.t, s.lastBackup, "there is no backup")
	if s.args.flag("into-empty-cluster") {
		s.r.StateMachine = New()
		s.r.ok(&fsmpb.BeginSession{NodeId: "n1", NewClusterId: "empty"})
		s.r.ok(&fsmpb.RaiseFeatureLevel{Level: FeatureLevel})
	}
	s.r.restoreAndBegin(fmt.Sprint("restore-", s.r.index), s.lastBackup)
	return "ok"
}

func (s *script) searchDeposits() string {
	var indexes []uint64
	for s.args.nextIs(keyPattern) {
		indexes = append(indexes, s.names.of(s.key())-1)
	}
	s.r.settled(s.args.numberOr("next-nonce", s.r.account().GetNextNonce()), indexes...)
	return "ok"
}

func (s *script) allowReplacements() string {
	return s.answer(&fsmpb.AllowReplacements{Number: s.r.View().Meta().GetRestore().GetNumber()})
}

func (s *script) confirm() string {
	return s.answer(&fsmpb.ConfirmRestore{
		Number:       s.r.View().Meta().GetRestore().GetNumber(),
		Proof:        proof(),
		WaitMs:       quarantineMS,
		QuietEpoch:   s.args.flag("quiet-epoch"),
		HoldDeposits: s.args.flag("hold-deposits"),
	})
}

func restoreFacts(v *View) (facts []fact) {
	r := v.Meta().GetRestore()
	switch {
	case v.RestoreOpen():
		facts = append(facts, fact{"restore", "unconfirmed"})
	case r != nil:
		facts = append(facts, fact{"restore", fmt.Sprint("confirmed, barrier at ", asDuration(r.GetBarrierMs()))})
	}
	if held := r.GetHoldReasons(); len(held) > 0 {
		facts = append(facts, fact{"hold on payments", strings.Join(held, "; ")})
	}
	if keys := r.GetFirstDiscardedImports(); len(keys) > 0 {
		facts = append(facts, fact{"discarded imports", keyList(keys)})
	}
	return facts
}
