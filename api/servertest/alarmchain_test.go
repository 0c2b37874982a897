package servertest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"strconv"
	"strings"
	"sync"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// The simulated chain has eight validators in each slot's committee. The first of each is ours.
const (
	simSlots      = 4
	simValidators = 8 * simSlots
	selfBuilder   = "18446744073709551615"
)

var simNetwork = validator.Network{ChainID: 1337}

type jsonObject = map[string]any

// alarmChain is a simulated beacon node. Its answers have the fields that Prysm 7.1.6 was recorded with.
type alarmChain struct {
	mu        sync.Mutex
	spec      jsonObject
	head      uint64
	finalized uint64
	// blocks and envelopes are keyed by slot. A block's root and its payload's hash are its slot too.
	blocks, envelopes map[uint64]jsonObject
	lastPayload       uint64
	// votes wait for the next block.
	votes []jsonObject
	queue []jsonObject
	// missHead has a bit for each member of a committee that votes for an older block.
	missHead uint8
	// syncSeats has no validator, or eight whose messages are all included.
	syncSeats []string
}

// simBlock says how a block is built. An empty builder means a block from before Gloas.
type simBlock struct {
	recipient     [20]byte
	builder, gwei string
	promised      uint64
	withheld      bool
}

func simRoot(slot uint64) string { return fmt.Sprintf("0x%064x", slot) }

func decimalOf(n uint64) string { return strconv.FormatUint(n, 10) }

// simProposer lets one of our validators propose in the second slot of each epoch.
func simProposer(slot uint64) uint64 {
	if slot%simSlots == 1 {
		return slot / simSlots % simSlots
	}
	return simValidators - 1
}

func (c *alarmChain) change(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

func (c *alarmChain) vote(slot uint64, ours bool) {
	voters := uint8(0xfe)
	if ours {
		voters = 0xff
	}
	target := slot / simSlots * simSlots
	c.addVotes(slot, voters&^c.missHead, c.head, target)
	c.addVotes(slot, voters&c.missHead, 0, target)
}

func (c *alarmChain) addVotes(slot uint64, members uint8, head, target uint64) {
	data := jsonObject{"slot": decimalOf(slot), "beacon_block_root": simRoot(head), "target": jsonObject{"root": simRoot(target)}}
	c.votes = append(c.votes, jsonObject{"aggregation_bits": fmt.Sprintf("0x%02x01", members), "committee_bits": "0x01", "data": data})
}

func (c *alarmChain) propose(slot uint64, b simBlock) {
	payload := jsonObject{"fee_recipient": fmt.Sprintf("0x%x", b.recipient), "block_hash": simRoot(slot)}
	body := jsonObject{"attestations": append([]jsonObject{}, c.votes...), "sync_aggregate": jsonObject{"sync_committee_bits": "0xff"}}
	if b.builder == selfBuilder {
		b.recipient = [20]byte{} // Lighthouse writes no address into its own bid.
	}
	if b.builder == "" {
		body["execution_payload"] = payload
	} else {
		body["signed_execution_payload_bid"] = jsonObject{"message": jsonObject{
			"fee_recipient": fmt.Sprintf("0x%x", b.recipient), "block_hash": simRoot(slot), "parent_block_hash": simRoot(c.lastPayload),
			"builder_index": b.builder, "value": b.gwei, "execution_payment": decimalOf(b.promised),
		}}
	}
	if !b.withheld {
		c.envelopes[slot] = jsonObject{"payload": payload}
		c.lastPayload = slot
	}
	c.blocks[slot] = jsonObject{
		"slot": decimalOf(slot), "proposer_index": decimalOf(simProposer(slot)), "parent_root": simRoot(c.head), "body": body,
	}
	c.head = slot
	c.votes = nil
}

func (c *alarmChain) serve(w http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	data := c.answer(r)
	body, err := json.Marshal(jsonObject{"execution_optimistic": false, "data": data})
	switch {
	case strings.Contains(r.URL.Path, "/liveness/"): // This is the answer of a default Grandine.
		http.Error(w, `{"code":500,"message":"liveness tracking not enabled"}`, http.StatusInternalServerError)
	case data == nil || err != nil:
		http.NotFound(w, r)
	default:
		_, _ = w.Write(body)
	}
}

func (c *alarmChain) answer(r *http.Request) any {
	last := path.Base(r.URL.Path)
	folder := path.Base(path.Dir(r.URL.Path))
	id, _ := strconv.ParseUint(strings.Replace(last, "head", decimalOf(c.head), 1), 0, 64)
	switch {
	case last == "syncing":
		return jsonObject{"head_slot": decimalOf(c.head), "is_syncing": false}
	case last == "deposit_contract":
		return jsonObject{"chain_id": "1337", "address": fmt.Sprintf("0x%x", simNetwork.DepositContract)}
	case last == "genesis":
		return jsonObject{"genesis_fork_version": "0x00000000"}
	case last == "spec":
		return c.spec
	case last == "finality_checkpoints":
		checkpoint := jsonObject{"epoch": decimalOf(c.finalized)}
		return jsonObject{"current_justified": checkpoint, "finalized": checkpoint}
	case last == "pending_deposits":
		return append([]jsonObject{}, c.queue...)
	case last == "sync_committees":
		return jsonObject{"validators": append([]string{}, c.syncSeats...)}
	case last == "committees":
		epoch, _ := strconv.ParseUint(r.URL.Query().Get("epoch"), 10, 64)
		return simDuties(epoch)
	case folder == "proposer":
		return simDuties(id)
	case folder == "headers" && c.blocks[id] != nil:
		return jsonObject{"root": simRoot(id), "canonical": true, "header": jsonObject{"message": jsonObject{"slot": decimalOf(id)}}}
	case folder == "blocks" && c.blocks[id] != nil:
		return jsonObject{"message": c.blocks[id]}
	case folder == "execution_payload_envelopes" && c.envelopes[id] != nil:
		return jsonObject{"message": c.envelopes[id]}
	}
	return nil
}

// simDuties lists the committee and the proposer of each slot of an epoch.
func simDuties(epoch uint64) (list []jsonObject) {
	for slot := epoch * simSlots; slot < (epoch+1)*simSlots; slot++ {
		var members []string
		for i := slot % simSlots; i < simValidators; i += simSlots {
			members = append(members, decimalOf(i))
		}
		list = append(list, jsonObject{"slot": decimalOf(slot), "validators": members, "validator_index": decimalOf(simProposer(slot))})
	}
	return list
}
