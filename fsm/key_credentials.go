package fsm

import (
	"bytes"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
)

const credentialsLength = 32

// RecordsCredentials reports whether the cluster's feature level allows it to record the
// credentials of validators.
func (v *View) RecordsCredentials() bool { return v.Meta().GetFeatureLevel() >= RevocationLevel }

// CurrentCredentials returns the 32 bytes of a validator's withdrawal credentials, or nil if they
// are unknown. The result is what the beacon chain last showed. If no beacon node has reported the
// validator, the credentials are derived from its deposit and from the cluster's stake changes.
func (v *View) CurrentCredentials(k *fsmpb.Key) []byte {
	if observed := rowByID(v.txn, tableCredentials, k.GetPubkey()); observed != nil {
		return observed.GetCredentials()
	}
	credentials := k.GetAdopted().GetCredentials()
	if d := v.Deposit(k.GetPubkey()); d.GetState() == fsmpb.DepositState_DEPOSIT_STATE_FINAL {
		credentials = d.GetCredentials()
	}
	if len(credentials) != credentialsLength {
		return nil
	}
	if k.GetValidatorStatus() == "" && v.wasMadeCompounding(k) {
		const compoundingPrefix = 0x02
		return slices.Concat([]byte{compoundingPrefix}, credentials[1:])
	}
	return credentials
}

func (v *View) wasMadeCompounding(k *fsmpb.Key) bool {
	for s := range v.StakeChangesOf(k.GetPubkey()) {
		if s.GetState() == fsmpb.StakeChange_STATE_FINAL && bytes.Equal(s.GetOperation().GetTarget(), k.GetPubkey()) {
			return true
		}
	}
	return false
}

func (w keyTxn) observeCredentials(k *fsmpb.Key, credentials []byte) {
	if len(credentials) == credentialsLength {
		w.recordFirstAddress(k, credentials)
		mustInsert(w.txn, tableCredentials, &fsmpb.ObservedCredentials{Pubkey: k.GetPubkey(), Credentials: credentials})
	}
}
