package fsm

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

func (s *script) generate() string {
	next := s.r.View().Meta().GetNextIndex()
	return s.answer(&fsmpb.GenerateKeys{FirstIndex: next, Pubkeys: pubkeys(next, s.args.numberOr("keys", 1))})
}

// scriptTransaction returns a transaction whose hash begins with its nonce and its fee.
func scriptTransaction(nonce, fee uint64) *fsmpb.Attempt {
	hash := make([]byte, 32)
	hash[0] = byte(nonce)
	hash[1] = byte(fee)
	return &fsmpb.Attempt{Nonce: nonce, TxHash: hash, Raw: hash, FeeCapWei: fee, TipWei: fee}
}

func describeTransaction(hash []byte) string {
	return fmt.Sprintf("tx(nonce=%d fee=%d)", hash[0], hash[1])
}

func (s *script) signDeposit() string {
	key := s.key()
	nonce := s.args.number("nonce")
	d := signedFor(s.r.View(), nonce, key)
	d.Attempt = scriptTransaction(nonce, 1)
	return s.answer(&fsmpb.SignDeposits{
		ChainId:  1,
		Account:  s.r.account().GetAddress(),
		Deposits: []*fsmpb.SignedDeposit{d},
	})
}

func (s *script) replaceDeposit() string {
	key := s.key()
	attempt := scriptTransaction(s.args.number("nonce"), s.args.number("fee"))
	return s.answer(&fsmpb.ReplaceDeposit{Pubkey: key, Attempt: attempt})
}

func (s *script) deposit() string {
	key := s.key()
	kind := readChoice(&s.args, map[string]fsmpb.Observation_Kind{
		"sent": sent, "included": mined, "reorg": unmined, "finalized": final, "lost": lost, "third-party": foreign,
	})
	return s.answer(&fsmpb.ObserveDeposits{Observations: []*fsmpb.Observation{s.r.observation(kind, key)}})
}

func (s *script) pay() string {
	keys := s.r.payPools()
	require.NotEmpty(s.t, keys, "no deposit is needed")
	return "paid for " + keyList(keys)
}

func (s *script) stopDeposits() string {
	c := stopAt(s.args.number("next-nonce"))
	c.Stop.Reason = "a third party uses the account"
	return s.answer(c)
}

func (s *script) resumeDeposits() string {
	stop := s.r.View().StopOf(s.r.account())
	return s.answer(resumeAt(stop.GetNonce()))
}

func describeDeposit(v *View, d *fsmpb.Deposit) phrases {
	state := enumWord(d.GetState(), "DEPOSIT_STATE_")
	if d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_MINED {
		state = "included"
	}
	text := phrases{"deposit " + state}
	wanted := slices.ContainsFunc(collectRows(v.ToSign()), func(x *fsmpb.Deposit) bool {
		return bytes.Equal(x.GetPubkey(), d.GetPubkey())
	})
	text.addIf(wanted, "to be signed")
	for _, a := range d.GetAttempts() {
		text = append(text, describeTransaction(a.GetTxHash()))
	}
	for _, loss := range d.GetLosses() {
		text = append(text, "lost "+describeTransaction(loss.GetTxHash()))
	}
	return text
}

func paymentFacts(v *View) (facts []fact) {
	for a := range v.Accounts() {
		text := phrases{fmt.Sprint("next nonce ", a.GetNextNonce())}
		text.addIf(a.GetUnsettled(), "to be checked on the chain")
		text.addIf(v.StopOf(a) != nil, "stopped")
		facts = append(facts, fact{"funding account", text.join()})
	}
	return append(facts, fact{"keys to generate and pay for", strconv.Itoa(v.Shortfall())})
}
