package validators

import (
	"bytes"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/big"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

// These bounds are in gwei. An amount outside them was probably meant in another unit. "Cap" is a
// builder's maxExecutionPaymentGwei.
const (
	highestUsualMinBid = 10 * validator.GweiPerETH
	highestUsualCap    = 100_000 * validator.GweiPerETH
	lowestUsualCap     = 10_000
)

// maxNamedPods is how many pods a warning names.
const maxNamedPods = 5

// settingWarnings names the settings that are valid, but can be mistakes.
func settingWarnings(s *fsmpb.PoolSettings) []string {
	return slices.Concat(amountWarnings(s), biddingWarnings(s.GetBidding()))
}

func biddingWarnings(b *fsmpb.Bidding) (warnings []string) {
	wrongUnit := func(field string, gwei uint64, effect string) {
		eth := format.Decimal(new(big.Int).SetUint64(gwei), format.ETHDigits-format.GweiDigits)
		warnings = append(warnings, fmt.Sprintf(`%s is %s ETH, so %s: a plain number is in gwei, not in wei or ETH; `+
			`write the unit, as in "0.05 ETH"`, field, eth, effect))
	}
	if b.GetMinBidGwei() > highestUsualMinBid {
		wrongUnit("minBidGwei", b.GetMinBidGwei(), "almost every bid is ignored")
	}
	for i, builder := range b.GetBuilders() {
		field := fmt.Sprintf("builders[%d]", i)
		if urlList.MatchString(builder.GetUrl()) {
			warnings = append(warnings, field+".url: "+urlListAdvice)
		}
		switch gwei := builder.GetMaxExecutionPaymentGwei(); {
		case gwei == 0, gwei == math.MaxInt64:
		case gwei > highestUsualCap:
			wrongUnit(field+".maxExecutionPaymentGwei", gwei, "promised payments count practically without limit")
		case gwei < lowestUsualCap:
			wrongUnit(field+".maxExecutionPaymentGwei", gwei, "promised payments count as almost nothing")
		case gwei < b.GetMinBidGwei():
			warnings = append(warnings, field+".maxExecutionPaymentGwei is below minBidGwei, so bids with only a "+
				"promised payment are always ignored: raise maxExecutionPaymentGwei, or lower minBidGwei")
		}
	}
	return warnings
}

func hasEmptyBuilders(s *fsmpb.PoolSettings) bool {
	return s.GetBidding() != nil && len(s.GetBidding().GetBuilders()) == 0
}

// amountWarnings warns if a deposit is too small to activate a validator. There is one exception: a
// deposit of 1 ETH with compounding credentials that another party pays. Lido's stVaults start with
// such a deposit, and add the rest as a top-up.
func amountWarnings(s *fsmpb.PoolSettings) []string {
	predeposit := s.GetExternal() && s.GetCompounding() && s.GetAmountGwei() == validator.MinDepositGwei
	if s.GetAmountGwei() >= validator.ActivationGwei || predeposit {
		return nil
	}
	eth := float64(s.GetAmountGwei()) / float64(validator.GweiPerETH)
	return []string{fmt.Sprintf(
		"each deposit is %g ETH, so its validator is not activated until a top-up brings it to 32 ETH",
		eth)}
}

// changeWarnings describes how new settings affect the existing keys and pods of a pool. The pool
// is nil if it is new.
func changeWarnings(view *fsm.View, pool *fsmpb.Pool, s *fsmpb.PoolSettings) (warnings []string) {
	if hasEmptyBuilders(s) && !hasEmptyBuilders(pool.GetSettings()) {
		warnings = append(warnings, "an empty list of builders makes Prysm stop registering with MEV-Boost at once, "+
			"even before Gloas: to keep its relays until the fork, omit builders or list the relays, "+
			"and apply the empty list after the fork")
	}
	if pool == nil {
		return warnings
	}
	warnings = append(warnings, formerCredentialsWarnings(view, pool, s)...)
	if pool.GetSettings().GetGasLimit() != 0 && s.GetGasLimit() == 0 {
		warnings = append(warnings, "without gasLimit, Nimbus votes for its own default and ignores the network's "+
			"schedule: if the pool has pods with Nimbus, set gasLimit again")
	}
	if pool.GetSettings().GetNoKeystores() && !s.GetNoKeystores() {
		warnings = append(warnings,
			"this allows keystores and exports again: to keep the secrets in the cluster, set keystores to false")
	}
	return append(warnings, podWarnings(view, pool, s)...)
}

// podWarnings names the pods that have or await keys of the pool, but would be refused under the
// settings s.
func podWarnings(view *fsm.View, pool *fsmpb.Pool, s *fsmpb.PoolSettings) (warnings []string) {
	var inForbiddenNamespace, withOwnAllocation, withKeystores []string
	add := func(pod *fsmpb.Pod, hasKeystores bool) {
		name := fsm.PodTarget(pod).GetName()
		if !fsm.AllowsNamespace(&fsmpb.Pool{Settings: s}, pod.GetNamespace()) {
			inForbiddenNamespace = append(inForbiddenNamespace, name)
		} else if s.GetCopies() > 0 {
			withOwnAllocation = append(withOwnAllocation, name)
		}
		if hasKeystores && s.GetNoKeystores() {
			withKeystores = append(withKeystores, name)
		}
	}
	for a := range view.Allocations() {
		if a.GetPool() == pool.GetId() && a.GetProof() == nil {
			add(a.GetPod(), !a.GetRemote())
		}
	}
	for r := range view.Requests() {
		if r.GetPool() == pool.GetId() {
			add(r.GetPod(), false)
		}
	}
	warn := func(pods []string, text string) {
		slices.Sort(pods)
		pods = slices.Compact(pods)
		if len(pods) > 0 {
			examples := strings.Join(pods[:min(len(pods), maxNamedPods)], ", ")
			warnings = append(warnings, fmt.Sprintf(text, format.Plural(len(pods), "pod"), examples))
		}
	}
	warn(inForbiddenNamespace, "the pool does not allow the namespace of %s, such as %s: "+
		"these pods keep signing with the keys that they hold or have requested, but get no keys after a restart; "+
		"to end their access now, stop them and run keysteward release")
	warn(withOwnAllocation, "the pool is shared, but keys stay allocated to %s, such as %s: these pods keep signing, "+
		"but a replacement pod gets no keys until it joins the pool with keysteward signer-proxy --pool")
	warn(withKeystores, "keystores were already sent to %s, such as %s: "+
		"they cannot be revoked, and a pod that restarts gets no keys until it uses the remote signer")
	return warnings
}

// formerCredentialsWarnings warns about the keys whose deposits can still be paid with withdrawal
// credentials that differ from the settings s.
func formerCredentialsWarnings(view *fsm.View, pool *fsmpb.Pool, s *fsmpb.PoolSettings) (warnings []string) {
	if keys, former := otherCredentials(view, view.OfferedKeys(pool.GetId(), 0), s); keys > 0 {
		warnings = append(warnings, fmt.Sprintf("the withdrawal credentials of %s stay %s: "+
			"deposit data that you have already distributed still uses them, "+
			"so recall those files and generate new keys", format.Plural(keys, "offered key"), former))
	}
	if keys, former := otherCredentials(view, view.KeysWithFixedTerms(pool.GetId()), s); keys > 0 {
		warnings = append(warnings,
			fmt.Sprintf("the withdrawal credentials of %s stay %s: see keysteward deposits list",
				format.Plural(keys, "pending deposit"), former))
	}
	return warnings
}

// otherCredentials counts the keys whose withdrawal credentials differ from the settings s, and
// lists these credentials.
func otherCredentials(view *fsm.View, keys iter.Seq[*fsmpb.Key], s *fsmpb.PoolSettings) (count int, list string) {
	others := make(map[string]bool)
	for k := range keys {
		if t := view.TermsOf(k); t != nil && !bytes.Equal(t.GetCredentials(), fsm.CredentialsOf(s)) {
			count++
			others[validator.Credentials(t.GetCredentials()).String()] = true
		}
	}
	return count, strings.Join(slices.Sorted(maps.Keys(others)), ", ")
}
