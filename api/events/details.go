package events

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/audit"
	"github.com/keysteward/keysteward/fsm/auditaction"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/refusaltext"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

// detailOf returns the detail of an audit record as readable text.
func detailOf(a *fsmpb.Audit) string {
	detail := a.GetDetail()
	if refusalOf(a) != "" {
		return refusaltext.Of(detail)
	}
	switch auditaction.Named(a.GetAction()) {
	case auditaction.PoolPut:
		if pool, ok := audit.ParsePool(detail); ok {
			return poolSentences(pool)
		}
	case auditaction.StakePlan:
		if plan, ok := audit.ParseStakePlan(detail); ok {
			return planSentence(plan)
		}
	case auditaction.StakeFinish:
		if result, ok := audit.ParseStakeResult(detail); ok {
			return resultSentence(result)
		}
	}
	return audit.ReplaceTimes(searchedDetail(a), readableTime)
}

// proofPhrases says how a pod or key was proven stopped. The name of the proof's source follows.
var proofPhrases = map[string]string{
	fsmpb.Proof_KIND_CALLER.String():         "released without a check by ",
	fsmpb.Proof_KIND_OPERATOR.String():       "confirmed as stopped by ",
	fsmpb.Proof_KIND_POD_TERMINATED.String(): "terminated in Kubernetes, as seen by ",
	fsmpb.Proof_KIND_OUT_OF_SERVICE.String(): "Kubernetes node out of service, as seen by ",
	fsmpb.Proof_KIND_LEASE_EXPIRED.String():  "lease expired in ",
	fsmpb.Proof_KIND_REMOTE_SIGNER.String():  "further signing is refused by the ",
}

// searchedDetail does the part of [detailOf] that is cheap enough for a search through all records.
// It removes the ordinals of keys, which would show a limited caller how many keys other callers
// have.
func searchedDetail(a *fsmpb.Audit) string {
	detail, _ := audit.CutKeyList(a.GetAction(), a.GetDetail())
	if _, isGroup := fsm.GroupOf(a); isGroup {
		detail = audit.WithoutKeyList(detail)
	}
	action := auditaction.Named(a.GetAction())
	if action == auditaction.KeysGenerate || action == auditaction.KeysOffer {
		// A plain "index" could be mistaken for the validator index.
		return strings.Replace(detail, " from index ", " from seed index ", 1)
	}
	if !strings.HasSuffix(a.GetAction(), ".proof") {
		return detail
	}
	if kind, source, _ := strings.Cut(detail, " by "); proofPhrases[kind] != "" {
		return proofPhrases[kind] + source
	}
	return detail
}

func readableTime(t audit.Time) string {
	return time.UnixMilli(int64(t)).UTC().Format("2006-01-02 15:04 UTC")
}

// poolSentences describes a pool's settings, and omits those that are unset.
func poolSentences(p audit.Pool) string {
	payer := "The cluster"
	if p.External {
		payer = "Another party"
	}
	sentences := []string{fmt.Sprintf("%s pays %s ETH for each key.", payer, formatETH(p.AmountGwei))}
	addIf := func(isSet bool, sentence string, values ...any) {
		if isSet {
			sentences = append(sentences, fmt.Sprintf(sentence, values...))
		}
	}
	owner := formatAddress(p.Credentials)
	recipient := formatAddress(p.FeeRecipient)
	addIf(owner != "", "Stakes return to %s.", owner)
	addIf(p.FormerWithdrawal != "", "The withdrawal address was %s.", formatFormer(p.FormerWithdrawal))
	addIf(recipient != "", "Fees go to %s.", recipient)
	addIf(p.FormerFeeRecipient != "", "The fee recipient was %s.", formatFormer(p.FormerFeeRecipient))
	addIf(p.GasLimit > 0, "The gas limit is %d.", p.GasLimit)
	addIf(p.MaxKeys > 0, "The key limit is %d.", p.MaxKeys)
	//nolint:gosec // at most fsm.MaxCopies
	addIf(p.Copies > 0, "Each key is shared by %s.", format.Plural(int(p.Copies), "pod"))
	addIf(p.SharedKeys > 0, "The cluster pays for up to %d shared keys.", p.SharedKeys)
	addIf(len(p.Groups) > 0, "Groups: %s.", strings.Join(p.Groups, ", "))
	addIf(len(p.Namespaces) > 0, "Namespaces: %s.", strings.Join(p.Namespaces, ", "))
	if p.Keystores != nil {
		addIf(*p.Keystores, "Keystores are allowed.")
		addIf(!*p.Keystores, "Keystores are forbidden.")
	}
	addIf(p.PauseOnSlashing, "A slashing pauses the pool.")
	addIf(p.Graffiti != "", "The graffiti is %q.", p.Graffiti)
	return strings.Join(sentences, " ")
}

// formatAddress formats the last 20 bytes as an Ethereum address. It returns "" if there are fewer.
func formatAddress(bytes []byte) string {
	const length = 20
	if len(bytes) < length {
		return ""
	}
	return validator.FormatAddress([length]byte(bytes[len(bytes)-length:]))
}

// formatFormer formats a result of [audit.Address].
func formatFormer(stored string) string {
	address, _ := hex.DecodeString(strings.TrimPrefix(stored, "0x"))
	return cmp.Or(formatAddress(address), "not set")
}

func formatETH(gwei uint64) string { return strconv.FormatFloat(float64(gwei)/1e9, 'f', -1, 64) }

func planSentence(p audit.StakePlan) string {
	sentence := "Change " + p.ID + ": " + enumLabel(p.Kind)
	if p.AmountGwei > 0 {
		sentence += " of " + formatETH(p.AmountGwei) + " ETH"
	}
	if len(p.Target) > 0 {
		sentence += fmt.Sprintf(" into %#x", p.Target)
	}
	return sentence
}

func resultSentence(r audit.StakeResult) string {
	sentence := "Change " + r.ID + ": " + enumLabel(r.State)
	if len(r.TxHash) > 0 {
		sentence += fmt.Sprintf(" in transaction %#x", r.TxHash)
	}
	if words := strings.Fields(r.Reason); len(words) > 0 {
		sentence += ": " + strings.Join(words, " ")
	}
	return sentence
}

// enumLabel turns the name of a protobuf value, such as "KIND_TOP_UP", into "top-up".
func enumLabel(name string) string {
	_, word, _ := strings.Cut(strings.ToLower(name), "_")
	return cmp.Or(strings.ReplaceAll(word, "_", "-"), name)
}
