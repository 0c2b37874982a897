package fsm

import (
	"iter"
	"strings"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// maxStatus is the maximum length of a validator's status, in bytes.
const maxStatus = 64

// observeValidators records the beacon chain's data about validators. Unknown public keys are
// skipped. No other command depends on it.
func (w *entryTxn) observeValidators(c *fsmpb.ObserveValidators) Result {
	for _, v := range c.GetValidators() {
		if len(v.GetStatus()) > maxStatus {
			return Result{Refusal: refuseValidatorStatusInvalid(len(v.GetStatus()))}
		}
	}
	for _, v := range c.GetValidators() {
		old := w.key(v.GetPubkey())
		if old == nil {
			continue
		}
		k := copyKey(old)
		k.ValidatorStatus, k.ValidatorIndex, k.EffectiveBalanceGwei = v.GetStatus(), v.GetIndex(), v.GetEffectiveBalanceGwei()
		if k.GetValidatorStatus() == "" {
			k.ValidatorIndex, k.EffectiveBalanceGwei = 0, 0
		}
		w.putKey(k)
	}
	return Result{}
}

const indexSlashed = "slashed"

func isSlashedAndInUse(k *fsmpb.Key) bool {
	return strings.HasSuffix(k.GetValidatorStatus(), "_slashed") && k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED
}

// SlashedKeys iterates over the keys whose validator is slashed, until that is final and they are retired.
func (v *View) SlashedKeys() iter.Seq[*fsmpb.Key] {
	return rows[*fsmpb.Key](v.txn, tableKeys, indexSlashed)
}
