package fsm

import (
	"fmt"
	"strings"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (s *script) gate() string {
	v := s.r.View()
	key := s.key()
	var pod *fsmpb.Pod
	if !s.args.flag("any-pod") {
		pod = s.pod()
		require.Equal(s.t, v.RefuseUse(key, Use{Purpose: ForMessage, Pod: pod}), v.RefuseSigner(pod, key))
	}
	ask := func(purpose Purpose) string {
		return refusalOr(v.RefuseUse(key, Use{Purpose: purpose, Pod: pod, AnyPod: pod == nil}), "allowed")
	}
	lines := []string{
		"message:  " + ask(ForMessage),
		"duty:     " + ask(ForDuty),
		"keystore: " + ask(ForKeystore),
		"export:   " + ask(ForExport),
	}
	if end := v.WaitEndsAt(v.Key(key)); end > v.Meta().GetClusterTimeMs() {
		lines = append(lines, fmt.Sprint("the wait ends at ", asDuration(end)))
	}
	return strings.Join(lines, "\n")
}

func (s *script) keystore() string {
	key := s.key()
	return refusalOr(s.r.View().RefuseUse(key, Use{Purpose: ForKeystore, Pod: s.pod()}), "allowed")
}

func (s *script) export() string {
	keys := s.keys()
	result := s.submit(&fsmpb.ExportKeys{
		Pubkeys:  keys,
		ExportId: s.args.text("id"),
		Force:    s.args.flag("force"),
		Again:    s.args.flag("again"),
	})
	if result.Refusal == nil {
		s.requireAudited("key.export", len(keys))
	}
	return refusalOr(result.Refusal, "keystores leave: "+keyList(keys))
}

func (s *script) importKeys() string {
	c := importOf(s.keys()...)
	c.ReadsChain = s.args.flag("check-deposit")
	return s.answer(c)
}

func (s *script) confirmStopped() string {
	key := s.key()
	return s.answer(&fsmpb.ConfirmStopped{
		Pubkey:     key,
		Fence:      s.r.View().Key(key).GetFence(),
		Proof:      proof(),
		WaitMs:     quarantineMS,
		CheckChain: s.args.flag("check-chain"),
	})
}

func (s *script) waiveDeposit() string {
	key := s.key()
	return s.answer(&fsmpb.WaiveDeposit{Pubkey: key, Fence: s.r.View().Key(key).GetFence()})
}

func (s *script) chain() string {
	key := s.key()
	keys := [][]byte{key}
	epoch := s.presentSlot() / scriptEpochSlots
	return s.answer(readChoice(&s.args, map[string]proto.Message{
		"active":    &fsmpb.ObserveActivity{Epoch: epoch, Active: s.r.finding(key)},
		"inactive":  &fsmpb.ObserveActivity{Epoch: epoch, Quiet: s.r.finding(key)},
		"deposited": &fsmpb.ObserveImports{Deposited: keys},
		"exited":    &fsmpb.RetireKeys{Pubkeys: keys, Reason: RetiredExited},
	}))
}

func (s *script) retire() string {
	return s.answer(&fsmpb.RetireKeys{Pubkeys: s.keys(), Reason: RetiredOperator, Force: s.args.flag("force")})
}

func (s *script) pause() string {
	return s.answer(&fsmpb.PauseSigning{Targets: targets(s.pauseTarget()), Reason: "by an operator"})
}

func (s *script) resume() string {
	return s.answer(&fsmpb.ResumeSigning{
		Targets:        targets(s.pauseTarget()),
		ConfirmStopped: s.args.flag("confirm-stopped"),
		CheckChain:     s.args.flag("check-chain"),
		WaitMs:         quarantineMS,
	})
}

func (s *script) pauseTarget() *fsmpb.PauseTarget {
	switch {
	case s.args.flag("all"):
		return AllTarget()
	case s.args.nextIs(keyPattern):
		return KeyTarget(s.key())
	case s.args.nextIs(podPattern):
		return PodInPoolTarget(s.pod(), s.args.textOr("pool", ""))
	}
	return PoolTarget(s.args.text("pool"))
}

func (s *script) pool() string {
	name := s.args.word(poolPattern)
	settings := poolSettings(byte(s.args.numberOr("address", 1)))
	settings.NoKeystores = s.args.flag("no-keystores")
	if n := s.args.numberOr("shared", 0); n > 0 {
		sharedAt(uint32(n))(settings)
	}
	return s.answer(&fsmpb.PutPool{Name: name, Settings: settings})
}

func (s *script) move() string {
	return s.answer(&fsmpb.MoveKeys{Pubkeys: s.keys(), Pool: s.args.text("pool")})
}

func keyFacts(v *View, keys []*fsmpb.Key) (facts []fact) {
	for _, k := range keys {
		facts = append(facts, fact{hexName(k.GetPubkey()), describeKey(v, k)})
	}
	return facts
}

func describeKey(v *View, k *fsmpb.Key) string {
	if k.GetHolder() != nil {
		// The holder's allocation shows the key, and View.Check has verified that the two agree.
		return ""
	}
	var text phrases
	switch k.GetState() {
	case fsmpb.KeyState_KEY_STATE_DEPOSITING:
		text = describeDeposit(v, v.Deposit(k.GetPubkey()))
	case fsmpb.KeyState_KEY_STATE_RESTING:
		text = phrases{describeQuarantine(k.GetProof(), k.GetFreeAtMs())}
	case fsmpb.KeyState_KEY_STATE_RETIRED:
		text = phrases{"retired (" + k.GetRetiredReason() + ")"}
	default:
		text = phrases{enumWord(k.GetState(), "KEY_STATE_")}
	}
	text.addIf(WaitsForChain(k), "chain check %s", enumWord(k.GetProof().GetCheck(), "CHECK_"))
	text.addIf(WaitsForDeposit(k), "deposit not found yet")
	text.addIf(k.GetPaused(), "paused")
	text.addIf(PoolID(k) != 0, "pool %s", v.PoolOf(k))
	return text.join()
}

func pauseFacts(v *View) (facts []fact) {
	for p := range v.Pauses() {
		facts = append(facts, fact{"pause of " + TargetName(p.GetTarget()), p.GetReason()})
	}
	return facts
}
