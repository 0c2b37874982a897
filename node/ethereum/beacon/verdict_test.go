package beacon

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

var (
	sourceKey = validator.PublicKey{1}
	targetKey = validator.PublicKey{2}
)

// giveValidators has the validators 0 and 1. The source's credentials begin with the prefix.
func (r *replay) giveValidators(prefix byte, status, withdrawable string) {
	v := beacontest.NewValidator(0, status)
	v.Credentials = validator.Credentials{prefix}
	source := strings.Replace(v.JSON(sourceKey), `"95"`, `"`+withdrawable+`"`, 1)
	r.give(pathValidators, "["+source+","+beacontest.NewValidator(1, "active_ongoing").JSON(targetKey)+"]")
}

func TestStakeChangeResultIsReadFromTheChain(t *testing.T) {
	t.Parallel()
	const (
		active  = "active_ongoing"
		exiting = "active_exiting"
		awaited = fsmpb.Verdict_VERDICT_AWAITED
	)
	exit := &fsmpb.StakeOperation{Kind: fsmpb.StakeOperation_KIND_EXIT, Pubkey: sourceKey[:]}
	withdraw := &fsmpb.StakeOperation{Kind: fsmpb.StakeOperation_KIND_WITHDRAWAL, Pubkey: sourceKey[:], AmountGwei: 5}
	compound := &fsmpb.StakeOperation{
		Kind:   fsmpb.StakeOperation_KIND_CONSOLIDATION,
		Pubkey: sourceKey[:],
		Target: sourceKey[:],
	}
	move := &fsmpb.StakeOperation{
		Kind:   fsmpb.StakeOperation_KIND_CONSOLIDATION,
		Pubkey: sourceKey[:],
		Target: targetKey[:],
	}
	earlier := &fsmpb.PendingWithdrawals{Gwei: 5, LastEpoch: 300}
	paying := func(index, epoch int) string {
		return fmt.Sprintf(`{"validator_index":"%d","amount":"5","withdrawable_epoch":"%d"}`, index, epoch)
	}
	for name, c := range map[string]struct {
		op                         *fsmpb.StakeOperation
		prefix                     byte
		status, withdrawable, list string
		earlier                    *fsmpb.PendingWithdrawals
		head, passed               int64 // slots
		want                       fsmpb.Verdict
	}{
		"exit":                    {op: exit, status: exiting, want: accepted},
		"no exit":                 {op: exit, passed: 88, want: ignored},
		"in the contract's queue": {op: exit, want: awaited},
		"beacon node is behind":   {op: exit, passed: 89, want: awaited},
		"compounding":             {op: compound, prefix: 2, want: accepted},
		"not compounding":         {op: compound, prefix: 1, passed: 80, want: ignored},
		"withdrawal":              {op: withdraw, prefix: 2, list: paying(0, 300), want: accepted},
		"another's withdrawal":    {op: withdraw, prefix: 2, list: paying(1, 300), passed: 80, want: ignored},
		"only the earlier one": {
			op:      withdraw,
			prefix:  2,
			list:    paying(0, 300),
			earlier: earlier,
			passed:  80,
			want:    ignored,
		},
		"both in one epoch": {
			op:      withdraw,
			prefix:  2,
			list:    paying(0, 300) + "," + paying(0, 300),
			earlier: earlier,
			want:    accepted,
		},
		"the earlier one is paid": {op: withdraw, prefix: 2, list: paying(0, 301), earlier: earlier, want: accepted},
		"withdrawal long ago":     {op: withdraw, prefix: 2, head: 104, passed: 80, want: unknown},
		"consolidation": {
			op:     move,
			status: exiting,
			list:   `{"source_index":"0","target_index":"1"}`,
			want:   accepted,
		},
		"into another target": {
			op:     move,
			status: exiting,
			list:   `{"source_index":"0","target_index":"2"}`,
			passed: 80,
			want:   ignored,
		},
		"no consolidation": {op: move, passed: 80, want: ignored},
		"consolidation is complete": {
			op: move, status: "withdrawal_done", withdrawable: "11", passed: 80, want: unknown,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReplay(t)
			if c.head > 0 {
				r.give("/eth/v1/node/syncing", fmt.Sprintf(`{"head_slot":"%d","is_syncing":false}`, c.head))
			}
			r.giveValidators(c.prefix, cmp.Or(c.status, active), cmp.Or(c.withdrawable, "95"))
			r.give(pathWithdrawals, "["+c.list+"]")
			r.give(pathConsolidations, "["+c.list+"]")
			e := r.exits()
			request := Request{
				StakeChange: &fsmpb.StakeChange{Operation: c.op, Earlier: c.earlier},
				Included:    time.Unix(prysmGenesis+3*80, 0),
			}
			if c.passed > 0 {
				request.Passed = time.Unix(prysmGenesis+3*c.passed, 0)
			}
			got, err := e.Judge(t.Context(), request)
			require.NoError(t, err)
			require.Equal(t, c.want, got.Kind, got.Reason)

			r.fail(pathValidators, http.StatusServiceUnavailable)
			_, err = e.Judge(t.Context(), request)
			require.Error(t, err)
		})
	}
}

func TestStakeChangeIsBlockedByQueuesOrLowStake(t *testing.T) {
	t.Parallel()
	r := newReplay(t)
	e := r.exits()
	obstacle := func(kind fsmpb.StakeOperation_Kind, target []byte) string {
		text, err := e.QueueObstacle(t.Context(), &fsmpb.StakeOperation{
			Kind:   kind,
			Pubkey: sourceKey[:],
			Target: target,
		})
		require.NoError(t, err)
		return text
	}
	const (
		withdraw    = fsmpb.StakeOperation_KIND_WITHDRAWAL
		consolidate = fsmpb.StakeOperation_KIND_CONSOLIDATION
	)
	require.Empty(t, obstacle(withdraw, nil))
	r.give("/eth/v1/config/spec",
		`{"PENDING_PARTIAL_WITHDRAWALS_LIMIT":"2","PENDING_CONSOLIDATIONS_LIMIT":"1","CHURN_LIMIT_QUOTIENT":"65536",
		"MIN_PER_EPOCH_CHURN_LIMIT_ELECTRA":"128000000000","MAX_PER_EPOCH_ACTIVATION_EXIT_CHURN_LIMIT":"256000000000"}`)
	r.give(pathWithdrawals, "[{}]")
	require.Empty(t, obstacle(withdraw, nil))
	r.give(pathWithdrawals, "[{},{}]")
	require.Contains(t, obstacle(withdraw, nil), "queue of partial withdrawals is full")
	require.Empty(t, obstacle(fsmpb.StakeOperation_KIND_EXIT, nil))
	r.give(pathConsolidations, "[{}]")
	require.Contains(t, obstacle(consolidate, targetKey[:]), "queue of consolidations is full")
	require.Empty(t, obstacle(consolidate, sourceKey[:]), "a change of credentials has no queue")

	r.give(pathConsolidations, "[]")
	r.giveValidators(1, "active_ongoing", "")
	require.Empty(t, obstacle(consolidate, targetKey[:]), "too many validators to add up")
	all := r.answers[pathValidators]
	r.handle(pathValidators, func(request string) (int, string) {
		if strings.Contains(request, "10000") {
			return http.StatusOK, `{"execution_optimistic":false,"data":[]}`
		}
		return all(request)
	})
	require.Contains(t, obstacle(consolidate, targetKey[:]), "only 64 ETH are staked")
	r.play("/eth/v1/config/spec", http.StatusOK, "spec")
	require.Empty(t, obstacle(consolidate, targetKey[:]), "the recorded chain has a higher minimum of churn")
}

func TestConsolidationChurnOfMainnet(t *testing.T) {
	t.Parallel()
	mainnet := queueRules{LeastChurn: 128e9, MostExitChurn: 256e9, Quotient: 65536, GloasQuotient: 65536}
	for fork, want := range map[string]beaconapi.Number{"fulu": 278e9, "gloas": 534e9, "heze": 534e9} {
		churn, known := mainnet.consolidationChurn(35e15, fork)
		require.True(t, known)
		require.Equal(t, want, churn)
	}
}
