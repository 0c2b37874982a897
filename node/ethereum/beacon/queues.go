package beacon

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	pathWithdrawals    = "/eth/v1/beacon/states/head/pending_partial_withdrawals"
	pathConsolidations = "/eth/v1/beacon/states/head/pending_consolidations"
)

type pendingWithdrawal struct {
	Index beaconapi.Number `json:"validator_index"`
	Gwei  beaconapi.Number `json:"amount"`
	Epoch beaconapi.Number `json:"withdrawable_epoch"`
}

type pendingConsolidation struct {
	Source beaconapi.Number `json:"source_index"`
	Target beaconapi.Number `json:"target_index"`
}

// queueRules are the constants of the Electra and Gloas forks that limit withdrawal and
// consolidation requests. A constant that the beacon node does not report is 0.
type queueRules struct {
	MaxWithdrawals    beaconapi.Number `json:"PENDING_PARTIAL_WITHDRAWALS_LIMIT"`
	MaxConsolidations beaconapi.Number `json:"PENDING_CONSOLIDATIONS_LIMIT"`
	LeastChurn        beaconapi.Number `json:"MIN_PER_EPOCH_CHURN_LIMIT_ELECTRA"`
	MostExitChurn     beaconapi.Number `json:"MAX_PER_EPOCH_ACTIVATION_EXIT_CHURN_LIMIT"`
	Quotient          beaconapi.Number `json:"CHURN_LIMIT_QUOTIENT"`
	GloasQuotient     beaconapi.Number `json:"CONSOLIDATION_CHURN_LIMIT_QUOTIENT"`
}

// QueueObstacle checks whether the beacon chain currently ignores all requests of op's kind, for
// example because their queue is full. It returns the reason, or "" if there is no obstacle.
func (e *Exits) QueueObstacle(ctx context.Context, op *fsmpb.StakeOperation) (string, error) {
	isConsolidation := op.GetKind() == fsmpb.StakeOperation_KIND_CONSOLIDATION &&
		!slices.Equal(op.GetPubkey(), op.GetTarget())
	if !isConsolidation && op.GetKind() != fsmpb.StakeOperation_KIND_WITHDRAWAL {
		return "", nil
	}
	obstacle, err := beaconapi.AskSynced(ctx, e.nodes, func(c *beaconapi.Client, _ uint64) (string, error) {
		rules, err := beaconapi.GetData[queueRules](ctx, c, "/eth/v1/config/spec")
		if err != nil {
			return "", err
		}
		path := pathWithdrawals
		limit := rules.MaxWithdrawals
		name := "partial withdrawals"
		if isConsolidation {
			path = pathConsolidations
			limit = rules.MaxConsolidations
			name = "consolidations"
		}
		var length beaconapi.Number
		fork, err := beaconapi.ReadList(ctx, c, path, func(struct{}) error { length++; return nil })
		switch {
		case err == nil && limit > 0 && length >= limit:
			return fmt.Sprintf("the beacon chain's queue of %s is full (%d): try again later", name, length), nil
		case err != nil || !isConsolidation:
			return "", err
		}
		return churnObstacle(ctx, c, rules, fork)
	})
	if errors.Is(err, errors.ErrUnsupported) {
		return "", nil
	}
	return obstacle, err
}

// maxSummed is the maximum number of validators whose balances churnObstacle adds up. That many fit
// in one response of the beacon node.
const maxSummed = 10_000

// churnObstacle returns a reason if the chain has too little stake to allow consolidations. The
// Beacon API does not report the total stake, so this function adds up the balances. It does that
// only for a chain with at most maxSummed validators.
func churnObstacle(ctx context.Context, c *beaconapi.Client, rules queueRules, fork string) (string, error) {
	beyond, err := c.Validators(ctx, beaconapi.StateHead, []string{strconv.Itoa(maxSummed)})
	if err != nil || len(beyond.Data) > 0 {
		return "", err
	}
	all, err := c.Validators(ctx, beaconapi.StateHead, []string{})
	if err != nil {
		return "", err
	}
	var total beaconapi.Number
	for _, raw := range all.Data {
		_, v, err := beaconapi.ParseValidator(raw)
		if err != nil {
			return "", err
		}
		if strings.HasPrefix(v.Status, "active") {
			total += *v.Validator.EffectiveBalance
		}
	}
	if churn, known := rules.consolidationChurn(total, fork); known && uint64(churn) <= validator.ActivationGwei {
		return fmt.Sprintf("the beacon chain accepts no consolidations, because only %d ETH are staked on it",
			uint64(total)/validator.GweiPerETH), nil
	}
	return "", nil
}

// consolidationChurn is get_consolidation_churn_limit of the consensus specifications, in gwei.
func (r queueRules) consolidationChurn(totalGwei beaconapi.Number, fork string) (churn beaconapi.Number, known bool) {
	roundDownToETH := func(gwei beaconapi.Number) beaconapi.Number {
		return gwei - gwei%beaconapi.Number(validator.GweiPerETH)
	}
	fork = strings.ToLower(fork)
	switch {
	case (fork == "electra" || fork == "fulu") && r.Quotient > 0 && r.LeastChurn > 0 && r.MostExitChurn > 0:
		all := roundDownToETH(max(r.LeastChurn, totalGwei/r.Quotient))
		return all - min(all, r.MostExitChurn), true
	case (fork == "gloas" || fork == "heze") && r.GloasQuotient > 0:
		return roundDownToETH(totalGwei / r.GloasQuotient), true
	}
	return 0, false
}
