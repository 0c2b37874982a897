package chaintest

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"

	"github.com/ethereum/go-ethereum/common"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Beacon is a simulated beacon node whose finalized state has the deposits of a Chain. Like Prysm
// up to 7.1.8, it never marks a response as finalized.
type Beacon struct {
	URL   string
	chain *Chain
	mu    sync.Mutex
	state BeaconState
}

// BeaconState is what a Beacon answers.
type BeaconState struct {
	Fork                string
	ElectraEpoch        uint64
	Number              uint64 // Number and Hash identify the finalized execution block.
	Hash                common.Hash
	Syncing, Optimistic bool
	Down                bool
	// After is called after each response, with the last part of its path.
	After func(s *BeaconState, name string)

	validators map[validator.PublicKey]validator.Credentials
	queue      []validator.DepositData
	events     int // events is the number of the chain's events that the state includes.
}

// NewBeacon starts a beacon node with the given numbers of validators and pending deposits. None of them belongs to the
// cluster.
func NewBeacon(c *Chain, validators, pending uint64) *Beacon {
	b := &Beacon{chain: c, state: BeaconState{Fork: "fulu", validators: make(map[validator.PublicKey]validator.Credentials, validators)}}
	for i := range validators + pending {
		d := validator.DepositData{Credentials: validator.Credentials{1}, AmountGwei: validator.ActivationGwei}
		binary.BigEndian.PutUint64(d.PublicKey[1:], i)
		if i < validators {
			b.state.validators[d.PublicKey] = d.Credentials
		} else {
			b.state.queue = append(b.state.queue, d)
		}
	}
	server := httptest.NewServer(b)
	c.t.Cleanup(server.Close)
	b.URL = server.URL
	return b
}

// Set changes the state.
func (b *Beacon) Set(change func(*BeaconState)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change(&b.state)
}

// Finalize adds a block to the chain and finalizes it. New deposits enter the queue.
func (b *Beacon) Finalize() (number uint64) {
	b.chain.Backend.Commit()
	head := b.chain.Head()
	events := b.chain.Events()
	b.Set(func(s *BeaconState) {
		s.Number = head.Number.Uint64()
		s.Hash = head.Hash()
		s.queue = append(s.queue, events[s.events:]...)
		s.events = len(events)
	})
	return head.Number.Uint64()
}

// ProcessLast turns the newest pending deposit into a validator.
func (s *BeaconState) ProcessLast() {
	d := s.queue[len(s.queue)-1]
	s.validators[d.PublicKey] = d.Credentials
	s.queue = s.queue[:len(s.queue)-1]
}

// ServeHTTP implements http.Handler.
func (b *Beacon) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := b.chain.Network()
	s := &b.state
	if s.Down {
		panic(http.ErrAbortHandler)
	}
	w.Header().Set("Content-Type", "application/json")
	switch r.Method + " " + r.URL.Path {
	case "GET /eth/v1/node/syncing":
		fmt.Fprintf(w, `{"data":{"head_slot":"%d","sync_distance":"0","is_syncing":%t,"is_optimistic":%t,"el_offline":false}}`,
			s.Number, s.Syncing, s.Optimistic)
	case "GET /eth/v1/config/deposit_contract":
		fmt.Fprintf(w, `{"data":{"chain_id":"%d","address":"0x%x"}}`, n.ChainID, n.DepositContract)
	case "GET /eth/v1/beacon/genesis":
		fmt.Fprintf(w, `{"data":{"genesis_time":"1","genesis_validators_root":"0x%x","genesis_fork_version":"0x%x"}}`,
			n.GenesisValidatorsRoot, n.ForkVersion)
	case "GET /eth/v1/config/spec":
		fmt.Fprintf(w, `{"data":{"ELECTRA_FORK_EPOCH":"%d","SLOTS_PER_EPOCH":"32"}}`, s.ElectraEpoch)
	case "GET /eth/v2/beacon/blocks/finalized":
		s.answer(w, s.block())
	case "GET /eth/v1/beacon/states/finalized/pending_deposits":
		s.answer(w, s.pending())
	case "POST /eth/v1/beacon/states/finalized/validators":
		s.answer(w, b.validators(r.Body))
	default:
		http.Error(w, `{"code":404,"message":"not found"}`, http.StatusNotFound)
	}
	if s.After != nil {
		s.After(s, path.Base(r.URL.Path))
	}
}

func (s *BeaconState) answer(w io.Writer, data string) {
	fmt.Fprintf(w, `{"version":%q,"execution_optimistic":%t,"finalized":false,"data":%s}`, s.Fork, s.Optimistic, data)
}

func (s *BeaconState) block() string {
	body := fmt.Sprintf(`"execution_payload":{"block_number":"%d","block_hash":"%s"}`, s.Number, s.Hash)
	if s.Fork == "gloas" {
		body = fmt.Sprintf(`"signed_execution_payload_bid":{"message":{"parent_block_hash":"%s","block_hash":"%s"}}`, s.Hash, common.Hash{1})
	}
	return fmt.Sprintf(`{"message":{"slot":"%d","body":{%s}}}`, s.Number, body)
}

func (s *BeaconState) pending() string {
	list := make([]string, len(s.queue))
	for i, d := range s.queue {
		list[i] = fmt.Sprintf(`{"pubkey":"%s","withdrawal_credentials":"%s","amount":"%d","signature":"%s","slot":"1"}`,
			d.PublicKey, d.Credentials, d.AmountGwei, d.Signature)
	}
	return "[" + strings.Join(list, ",") + "]"
}

func (b *Beacon) validators(request io.Reader) string {
	var q struct{ IDs []validator.PublicKey }
	if err := json.NewDecoder(request).Decode(&q); err != nil || len(q.IDs) == 0 {
		b.chain.t.Errorf("the beacon node is asked for all validators: %v", err)
	}
	var list []string
	for _, key := range q.IDs {
		if credentials, ok := b.state.validators[key]; ok {
			list = append(list, fmt.Sprintf(
				`{"status":"active_ongoing","validator":{"pubkey":"%s","withdrawal_credentials":"%s","effective_balance":"32000000000"}}`,
				key, credentials))
		}
	}
	return "[" + strings.Join(list, ",") + "]"
}
