package beacontest

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// This file has the rules for requests that the specification allows, but that harm a real beacon
// node or its other clients. Rewards have no rule, because beacon-api.yaml lacks their routes: some
// nodes take seconds to compute them, and let their validators miss duties meanwhile.

const (
	// maxAskers is how often a node tolerates a request that a client may send only once. It cannot
	// tell apart the members of a cluster, and a new leader reads everything again.
	maxAskers = 5
	// maxEpochsBehind is how far a head can be behind while its votes are still cheap to compute.
	maxEpochsBehind = 2
)

// rule returns an error if a request must not be sent.
type rule func(*Node, Request) error

// rules is keyed by the operations of beacon-api.yaml.
var rules = map[string][]rule{
	"produceAttestationData":       {notTooEarly, notWhileFarBehind, indexFirst, twiceInASlot},
	"getBlockHeader":               {twiceInASlot},
	"getBlindedBlock":              {readOnce},
	"getBlockV2":                   {blindedFirst, readOnce},
	"getEpochCommittees":           {headStateFirst, readOnce},
	"getEpochSyncCommittees":       {headStateFirst, readOnce},
	"getProposerDutiesV2":          {readOnce},
	"getProposerDuties":            {secondVersionFirst, readOnce},
	"getLiveness":                  {recentEpoch},
	"getStateFinalityCheckpoints":  {noOldState},
	"postStateValidators":          {noOldState},
	"getPendingDeposits":           {noOldState},
	"getPendingPartialWithdrawals": {noOldState},
	"getPendingConsolidations":     {noOldState},
	"getStateV2":                   {finalizedFromHeze, readOnce},
}

// history is what the rules remember of earlier requests.
type history struct {
	// served counts the node's own successful answers by [Node.subjectOf].
	served map[string]int
	// refused has the URIs of the requests that the node has refused.
	refused map[string]bool
	// inSlot counts the requests of the present slot by URI.
	inSlot map[string]int
	slot   uint64
	// slotsWhileBehind has the slots whose votes were requested while the node was far behind, and
	// whether it served them.
	slotsWhileBehind map[uint64]bool
	refusedBlinded   bool
	refusedIndex     bool
}

func newHistory() history {
	return history{
		served: map[string]int{}, refused: map[string]bool{},
		inSlot: map[string]int{}, slotsWhileBehind: map[uint64]bool{},
	}
}

func (n *Node) checkRules(op operation, q Request) {
	if n.IgnoreRules {
		return
	}
	for _, check := range rules[op.OperationID] {
		if err := check(n, q); err != nil {
			n.tb.Errorf("harmful request %s to the beacon node: %v", q.URI, err)
		}
	}
}

// remember notes an answer for the rules. A client may repeat a request whose answer was faulty.
func (n *Node) remember(op operation, q Request, a Answer) {
	isSound := n.Intercept == nil && n.Spoil == nil && !n.Hangs && !n.OptimisticAnswers
	isVote := op.OperationID == "produceAttestationData"
	switch {
	case a.Status != http.StatusOK:
		n.history.refused[q.URI] = true
		n.history.refusedBlinded = n.history.refusedBlinded || op.OperationID == "getBlindedBlock"
		n.history.refusedIndex = n.history.refusedIndex || (isVote && a.Status == http.StatusBadRequest)
	case isSound:
		n.history.served[n.subjectOf(q)]++
		if isVote && n.epochsBehind(q.number("slot")) > maxEpochsBehind {
			n.history.slotsWhileBehind[q.number("slot")] = true
		}
	}
}

func notTooEarly(n *Node, q Request) error {
	slot := q.number("slot")
	if n.head() >= slot {
		return nil
	}
	if n.GenesisTime == 0 {
		return fmt.Errorf("the head is slot %d, and no attestation is due on a node without GenesisTime", n.head())
	}
	if left := n.attestationsDue(slot).Sub(q.At); left > 0 {
		return fmt.Errorf("it is too early: the head is slot %d, and attestations are due in %v; "+
			"Prysm would give this answer to all its clients", n.head(), left.Round(time.Millisecond))
	}
	return nil
}

func (n *Node) epochsBehind(slot uint64) uint64 {
	return slot/n.SlotsPerEpoch - min(slot, n.head())/n.SlotsPerEpoch
}

// notWhileFarBehind allows one answer for each asker, and a few failed requests in each epoch.
func notWhileFarBehind(n *Node, q Request) error {
	slot := q.number("slot")
	behind := n.epochsBehind(slot)
	if behind <= maxEpochsBehind {
		clear(n.history.slotsWhileBehind)
		return nil
	}
	n.history.slotsWhileBehind[slot] = false
	var served, inEpoch int
	for asked, wasServed := range n.history.slotsWhileBehind {
		if wasServed {
			served++
		}
		if asked+n.SlotsPerEpoch > slot {
			inEpoch++
		}
	}
	if served >= maxAskers || inEpoch > 2*maxAskers {
		return fmt.Errorf("the node is %d epochs behind, and was asked in %d slots; "+
			"Lighthouse would process all those epochs each time", behind, len(n.history.slotsWhileBehind))
	}
	return nil
}

func indexFirst(n *Node, q Request) error {
	if _, hasIndex := q.parameters["committee_index"]; !hasIndex && !n.history.refusedIndex {
		return errors.New("it has no committee_index, which Lighthouse, Nimbus and Grandine demand in every fork")
	}
	return nil
}

// twiceInASlot leaves room for two controllers on each member. So the number of requests cannot
// grow with the number of keys or pods.
func twiceInASlot(n *Node, q Request) error {
	slot, known := n.slotAt(q.At)
	if !known {
		return nil
	}
	if slot != n.history.slot {
		n.history.slot = slot
		clear(n.history.inSlot)
	}
	n.history.inSlot[q.URI]++
	if count := n.history.inSlot[q.URI]; count > 2*maxAskers {
		return fmt.Errorf("it was sent %d times in one slot", count)
	}
	return nil
}

// readOnce is for large answers that do not change. The committees of mainnet have 10 MB.
func readOnce(n *Node, q Request) error {
	if id, isBlock := q.parameters["block_id"]; isBlock && !strings.HasPrefix(id, "0x") {
		return nil // Such an ID names different blocks over time.
	}
	if count := n.history.served[n.subjectOf(q)]; count >= maxAskers {
		return fmt.Errorf("the same answer was already read %d times", count)
	}
	return nil
}

// subjectOf is equal for requests that have the same answer.
func (n *Node) subjectOf(q Request) string {
	period, known := n.constant("EPOCHS_PER_SYNC_COMMITTEE_PERIOD")
	if known && period > 0 && strings.HasSuffix(q.Path, "/sync_committees") {
		return fmt.Sprint("sync committee ", q.number("epoch")/period)
	}
	if strings.Contains(q.Path, "/debug/") {
		return fmt.Sprint("state ", n.FinalizedEpoch)
	}
	return q.URI
}

func blindedFirst(n *Node, q Request) error {
	if strings.HasPrefix(q.parameters["block_id"], "0x") && !n.history.refusedBlinded {
		return errors.New("it asks for all transactions, but the node has refused no blinded block")
	}
	return nil
}

func secondVersionFirst(n *Node, q Request) error {
	if !n.history.refused[strings.Replace(q.URI, "/v1/", "/v2/", 1)] {
		return errors.New("the route is deprecated, and the node has not refused its successor")
	}
	return nil
}

func noOldState(_ *Node, q Request) error {
	if state := q.parameters["state_id"]; state != "head" && state != "finalized" {
		return errors.New("a node may have to replay blocks for an old state")
	}
	return nil
}

func headStateFirst(n *Node, q Request) error {
	state := "/states/" + q.parameters["state_id"]
	if n.history.refused[strings.Replace(q.URI, state, "/states/head", 1)] {
		return nil
	}
	return noOldState(n, q)
}

// recentEpoch allows one epoch more than real nodes serve, because the head can move on while a
// request is on its way. A refusal would look like a node that does not track liveness.
func recentEpoch(n *Node, q Request) error {
	head := n.head() / n.SlotsPerEpoch
	if q.number("epoch")+2 < head {
		return fmt.Errorf("nodes know the liveness of recent epochs only, and the head is in epoch %d", head)
	}
	return nil
}
