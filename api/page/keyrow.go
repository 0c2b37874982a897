package page

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/conditions"
)

type keyRow struct {
	Pods                 []string
	Pubkey, Pool, Detail string
	State                string
	// Health is zero for a visitor without sign-in.
	Health                                      wire.Health
	Index, Validator, Explorer, Balance, Signed string
	MayRetire, MayPause                         bool
	// Linked is false for a visitor without sign-in, who cannot open the pages of keys and pods.
	Linked bool
}

var keyStates = [...]struct {
	filter string
	inAPI  wire.KeyState
}{
	fsmpb.KeyState_KEY_STATE_GENERATED:  {"generated", wire.KeyStateGenerated},
	fsmpb.KeyState_KEY_STATE_DEPOSITING: {"depositing", wire.KeyStateDepositing},
	fsmpb.KeyState_KEY_STATE_FREE:       {"free", wire.KeyStateFree},
	fsmpb.KeyState_KEY_STATE_HELD:       {"assigned", wire.KeyStateHeld},
	fsmpb.KeyState_KEY_STATE_RESTING:    {"quarantined", wire.KeyStateResting},
	fsmpb.KeyState_KEY_STATE_RETIRED:    {"retired", wire.KeyStateRetired},
	fsmpb.KeyState_KEY_STATE_OFFERED:    {"offered", wire.KeyStateOffered},
	fsmpb.KeyState_KEY_STATE_SHARED:     {"shared", wire.KeyStateShared},
}

// stateLabel converts a value of the parameter state to the label that `keysteward status` uses.
// The value for held keys stays "assigned", because links and CSV files of released versions use
// it.
func stateLabel(filter string) string {
	if filter == "assigned" {
		return "Held"
	}
	return capitalize(filter)
}

func (v *viewRequest) keyRow(k *fsmpb.Key) keyRow {
	pods := v.podsOf(k)
	k = v.redactKey(k)
	state := keyStates[k.GetState()]
	row := keyRow{
		Pubkey: httpserver.Hex(k.GetPubkey()), Pods: pods, Pool: v.poolLabel(fsm.PoolID(k)),
		State:     stateLabel(state.filter),
		Detail:    strings.TrimSuffix(conditions.RetiredReason(k)+": "+k.GetRetiredDetail(), ": "),
		Validator: validatorStatus(k.GetValidatorStatus()), Balance: formatBillions(k.GetEffectiveBalanceGwei()),
		Signed:    v.epochText(v.signedEpoch(k.GetPubkey())),
		MayRetire: k.GetState() != fsmpb.KeyState_KEY_STATE_RETIRED && v.May("retire"),
		Linked:    v.SignedIn(),
	}
	if v.SignedIn() {
		row.Health = v.cfg.Overview.HealthOfKey(v.call.Caller, v.state, k)
		row.MayPause = v.mayPauseKey(k)
	}
	if fsm.IsErased(k) {
		row.Detail = "secret erased; " + row.Detail
	}
	if row.Validator != "" {
		row.Index = strconv.FormatUint(k.GetValidatorIndex(), 10)
	}
	row.Explorer = v.Explorer("validator", cmp.Or(row.Index, row.Pubkey))
	return row
}

// podsOf returns the names of the pods that a key is assigned to. If there are none, it returns the
// pod that held the key before its quarantine, or the pod that has reserved it.
func (v *viewRequest) podsOf(k *fsmpb.Key) (names []string) {
	for _, p := range v.call.PodsOf(k) {
		names = append(names, p.FullName())
	}
	if name := holderName(k); names == nil && name != "" {
		return []string{name}
	}
	return names
}

// poolLabel returns the name of a pool, or "" for the default pool.
func (v *viewRequest) poolLabel(id uint32) string {
	if id == 0 {
		return ""
	}
	return v.state.PoolName(id)
}

// validatorStatus converts a status of the Beacon API to words.
func validatorStatus(name string) string {
	return strings.ReplaceAll(strings.TrimSuffix(name, "_ongoing"), "_", " ")
}

// signedEpoch returns the epoch of the key's last signed block or attestation, or -1 if there is
// none. It ignores entries without a signing root, because those are low watermarks and not
// signatures.
func (v *viewRequest) signedEpoch(pubkey []byte) int64 {
	h := v.state.SigningHistory(pubkey)
	epoch := int64(-1)
	if a := h.GetAttestation(); len(a.GetSigningRoot()) > 0 {
		epoch = httpserver.Int(a.GetTarget())
	}
	b := h.GetBlock()
	chain := v.cfg.Validators.Chain
	if len(b.GetSigningRoot()) > 0 && chain != nil {
		epoch = max(epoch, httpserver.Int(b.GetSlot())/chain.SlotsPerEpoch)
	}
	return epoch
}

func (v *viewRequest) epochText(epoch int64) string {
	chain := v.cfg.Validators.Chain
	switch {
	case epoch < 0:
		return ""
	case chain == nil:
		return "Epoch " + groupDigits(epoch)
	}
	present := int64(time.Since(chain.GenesisTime).Seconds()) / chain.SecondsPerSlot / chain.SlotsPerEpoch
	if epoch >= present {
		return "This epoch"
	}
	return countWithNoun(present-epoch, "epoch ago", "epochs ago")
}
