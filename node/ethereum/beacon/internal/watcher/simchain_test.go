package watcher

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/beacon/internal/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	syncSeats  = 8
	syncEpochs = 4
)

var simNetwork = validator.Network{
	Name: "custom", ChainID: 1337, ForkVersion: [4]byte{0x10, 0, 0, 0x38},
	DepositContract: [20]byte{19: 0x42}, GenesisValidatorsRoot: [32]byte{31: 7},
}

// simChain is a beacon chain and its beacon node, which answers in the form of the recordings from Prysm. As on a real chain,
// committees depend on the blocks up to two epochs before. Slots last one second.
type simChain struct {
	validators, perEpoch, perSlot uint64
	slot                          uint64
	blocks                        []simBlock
	// branch makes the blocks after a reorg differ from the dropped ones.
	branch int
	// waiting is the first slot whose attestations no block has included.
	waiting uint64

	// These decide what the next blocks contain. The last validator proposes in the slots that proposers lacks.
	attests      func(epoch, index uint64) bool
	syncs        func(index uint64) bool
	proposers    map[uint64]uint64
	noBlock      map[uint64]bool
	delay        uint64
	feeRecipient beaconapi.Address
	slashings    string
	// If votesRightly is nil, no vote names a head or a target.
	votesRightly func(index uint64) bool

	// fault returns a status with which to refuse a request, or 0. spoil changes a response.
	fault func(path string) int
	spoil func(path, body string) string
	// behind is the number of blocks that the beacon node lacks, and firstSlot is where its blocks begin.
	behind    int
	firstSlot uint64
	isLive    func(index uint64) bool
	// validatorList is the answer about validators.
	validatorList string
	requests      int
	encoded       map[uint64]string
}

type simBlock struct {
	slot          uint64
	root, message string
}

func (c *simChain) head() simBlock { return c.blocks[len(c.blocks)-1-c.behind] }

func (c *simChain) rotation(epoch uint64) uint64 {
	seed := ""
	for _, b := range c.blocks {
		if b.slot+c.perEpoch < epoch*c.perEpoch {
			seed = b.root
		}
	}
	sum := sha256.Sum256([]byte(seed))
	return binary.BigEndian.Uint64(sum[:]) % c.validators
}

func (c *simChain) committee(slot, index uint64) (members []uint64) {
	rotation := c.rotation(slot / c.perEpoch)
	for i := slot%c.perEpoch*c.perSlot + index; i < c.validators; i += c.perEpoch * c.perSlot {
		members = append(members, (i+rotation)%c.validators)
	}
	return members
}

func (c *simChain) proposer(slot uint64) uint64 {
	if index, named := c.proposers[slot]; named {
		return index
	}
	return c.validators - 1
}

func (c *simChain) rootAt(slot uint64) (root string) {
	for _, b := range c.blocks {
		if b.slot <= slot {
			root = b.root
		}
	}
	return root
}

func (c *simChain) attestation(slot uint64) string {
	if c.votesRightly == nil {
		return c.aggregate(slot, "", func(uint64) bool { return true })
	}
	roots := fmt.Sprintf(`,"beacon_block_root":%q,"target":{"root":%q}`, c.rootAt(slot), c.rootAt(slot-slot%c.perEpoch))
	wrong := c.aggregate(slot, "", func(index uint64) bool { return !c.votesRightly(index) })
	return c.aggregate(slot, roots, c.votesRightly) + "," + wrong
}

func (c *simChain) aggregate(slot uint64, roots string, has func(index uint64) bool) string {
	var members, committees beaconapi.Bits
	position := uint64(0)
	for index := range c.perSlot {
		committees.Set(index)
		for _, member := range c.committee(slot, index) {
			if c.attests(slot/c.perEpoch, member) && has(member) {
				members.Set(position)
			}
			position++
		}
	}
	members.Set(position)
	return fmt.Sprintf(`{"aggregation_bits":"0x%x","data":{"slot":"%d","index":"0"%s},"committee_bits":"0x%x"}`,
		members, slot, roots, committees)
}

// produce adds the block of the present slot. Seat i of the sync committee belongs to validator i.
func (c *simChain) produce() {
	if c.noBlock[c.slot] {
		return
	}
	var attestations []string
	for ; c.waiting+c.delay < c.slot; c.waiting++ {
		attestations = append(attestations, c.attestation(c.waiting))
	}
	syncBits := make(beaconapi.Bits, syncSeats/8)
	for seat := range uint64(syncSeats) {
		if c.syncs == nil || c.syncs(seat) {
			syncBits.Set(seat)
		}
	}
	parent := fmt.Sprintf("0x%064x", 0)
	if len(c.blocks) > 0 {
		parent = c.blocks[len(c.blocks)-1].root
	}
	root := fmt.Sprintf("0x%032x%032x", c.branch+1, c.slot)
	c.blocks = append(c.blocks, simBlock{c.slot, root, fmt.Sprintf(
		`{"slot":"%d","proposer_index":"%d","parent_root":%q,"body":{%s"attestations":[%s],"sync_aggregate":{"sync_committee_bits":"0x%x"},`+
			`"execution_payload_header":{"fee_recipient":"0x%x","block_hash":%q}}}`,
		c.slot, c.proposer(c.slot), parent, c.slashings, strings.Join(attestations, ","), syncBits, c.feeRecipient[:], root)})
	c.slashings = ""
}

// reorg replaces the blocks from a slot on.
func (c *simChain) reorg(from uint64) {
	c.blocks = slices.DeleteFunc(c.blocks, func(b simBlock) bool { return b.slot >= from })
	c.branch++
	c.waiting = from - 1
	present := c.slot
	for c.slot = from; c.slot <= present; c.slot++ {
		c.produce()
	}
	c.slot = present
}

func (c *simChain) committees(epoch uint64) string {
	if text, prepared := c.encoded[epoch]; prepared {
		return text
	}
	var list []string
	for slot := epoch * c.perEpoch; slot < (epoch+1)*c.perEpoch; slot++ {
		for index := range c.perSlot {
			members := listOf(c.committee(slot, index), func(i uint64) string { return `"` + strconv.FormatUint(i, 10) + `"` })
			list = append(list, fmt.Sprintf(`{"index":"%d","slot":"%d","validators":%s}`, index, slot, members))
		}
	}
	return "[" + strings.Join(list, ",") + "]"
}

func listOf[T any](list []T, encode func(T) string) string {
	parts := make([]string, len(list))
	for i, element := range list {
		parts[i] = encode(element)
	}
	return "[" + strings.Join(parts, ",") + "]"
}

func (c *simChain) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.requests++
	if c.fault != nil && c.fault(r.URL.RequestURI()) != 0 {
		w.WriteHeader(c.fault(r.URL.RequestURI()))
		return
	}
	data := c.answer(r)
	if data == "" {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	body := `{"execution_optimistic":false,"data":` + data + `}`
	if c.spoil != nil {
		body = c.spoil(r.URL.Path, body)
	}
	_, _ = w.Write([]byte(body))
}

func (c *simChain) find(id string) (simBlock, bool) {
	if id == beaconapi.StateHead {
		return c.head(), true
	}
	for _, b := range c.blocks[:len(c.blocks)-c.behind] {
		if (b.root == id || strconv.FormatUint(b.slot, 10) == id) && b.slot >= c.firstSlot {
			return b, true
		}
	}
	return simBlock{}, false
}

// answer returns the field "data", or "" if there is no such resource.
func (c *simChain) answer(r *http.Request) string {
	path := r.URL.Path
	last := path[strings.LastIndex(path, "/")+1:]
	b, found := c.find(last)
	switch has := func(part string) bool { return strings.Contains(path, part) }; {
	case last == "syncing":
		return fmt.Sprintf(`{"head_slot":"%d","is_syncing":false}`, c.head().slot)
	case last == "deposit_contract":
		return fmt.Sprintf(`{"chain_id":"1337","address":"0x%x"}`, simNetwork.DepositContract)
	case last == "genesis":
		return fmt.Sprintf(`{"genesis_fork_version":"0x10000038","genesis_validators_root":"0x%x"}`, simNetwork.GenesisValidatorsRoot)
	case last == "spec":
		return fmt.Sprintf(`{"EPOCHS_PER_SYNC_COMMITTEE_PERIOD":"%d"}`, syncEpochs)
	case last == "validators":
		return "[" + c.validatorList + "]"
	case last == "committees":
		epoch, _ := strconv.ParseUint(r.URL.Query().Get("epoch"), 10, 64)
		return c.committees(epoch)
	case last == "sync_committees":
		return `{"validators":["0","1","2","3","4","5","6","7"]}`
	case has("/headers/") && found:
		return fmt.Sprintf(`{"root":%q,"canonical":true,"header":{"message":{"slot":"%d"}}}`, b.root, b.slot)
	case has("blocks/") && found:
		return `{"message":` + b.message + `}`
	case has("/proposer/"):
		epoch, _ := strconv.ParseUint(last, 10, 64)
		var slots []uint64
		for i := range c.perEpoch {
			slots = append(slots, epoch*c.perEpoch+i)
		}
		return listOf(slots, func(slot uint64) string {
			return fmt.Sprintf(`{"slot":"%d","validator_index":"%d"}`, slot, c.proposer(slot))
		})
	case has("/liveness/") && c.isLive != nil:
		var indexes []beaconapi.Number
		_ = json.NewDecoder(r.Body).Decode(&indexes)
		return listOf(indexes, func(i beaconapi.Number) string {
			return fmt.Sprintf(`{"index":"%d","is_live":%t}`, i, c.isLive(uint64(i)))
		})
	}
	return ""
}
