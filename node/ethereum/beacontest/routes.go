package beacontest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/stretchr/testify/assert"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

type route func(*Node, Request) Answer

// routes is keyed by the operations of beacon-api.yaml, so a node cannot serve a route that is not
// specified.
var routes = map[string]route{
	"getSyncingStatus":                  (*Node).syncStatus,
	"getDepositContract":                (*Node).depositContract,
	"getGenesis":                        (*Node).genesis,
	"getSpec":                           (*Node).configuration,
	"getStateFinalityCheckpoints":       (*Node).checkpoints,
	"postStateValidators":               (*Node).validators,
	"getPendingDeposits":                (*Node).deposits,
	"getPendingPartialWithdrawals":      (*Node).emptyQueue,
	"getPendingConsolidations":          (*Node).emptyQueue,
	"getStateV2":                        (*Node).wholeState,
	"getEpochCommittees":                (*Node).committees,
	"getEpochSyncCommittees":            (*Node).syncCommittee,
	"getProposerDuties":                 (*Node).proposers,
	"getProposerDutiesV2":               (*Node).proposers,
	"produceAttestationData":            (*Node).vote,
	"getLiveness":                       (*Node).liveness,
	"getBlockHeader":                    withBlock((*Node).header),
	"getBlockV2":                        withBlock((*Node).block),
	"getBlindedBlock":                   withBlock((*Node).blindedBlock),
	"getSignedExecutionPayloadEnvelope": withBlock((*Node).envelope),
	"submitPoolVoluntaryExit":           func(*Node, Request) Answer { return answerf("") },
}

var notFound = Refusal(http.StatusNotFound)

func (n *Node) head() uint64 { return n.HeadSlot - min(n.Lag, n.HeadSlot) }

func (n *Node) syncStatus(Request) Answer {
	return answerf(`{"data":{"head_slot":"%d","sync_distance":"0","is_syncing":%t,"is_optimistic":%t,"el_offline":%t}}`,
		n.head(), n.Syncing || n.ExecutionOffline, n.Optimistic || n.ExecutionOffline, n.ExecutionOffline)
}

func (n *Node) depositContract(Request) Answer {
	return answerf(`{"data":{"chain_id":"%d","address":%q}}`,
		n.Network.ChainID, validator.FormatAddress(n.Network.DepositContract))
}

func (n *Node) genesis(Request) Answer {
	return answerf(`{"data":{"genesis_time":"%d","genesis_validators_root":"%#x","genesis_fork_version":"%#x"}}`,
		n.GenesisTime, n.Network.GenesisValidatorsRoot, n.Network.ForkVersion)
}

func (n *Node) configuration(Request) Answer {
	constants := map[string]any{"SLOTS_PER_EPOCH": strconv.FormatUint(n.SlotsPerEpoch, 10)}
	maps.Copy(constants, n.Spec)
	data, err := json.Marshal(constants)
	assert.NoError(n.tb, err) //nolint:testifylint // an HTTP handler must not call FailNow
	return answerf(`{"data":%s}`, data)
}

func (n *Node) checkpoints(q Request) Answer {
	finalized := checkpoint(n.FinalizedEpoch, Root{1})
	justified := checkpoint(n.FinalizedEpoch+1, Root{2})
	return n.fromChain(q, "", fmt.Sprintf(`{"previous_justified":%s,"current_justified":%s,"finalized":%s}`,
		finalized, justified, finalized))
}

func (n *Node) validators(q Request) Answer {
	var found []string
	keys := slices.Clone(q.Keys)
	if len(q.Indexes) > 0 {
		for key, v := range n.Validators {
			if slices.Contains(q.Indexes, v.Index) {
				keys = append(keys, key)
			}
		}
	}
	for _, key := range slices.Backward(keys) { // The specification promises no order.
		v := n.Validators[key]
		if v == nil {
			continue
		}
		status := v.Status
		if q.isForFinalized() {
			status = v.FinalStatus
		}
		if status != "" {
			found = append(found, v.encode(key, status))
		}
	}
	return n.fromChain(q, "", jsonList(found))
}

func (n *Node) deposits(q Request) Answer {
	return n.fromChain(q, n.Fork, listOf(n.Deposits, func(d validator.DepositData) string {
		return fmt.Sprintf(`{"pubkey":"%s","withdrawal_credentials":"%s","amount":"%d","signature":"%s","slot":"1"}`,
			d.PublicKey, d.Credentials, d.AmountGwei, d.Signature)
	}))
}

func (n *Node) emptyQueue(q Request) Answer { return n.fromChain(q, n.Fork, "[]") }

func (n *Node) committees(q Request) Answer {
	if n.Committees == nil {
		return notFound
	}
	var all []string
	for _, slot := range n.slotsOf(q.number("epoch")) {
		for index, members := range n.Committees(slot) {
			all = append(all, fmt.Sprintf(`{"index":"%d","slot":"%d","validators":%s}`,
				index, slot, jsonNumbers(members)))
		}
	}
	return n.fromChain(q, "", jsonList(all))
}

func (n *Node) syncCommittee(q Request) Answer {
	if n.SyncCommittee == nil {
		return notFound
	}
	seats := n.SyncCommittee(q.number("epoch"))
	if seats == nil {
		return Refusal(http.StatusInternalServerError)
	}
	return n.fromChain(q, "", fmt.Sprintf(`{"validators":%s,"validator_aggregates":[%[1]s]}`, jsonNumbers(seats)))
}

func (n *Node) proposers(q Request) Answer {
	if n.Proposer == nil {
		return notFound
	}
	duties := listOf(n.slotsOf(q.number("epoch")), func(slot uint64) string {
		return fmt.Sprintf(`{"pubkey":"0x%096x","validator_index":"%[1]d","slot":"%d"}`, n.Proposer(slot), slot)
	})
	return answerf(`{"dependent_root":"%#x","execution_optimistic":%t,"data":%s}`, Root{}, n.OptimisticAnswers, duties)
}

// keptVote is the attestation data of a slot.
type keptVote struct {
	slot   uint64
	answer Answer
}

// vote answers like Prysm 7.1.6: only for the present slot, before Gloas only with a committee
// index, and always with the slot's first answer.
func (n *Node) vote(q Request) Answer {
	if n.Vote == nil {
		return notFound
	}
	slot := q.number("slot")
	present, hasClock := n.slotAt(q.At)
	_, hasIndex := q.parameters["committee_index"]
	isOtherSlot := hasClock && slot != present
	lacksIndex := !hasIndex && !n.runsGloas(slot)
	if isOtherSlot || lacksIndex {
		return Refusal(http.StatusBadRequest)
	}
	if n.firstVote.answer.Status == 0 || n.firstVote.slot != slot {
		n.firstVote = keptVote{slot, n.computeVote(slot)}
	}
	return n.firstVote.answer
}

func (n *Node) computeVote(slot uint64) Answer {
	epoch := slot / n.SlotsPerEpoch
	head, _ := n.findBlock("head")
	source, target := n.Vote(slot)
	return answerf(`{"data":{"slot":"%d","index":"0","beacon_block_root":"%#x","source":%s,"target":%s}}`,
		slot, head.Root, checkpoint(max(epoch, 1)-1, source), checkpoint(epoch, target))
}

func (n *Node) liveness(q Request) Answer {
	if n.IsLive == nil {
		return notFound
	}
	var indexes []string
	//nolint:testifylint // an HTTP handler must not call FailNow
	assert.NoError(n.tb, json.Unmarshal([]byte(q.Body), &indexes))
	return answerf(`{"data":%s}`, listOf(indexes, func(index string) string {
		return fmt.Sprintf(`{"index":%q,"is_live":%t}`, index, n.IsLive(parseNumber(index)))
	}))
}

func (n *Node) slotsOf(epoch uint64) (slots []uint64) {
	for i := range n.SlotsPerEpoch {
		slots = append(slots, epoch*n.SlotsPerEpoch+i)
	}
	return slots
}

// fromChain returns data of a state or a block. The fork is "" for a route without a version.
func (n *Node) fromChain(q Request, fork, data string) Answer {
	version := ""
	if fork != "" {
		version = `"version":"` + fork + `",`
	}
	finalized := q.isForFinalized() && !n.NeverFinal
	return answerf(`{%s"execution_optimistic":%t,"finalized":%t,"data":%s}`,
		version, n.OptimisticAnswers, finalized, data)
}

func (q Request) isForFinalized() bool { return strings.Contains(q.Path, "/finalized") }

func (q Request) number(name string) uint64 { return parseNumber(q.parameters[name]) }

// parseNumber parses a number from a request. It ignores errors, because the request has been
// validated against the specification.
func parseNumber(text string) uint64 {
	number, _ := strconv.ParseUint(text, 10, 64)
	return number
}

func answerf(format string, values ...any) Answer {
	return Answer{Status: http.StatusOK, Body: fmt.Sprintf(format, values...)}
}

func checkpoint(epoch uint64, root Root) string {
	return fmt.Sprintf(`{"epoch":"%d","root":"%#x"}`, epoch, root)
}

func jsonNumbers(values []uint64) string {
	return listOf(values, func(value uint64) string { return `"` + strconv.FormatUint(value, 10) + `"` })
}

func listOf[T any](values []T, encode func(T) string) string {
	encoded := make([]string, len(values))
	for i, value := range values {
		encoded[i] = encode(value)
	}
	return jsonList(encoded)
}

func jsonList(encoded []string) string { return "[" + strings.Join(encoded, ",") + "]" }
