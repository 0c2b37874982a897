package beacontest

import (
	"bytes"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/hezesim"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Dialect is the beacon node whose answers from Izar on a node imitates. No standard describes them
// yet. They follow the sources of the clients' branches of 2 January 2027, and those of Lodestar
// follow a report in Obol's charon.
type Dialect int

// These are the dialects.
const (
	// Lighthouse finds nothing by a BLS key, and refuses to list a sync committee.
	Lighthouse Dialect = iota
	// Teku also takes padded keys. It lists an empty sync committee, and refuses to list deposits.
	Teku
	// Lodestar keeps the former fields, and knows only padded keys.
	Lodestar
)

const (
	// legacyDelay is UNREGISTERED_VALIDATOR_WITHDRAWABILITY_DELAY.
	legacyDelay = 2048
	xmssLength  = 40
)

// Izar is the fork of a node. A state is of that fork once its epoch has come and
// [State.UpgradeToIzar] has run.
type Izar struct {
	Epoch   uint64
	Dialect Dialect
	// Validators is nil before the upgrade, and otherwise has each validator by its BLS key.
	Validators map[validator.PublicKey]*IzarValidator
}

// IzarValidator is what the upgrade makes of a validator. A registered one keeps its [Validator.Status].
type IzarValidator struct {
	// Key and VRFRoot are nil unless the validator is registered.
	Key, VRFRoot         []byte
	BalanceGwei, MaxGwei uint64
	// isEnded means that the upgrade has exited the validator.
	isEnded bool
}

// ScheduleIzar schedules the fork.
func (s *State) ScheduleIzar(epoch uint64, d Dialect) {
	s.Izar = &Izar{Epoch: epoch, Dialect: d}
	s.Spec["IZAR_FORK_EPOCH"] = strconv.FormatUint(epoch, 10)
}

// UpgradeToIzar is upgrade_to_izar of specs/izar/fork.md in ethereum/consensus-specs, as far as it
// concerns validators. It takes the registrations of the finalized state.
func (s *State) UpgradeToIzar(registrations []hezesim.Registration) {
	all := make(map[validator.PublicKey]*IzarValidator, len(s.Validators))
	byIndex := make(map[uint64]*IzarValidator, len(s.Validators))
	isOngoing := make(map[uint64]bool)
	for key, v := range s.Validators {
		upgraded := &IzarValidator{BalanceGwei: v.EffectiveGwei, MaxGwei: v.Credentials.MaxEffectiveGwei()}
		index := uint64(v.Index) //nolint:gosec // not negative
		all[key], byIndex[index], isOngoing[index] = upgraded, upgraded, v.Status == "active_ongoing"
	}
	for _, r := range registrations {
		if v := byIndex[r.Index]; r.Index == r.Target {
			v.Key, v.VRFRoot = slices.Clone(r.Data[:xmssLength]), slices.Clone(r.Data[xmssLength:])
			if r.SweepThreshold >= 32 && r.SweepThreshold <= 8192 {
				v.MaxGwei = uint64(r.SweepThreshold) * validator.GweiPerETH
			}
			v.MaxGwei = max(v.MaxGwei, v.BalanceGwei)
		}
	}
	for _, r := range registrations {
		source, target := byIndex[r.Index], byIndex[r.Target]
		if r.Index != r.Target && isOngoing[r.Index] && isOngoing[r.Target] && target.Key != nil {
			moved := min(source.BalanceGwei, target.MaxGwei-min(target.MaxGwei, target.BalanceGwei))
			source.BalanceGwei -= moved
			target.BalanceGwei += moved
		}
	}
	for key, v := range s.Validators {
		hasEnded := strings.HasPrefix(v.Status, "exited_") || strings.HasPrefix(v.Status, "withdrawal_")
		all[key].isEnded = all[key].Key == nil && !v.Slashed && !hasEnded
	}
	s.Izar.Validators = all
}

func (s *State) isOfIzar(epoch uint64) bool {
	return s.Izar != nil && s.Izar.Validators != nil && epoch >= s.Izar.Epoch
}

// asksIzarState reports whether the state that a request names is of the fork.
func (n *Node) asksIzarState(q Request) bool {
	if q.isForFinalized() {
		return n.isOfIzar(n.FinalizedEpoch)
	}
	slot, err := strconv.ParseUint(q.parameters["state_id"], 10, 64)
	if err != nil {
		slot = n.head()
	}
	return n.isOfIzar(slot / n.SlotsPerEpoch)
}

func (v *IzarValidator) keyOr(bls validator.PublicKey) []byte {
	if v.Key == nil {
		return bls[:xmssLength]
	}
	return v.Key
}

// isNamed reports whether a request has the key in a form that the node knows.
func (f *Izar) isNamed(q Request, key []byte) bool {
	padded := validator.PublicKey(slices.Concat(make([]byte, 8), key))
	isBare := slices.ContainsFunc(q.NewKeys, func(asked []byte) bool { return bytes.Equal(asked, key) })
	return (isBare && f.Dialect != Lodestar) || (slices.Contains(q.Keys, padded) && f.Dialect != Lighthouse)
}

func (n *Node) izarValidators(q Request) Answer {
	asked := make(map[int]bool)
	for _, index := range q.Indexes {
		asked[index] = true
	}
	var found []string
	for bls := range n.Izar.Validators {
		v, upgraded := n.Validators[bls], n.Izar.Validators[bls]
		status := v.Status
		if q.isForFinalized() {
			status = v.FinalStatus
		}
		if status != "" && (asked[v.Index] || n.Izar.isNamed(q, upgraded.keyOr(bls))) {
			found = append(found, n.Izar.encode(bls, v, status))
		}
	}
	return n.fromChain(q, "", jsonList(found))
}

func (f *Izar) encode(bls validator.PublicKey, v *Validator, status string) string {
	upgraded := f.Validators[bls]
	exit, withdrawable := uint64(math.MaxUint64), uint64(math.MaxUint64)
	switch {
	case upgraded.isEnded:
		exit, withdrawable = f.Epoch, f.Epoch+legacyDelay
		if !strings.HasPrefix(status, "withdrawal_") {
			status = "exited_unslashed"
		}
	case v.Slashed || (!strings.HasPrefix(status, "pending_") && status != "active_ongoing"):
		exit, withdrawable = exitEpoch, withdrawableEpoch
	}
	version := v.Credentials[0]
	if upgraded.Key != nil {
		version = 3
	}
	owner, _ := v.Credentials.Address()
	identity := fmt.Sprintf(`"version":"%d","pubkey":"%#x","vrf_root":"0x%080x","execution_address":"%#x",`+
		`"max_effective_balance":"%d"`, version, upgraded.keyOr(bls), upgraded.VRFRoot, owner, upgraded.MaxGwei)
	if f.Dialect == Lodestar {
		identity = fmt.Sprintf(`"pubkey":"0x%096x","withdrawal_credentials":"%s"`, upgraded.keyOr(bls), v.Credentials)
	}
	return fmt.Sprintf(`{"index":"%d","balance":"%d","status":%q,"validator":{%s,"effective_balance":"%d",`+
		`"slashed":%t,"activation_eligibility_epoch":"1","activation_epoch":"2","exit_epoch":"%d",`+
		`"withdrawable_epoch":"%d"}}`, v.Index, upgraded.BalanceGwei, status, identity,
		upgraded.BalanceGwei/validator.GweiPerETH*validator.GweiPerETH, v.Slashed, exit, withdrawable)
}

// izarAnswer returns the answer to a request that the fork changes, or the zero value.
func (n *Node) izarAnswer(operation string, q Request) Answer {
	if !n.asksIzarState(q) {
		return Answer{}
	}
	switch operation {
	case "postStateValidators":
		return n.izarValidators(q)
	case "getEpochSyncCommittees":
		if n.Izar.Dialect == Teku {
			return n.fromChain(q, "", `{"validators":[],"validator_aggregates":[]}`)
		}
		return Refusal(http.StatusBadRequest)
	case "getPendingDeposits", "submitPoolVoluntaryExit":
		return Refusal(http.StatusBadRequest)
	case "getBlockV2":
		if b, found := n.findBlock(q.parameters["block_id"]); found && n.isOfIzar(b.Slot/n.SlotsPerEpoch) {
			body := n.block(q, b).Body
			body = strings.Replace(body, fmt.Sprintf(`"sync_aggregate":{"sync_committee_bits":"0x%02x"},`, b.SyncBits),
				"", 1)
			return answerf("%s", strings.Replace(body, `"version":"gloas"`, `"version":"izar"`, 1))
		}
	}
	return Answer{}
}
