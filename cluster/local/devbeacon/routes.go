package devbeacon

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	maxRequestBytes = 1 << 20
	states          = "/eth/v1/beacon/states/{state}/"
	// never is FAR_FUTURE_EPOCH.
	never uint64 = math.MaxUint64
)

type object = map[string]any

// route returns the field "data" of its answer, or nil if there is no such thing.
type route func(n *Node, r *http.Request) any

var routes = map[string]route{
	"GET /eth/v1/node/syncing":                      (*Node).syncStatus,
	"GET /eth/v1/config/deposit_contract":           (*Node).depositContract,
	"GET /eth/v1/config/spec":                       (*Node).configuration,
	"GET /eth/v1/beacon/genesis":                    (*Node).genesis,
	"GET " + states + "finality_checkpoints":        (*Node).checkpoints,
	"POST " + states + "validators":                 (*Node).listValidators,
	"GET " + states + "pending_deposits":            emptyQueue,
	"GET " + states + "pending_partial_withdrawals": emptyQueue,
	"GET " + states + "pending_consolidations":      emptyQueue,
	"GET " + states + "committees":                  (*Node).committees,
	"GET " + states + "sync_committees":             syncCommittee,
	"GET /eth/v2/validator/duties/proposer/{epoch}": (*Node).proposers,
	"POST /eth/v1/validator/liveness/{epoch}":       liveness,
	"GET /eth/v1/beacon/headers/{block}":            (*Node).header,
	"GET /eth/v2/beacon/blocks/{block}":             (*Node).block,
}

// Handler returns the routes that Keysteward needs.
func (n *Node) Handler() http.Handler {
	mux := http.NewServeMux()
	for pattern, answer := range routes {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			n.serve(w, r, "application/json", func() []byte { return encode(r, answer(n, r)) })
		})
	}
	mux.HandleFunc("GET /eth/v2/debug/beacon/states/finalized", func(w http.ResponseWriter, r *http.Request) {
		n.serve(w, r, "application/octet-stream", func() []byte { return n.state.SSZ(n.preset) })
	})
	return http.MaxBytesHandler(mux, maxRequestBytes)
}

func (n *Node) serve(w http.ResponseWriter, r *http.Request, contentType string, answer func() []byte) {
	var body []byte
	n.mu.Lock()
	err := n.advance(r.Context())
	if err == nil {
		body = answer()
	}
	n.mu.Unlock()
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case body == nil:
		http.NotFound(w, r)
	default:
		w.Header().Set("Content-Type", contentType)
		_, _ = w.Write(body)
	}
}

func encode(r *http.Request, data any) []byte {
	body, err := json.Marshal(object{
		"version": "heze", "execution_optimistic": false, "finalized": strings.Contains(r.URL.Path, "/finalized"),
		"data": data,
	})
	if data == nil || err != nil {
		return nil
	}
	return body
}

func text(number uint64) string { return strconv.FormatUint(number, 10) }

// rootOf makes up the root of a slot's block, from which [Node.slotOf] reads the slot again.
func rootOf(slot uint64) string { return fmt.Sprintf("0x%064x", slot+1) }

func (n *Node) slotOf(r *http.Request) (slot uint64, exists bool) {
	id := r.PathValue("block")
	switch id {
	case "head":
		return n.slot, true
	case "finalized":
		return n.state.Slot, true
	}
	slot, err := strconv.ParseUint(id, 0, 64)
	if strings.HasPrefix(id, "0x") {
		slot--
	}
	return slot, err == nil && slot <= n.slot
}

func (n *Node) syncStatus(*http.Request) any {
	return object{
		"head_slot": text(n.slot), "sync_distance": "0",
		"is_syncing": false, "is_optimistic": false, "el_offline": false,
	}
}

func (n *Node) depositContract(*http.Request) any {
	network := n.cfg.Network
	return object{"chain_id": text(network.ChainID), "address": validator.FormatAddress(network.DepositContract)}
}

// configuration names no version of a later fork, so the example validators keep theirs.
func (n *Node) configuration(*http.Request) any {
	constants := n.preset.Constants()
	constants["SECONDS_PER_SLOT"] = strconv.FormatInt(n.cfg.Clock.SecondsPerSlot, 10)
	constants["GENESIS_FORK_VERSION"] = fmt.Sprintf("%#x", n.cfg.Network.ForkVersion)
	constants["EPOCHS_PER_SYNC_COMMITTEE_PERIOD"] = "256"
	constants["SHARD_COMMITTEE_PERIOD"] = "64"
	for _, fork := range []string{"ELECTRA", "FULU", "GLOAS", "HEZE"} {
		constants[fork+"_FORK_EPOCH"] = "0"
	}
	return constants
}

func (n *Node) genesis(*http.Request) any {
	return object{
		"genesis_time": text(n.state.GenesisTime), "genesis_validators_root": n.cfg.Clock.GenesisValidatorsRoot,
		"genesis_fork_version": fmt.Sprintf("%#x", n.cfg.Network.ForkVersion),
	}
}

func (n *Node) checkpoints(*http.Request) any {
	at := func(slot uint64) object { return object{"epoch": text(slot / n.perEpoch), "root": rootOf(slot)} }
	final := n.state.Slot
	return object{"previous_justified": at(final), "current_justified": at(final + n.perEpoch), "finalized": at(final)}
}

func decode(body io.Reader, into any) bool { return json.NewDecoder(body).Decode(into) == nil }

func (n *Node) listValidators(r *http.Request) any {
	var request struct {
		IDs []string `json:"ids"`
	}
	if !decode(r.Body, &request) {
		return nil
	}
	list := []object{}
	for _, id := range request.IDs {
		pubkey, _ := validator.ParsePublicKey(id)
		index, err := strconv.ParseUint(id, 10, 64)
		if err == nil {
			pubkey = n.byIndex[index]
		}
		if v := n.validators[pubkey]; v != nil {
			list = append(list, v.encode(pubkey))
		}
	}
	return list
}

func (v *stake) encode(pubkey validator.PublicKey) object {
	effective := v.gwei
	if v.Credentials[0] < 2 {
		effective = min(effective, validator.ActivationGwei)
	}
	return object{"index": text(v.Index), "balance": text(v.gwei), "status": "active_ongoing", "validator": object{
		"pubkey": pubkey.String(), "withdrawal_credentials": fmt.Sprintf("%#x", v.Credentials),
		"effective_balance": text(effective), "slashed": false, "activation_eligibility_epoch": "1",
		"activation_epoch": "2", "exit_epoch": text(never), "withdrawable_epoch": text(never),
	}}
}

func emptyQueue(*Node, *http.Request) any { return []object{} }

func syncCommittee(*Node, *http.Request) any { return object{"validators": []string{"0"}} }

func liveness(_ *Node, r *http.Request) any {
	var indexes []string
	if !decode(r.Body, &indexes) {
		return nil
	}
	list := []object{}
	for _, index := range indexes {
		list = append(list, object{"index": index, "is_live": false})
	}
	return list
}

// duties lists an epoch's slots, each with the made-up validator that attests and proposes in it.
func (n *Node) duties(epoch string, encode func(slot, index string) object) any {
	number, err := strconv.ParseUint(epoch, 10, 32)
	if err != nil {
		return nil
	}
	var list []object
	for i := range n.perEpoch {
		list = append(list, encode(text(number*n.perEpoch+i), text(i)))
	}
	return list
}

func (n *Node) committees(r *http.Request) any {
	return n.duties(r.URL.Query().Get("epoch"), func(slot, index string) object {
		return object{"slot": slot, "index": "0", "validators": []string{index}}
	})
}

func (n *Node) proposers(r *http.Request) any {
	return n.duties(r.PathValue("epoch"), func(slot, index string) object {
		return object{"slot": slot, "validator_index": index}
	})
}

func (n *Node) header(r *http.Request) any {
	slot, exists := n.slotOf(r)
	if !exists {
		return nil
	}
	return object{"root": rootOf(slot), "canonical": true, "header": object{"message": object{"slot": text(slot)}}}
}

// block includes the vote of the slot before it.
func (n *Node) block(r *http.Request) any {
	slot, exists := n.slotOf(r)
	if !exists || slot == 0 {
		return nil
	}
	voted := slot - 1
	vote := object{"aggregation_bits": "0x03", "committee_bits": "0x01", "data": object{
		"slot": text(voted), "index": "0", "beacon_block_root": rootOf(voted),
		"target": object{"root": rootOf(voted - voted%n.perEpoch)},
	}}
	bid := object{"parent_block_hash": rootOf(voted), "block_hash": rootOf(slot), "builder_index": text(never)}
	if r.PathValue("block") == "finalized" {
		bid["parent_block_hash"] = fmt.Sprintf("%#x", n.state.LatestBlockHash)
	}
	return object{"message": object{
		"slot": text(slot), "proposer_index": text(slot % n.perEpoch), "parent_root": rootOf(voted),
		"body": object{
			"attestations": []object{vote}, "sync_aggregate": object{"sync_committee_bits": "0x01"},
			"signed_execution_payload_bid": object{"message": bid},
		},
	}}
}
