package pqchain

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"
	"sort"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

const (
	// earliestContract is 1 December 2026, before the code of EIP-8483's contract was written. The
	// block that has created a contract cannot be found without an archive node.
	earliestContract = 1_796_083_200
	// queueTailSlot counts the requests since the contract's queue was last empty.
	queueTailSlot = "0x3"
)

var errReorg = errors.New("the chain was reorganized while its logs were read: try again")

// request is a log of the contract.
type request struct {
	sender common.Address
	pubkey validator.PublicKey
	body   *fsmpb.PQRequest
	block  uint64
	tx     common.Hash
	// position is the number of earlier logs.
	position int
}

// recordLength is that of a log: the sender, the BLS public key, pq_data and the sweep threshold.
const recordLength = 20 + 48 + 80 + 2

func parseRecord(record []byte) request {
	return request{
		sender: common.Address(record[:20]), pubkey: validator.PublicKey(record[20:68]),
		body: pq.RequestOf(record[68:148], binary.BigEndian.Uint16(record[148:])),
	}
}

// mark is all that is kept of most logs, because mainnet may get a million.
type mark struct{ block, pubkeyHash uint64 }

// sentKey is a request with a key, from any validator.
type sentKey struct {
	key    leanxmss.PublicKey
	pubkey validator.PublicKey
	block  uint64
}

// logIndex has the logs of one contract before the block next.
type logIndex struct {
	address common.Address
	seed    maphash.Seed
	ranges  rangeReader

	// isWhole is false if the client has dropped blocks that could have logs.
	isWhole bool
	next    uint64
	// The blocks before settled are final. If there are later ones, tip is the hash of the last, or
	// zero if their reading has failed.
	settled uint64
	tip     common.Hash

	marks []mark
	keys  []sentKey
	// followed has all requests for the validators that matter to the cluster, from any sender.
	followed map[validator.PublicKey][]request
}

func newLogIndex(address common.Address) *logIndex {
	return &logIndex{
		address: address, seed: maphash.MakeSeed(), ranges: rangeReader{address: address, blocks: firstBlocks},
		followed: make(map[validator.PublicKey][]request),
	}
}

func (x *logIndex) hash(pubkey validator.PublicKey) uint64 { return maphash.Bytes(x.seed, pubkey[:]) }

// countBefore returns the number of logs in earlier blocks.
func (x *logIndex) countBefore(block uint64) int {
	return sort.Search(len(x.marks), func(i int) bool { return x.marks[i].block >= block })
}

// lastFrom returns the last request for a validator that the owner has sent, or nil. It also says
// whether that is the owner's only one.
func (x *logIndex) lastFrom(owner []byte, pubkey validator.PublicKey) (last *request, isOnly bool) {
	list := x.followed[pubkey]
	for i := range list {
		if bytes.Equal(list[i].sender[:], owner) {
			last, isOnly = &list[i], last == nil
		}
	}
	return last, isOnly
}

// update reads the logs up to the head, and follows the validators from now on.
func (x *logIndex) update(
	ctx context.Context, c *chain.Client, s chain.Status, pubkeys []validator.PublicKey,
) error {
	if x.next > 0 && x.tip == s.Head.Hash {
		x.settle(s)
		return x.follow(ctx, c, pubkeys)
	}
	// This comes first, because a client keeps the state of recent blocks only.
	var queued common.Hash
	err := c.All(ctx, rpc.BatchElem{
		Method: "eth_getStorageAt", Args: []any{x.address, queueTailSlot, s.Head.Number}, Result: &queued,
	})
	if err != nil {
		return err
	}
	if err := x.findStart(ctx, c, s); err != nil {
		return err
	}
	if err := x.follow(ctx, c, pubkeys); err != nil {
		return err
	}
	if err := x.extend(ctx, c, s); err != nil {
		return err
	}
	// Before Heze the two numbers are equal. A client that has dropped receipts may report no
	// error.
	if found := len(x.marks); !queued.Big().IsInt64() || queued.Big().Int64() > int64(found) {
		*x = *newLogIndex(x.address)
		return fmt.Errorf("execution client %s has %d logs of the contract %s, which has queued %s requests: "+
			"use a client that keeps the receipts since December 2026, or correct --pq-contract",
			c.URL, found, x.address, queued.Big())
	}
	return nil
}

// findStart sets next to the first block whose logs are unread, or were removed by a reorg.
func (x *logIndex) findStart(ctx context.Context, c *chain.Client, s chain.Status) error {
	head := uint64(s.Head.Number)
	switch {
	case x.next == 0:
		var since uint64
		if s.Head.Time >= earliestContract { // Test chains can have any time.
			since = earliestContract
		}
		first, err := firstBlockAt(ctx, c, since, head)
		var before *chain.Block
		if err == nil && first > 1 {
			err = c.AllButPruned(ctx, chain.GetBlock(first-1, &before))
		}
		if err == nil {
			x.next, x.settled, x.isWhole = first, first, first == 1 || before != nil
		}
		return err
	case x.next > head+1:
		return fmt.Errorf("execution client %s is at block %d, but block %d was read already: wait until it has synced",
			c.URL, head, x.next-1)
	case x.next == x.settled:
		return nil
	}
	isKept, err := isCanonical(ctx, c, x.next-1, x.tip)
	if err == nil && !isKept {
		x.dropUnsettled()
	}
	return err
}

func (x *logIndex) dropUnsettled() {
	x.next, x.tip = x.settled, common.Hash{}
	x.marks = x.marks[:x.countBefore(x.next)]
	x.keys = slices.DeleteFunc(x.keys, func(k sentKey) bool { return k.block >= x.next })
	for pubkey, list := range x.followed {
		x.followed[pubkey] = slices.DeleteFunc(list, func(r request) bool { return r.block >= x.next })
	}
}

func (x *logIndex) settle(s chain.Status) {
	if s.HasFinal {
		x.settled = max(x.settled, min(x.next, s.Final+1))
	}
}

// extend reads up to the head. If it fails, it keeps the final blocks that it has read.
func (x *logIndex) extend(ctx context.Context, c *chain.Client, s chain.Status) error {
	head := uint64(s.Head.Number)
	x.tip = common.Hash{}
	defer x.settle(s)
	for x.next <= head {
		requests, next, err := x.ranges.read(ctx, c, x.next, head)
		if err != nil {
			return err
		}
		for _, r := range requests {
			x.add(r)
		}
		x.next = next
	}
	isKept, err := isCanonical(ctx, c, head, s.Head.Hash)
	if err != nil {
		return err
	}
	if !isKept {
		return errReorg
	}
	x.tip = s.Head.Hash
	return nil
}

func (x *logIndex) add(r request) {
	r.position = len(x.marks)
	x.marks = append(x.marks, mark{r.block, x.hash(r.pubkey)})
	if key := r.body.GetPublicKey(); len(key) > 0 {
		x.keys = append(x.keys, sentKey{leanxmss.PublicKey(key), r.pubkey, r.block})
	}
	if list, isFollowed := x.followed[r.pubkey]; isFollowed {
		x.followed[r.pubkey] = append(list, r)
	}
}

// follow keeps the requests for these validators from now on. For a validator that is new, such as
// one that was just imported, it reads those blocks again whose marks name it.
func (x *logIndex) follow(ctx context.Context, c *chain.Client, pubkeys []validator.PublicKey) error {
	added := make(map[validator.PublicKey][]request)
	hashes := make(map[uint64]bool)
	for _, pubkey := range pubkeys {
		if _, isFollowed := x.followed[pubkey]; !isFollowed {
			added[pubkey] = nil
			hashes[x.hash(pubkey)] = true
		}
	}
	if len(added) == 0 {
		return nil
	}
	var blocks []uint64
	for _, m := range x.marks {
		if hashes[m.pubkeyHash] {
			blocks = append(blocks, m.block)
		}
	}
	for len(blocks) > 0 {
		// The range ends with the last of these blocks that one request can cover.
		covered, _ := slices.BinarySearch(blocks, blocks[0]+x.ranges.blocks)
		requests, next, err := x.readAgain(ctx, c, blocks[0], blocks[covered-1])
		if err != nil {
			return err
		}
		for _, r := range requests {
			if list, isAdded := added[r.pubkey]; isAdded {
				added[r.pubkey] = append(list, r)
			}
		}
		done, _ := slices.BinarySearch(blocks, next)
		blocks = blocks[done:]
	}
	maps.Copy(x.followed, added)
	return nil
}

// readAgain is [rangeReader.read] for blocks that have their marks.
func (x *logIndex) readAgain(
	ctx context.Context, c *chain.Client, first, last uint64,
) (requests []request, next uint64, err error) {
	requests, next, err = x.ranges.read(ctx, c, first, last)
	if err != nil {
		return nil, 0, err
	}
	position := x.countBefore(first)
	isSame := func(m mark, r request) bool { return m == mark{r.block, x.hash(r.pubkey)} }
	if !slices.EqualFunc(x.marks[position:x.countBefore(next)], requests, isSame) {
		*x = *newLogIndex(x.address)
		return nil, 0, fmt.Errorf("the logs of blocks %d to %d at execution client %s have changed: try again",
			first, next-1, c.URL)
	}
	for i := range requests {
		requests[i].position = position + i
	}
	return requests, next, nil
}
