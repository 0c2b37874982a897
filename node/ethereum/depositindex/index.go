// Package depositindex keeps a local copy of all DepositEvent logs of the deposit contract, so that
// no key gets a second deposit.
//
// Execution clients cannot filter DepositEvents by public key, so all events are read. The contract
// numbers them without gaps, which proves that none is missing: the numbers are consecutive, and
// at the head the next number is the contract's own count.
//
// If a beacon node is configured, the index skips old blocks and begins after a finalized block,
// called the anchor (anchor.go). Deposits up to the anchor are looked up in the beacon state
// (beaconstate.go). Without an anchor, only genesis validators are looked up there, because they
// have no event (genesis.go).
//
// An event stays in the index even if a reorg removes its block. That is safe, because a stale
// event can only prevent a deposit. Callers ignore the event once a different block at the same
// height is final.
//
// The events are stored in a bbolt file together with checkpoints. A checkpoint is a block up to
// which all events are indexed, and it is written in one transaction with its events. The index
// keeps the newest 128 checkpoints, and one per 10,000 blocks before them. So a deep reorg or a
// lagging client does not restart indexing. The file is verified whenever it is opened (verify.go),
// and rebuilt if it is damaged.
package depositindex

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/chain"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// Index has every DepositEvent from the start block up to the head. [Index.Run] updates it on every
// node. On the leader, the deposit controller updates it concurrently. That is safe because a
// response is stored only if the index has not changed since the request.
type Index struct {
	cfg  Config
	log  *slog.Logger
	wake chan chan<- struct{} // wake ends an idle pause of Run: see catchUp.
	// followed is the result of Head.
	followed atomic.Pointer[chain.Block]

	// beaconMu is held during requests to the beacon node. Lock it before mu.
	beaconMu sync.Mutex
	beacon   *beaconState // beacon is nil until the beacon state was read.
	// anchorAfter is the earliest time at which skipHistory may try again to skip old blocks.
	anchorAfter time.Time

	headState headAnswers

	mu   sync.Mutex
	path string
	// tempDir is a temporary folder, used if no path is configured. Close deletes it.
	tempDir     string
	file        *indexFile
	identity    string // identity identifies the chain and the contract; see rowIdentity.
	events      uint64
	base        uint64       // base is the number of events before the start block.
	baseErr     error        // baseErr says why base is unknown. base is 0 in that case.
	checkpoints []checkpoint // checkpoints is in ascending order.
	final       *checkpoint  // final is the newest known final block.
	anchor      uint64
	// rangeSizers has the number of blocks per request, by client URL.
	rangeSizers map[string]*rangeSizer
	// gapClients lists the execution clients whose responses have lacked an event since gapSince.
	gapClients []string
	version    uint64          // version grows with every change of the file.
	head       uint64          // head is the number of the newest known block.
	gap        *waiting.Reason // gap says which event is missing. It is nil if none is.
	// gapSince is when an event was found missing. It is reset for a retry every readAgainAfter.
	gapSince time.Time
	failure  *waiting.Reason // failure says why the last update failed.
	closed   bool
	added    []validator.PublicKey // added has the keys with new events since the last Drain.
	overflow bool                  // overflow is set if more than maxAdded keys had new events.
}

// New returns an index without opening its file.
func New(cfg Config) *Index {
	return &Index{
		cfg:         cfg,
		log:         cfg.Logger,
		path:        cfg.IndexFile,
		rangeSizers: make(map[string]*rangeSizer),
		wake:        make(chan chan<- struct{}),
	}
}

// Close closes the file. The index cannot be used afterwards.
func (x *Index) Close() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.closed = true
	var err error
	if x.file != nil {
		err = x.file.close()
		x.file = nil
	}
	if x.tempDir != "" {
		err = errors.Join(err, os.RemoveAll(x.tempDir))
	}
	return err
}

// openFor opens the file if it is not open yet. It replaces a file that belongs to another chain or
// contract.
func (x *Index) openFor(id chainIdentity) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.file == nil {
		if err := x.open(); err != nil {
			return x.toReason(err)
		}
	}
	want := indexFormat + id.String()
	if x.identity == want {
		return nil
	}
	if x.identity != "" {
		x.log.Warn("rebuilding deposit index: chain or contract changed", "file", x.path, "was", x.identity, "is", want)
		if err := x.replace(); err != nil {
			return x.toReason(err)
		}
	}
	return x.toReason(x.write(func(c *writeTx) error { return x.writeIdentity(c, want) }, func() { x.identity = want }))
}

func (x *Index) writeIdentity(c *writeTx, identity string) error {
	return errors.Join(c.set(bucketAbout, rowIdentity, []byte(identity)), x.writeStart(c))
}

func (x *Index) writeStart(c *writeTx) error {
	return errors.Join(c.set(bucketAbout, rowStart, encodeUint64(x.startBlock())),
		c.set(bucketAbout, rowAnchor, encodeUint64(x.anchor)))
}

// open opens the file and reads its checkpoints. It replaces a damaged file.
func (x *Index) open() error {
	if x.closed {
		return fmt.Errorf("deposit index: %w", os.ErrClosed)
	}
	if x.path == "" {
		folder, err := os.MkdirTemp("", "keysteward-index-")
		if err != nil {
			return fmt.Errorf("create a folder for the deposit index: %w", err)
		}
		x.tempDir = folder
		x.path = filepath.Join(folder, "deposit-events.db")
	}
	file, err := openIndexFile(x.path, x.tempDir != "")
	if errors.Is(err, errDamagedIndex) {
		x.log.Warn("rebuilding damaged deposit index: reorged events are lost", "file", x.path, "error", err)
		if err := removeIndexFile(x.path); err != nil {
			return err
		}
		file, err = openIndexFile(x.path, x.tempDir != "")
	}
	if err != nil {
		return err
	}
	x.file = file
	content, err := file.load()
	if err != nil {
		return errors.Join(err, x.discard())
	}
	x.version++
	x.identity = content.identity
	x.base = content.base
	x.baseErr = nil
	x.checkpoints = content.checkpoints
	x.final = content.final
	x.events = content.events
	if x.cfg.Beacon != nil && content.anchor > 0 {
		x.anchor = content.anchor
	}
	if content.identity != "" && content.start != x.startBlock() {
		x.log.Info("rebuilding deposit index: start block changed",
			"file", x.path, "was", content.start, "is", x.startBlock())
		return x.restart()
	}
	if len(x.checkpoints) > 0 {
		x.log.Info("deposit index loaded", "file", x.path, "block", x.lastCheckpoint().number, "events", x.events)
	}
	return nil
}

// restart removes all checkpoints, so that all blocks are read again. It keeps the events.
func (x *Index) restart() error {
	return x.write(func(c *writeTx) error {
		var errs []error
		for _, old := range x.checkpoints {
			errs = append(errs, c.delete(bucketBlocks, encodeUint64(old.number)))
		}
		errs = append(errs, c.delete(bucketAbout, rowFinal), c.delete(bucketAbout, rowBase), x.writeStart(c))
		return errors.Join(errs...)
	}, func() {
		x.checkpoints = nil
		x.final = nil
		x.base = 0
		x.baseErr = nil
	})
}

// write runs do in one transaction on the file. If the transaction succeeds, it calls onCommit.
func (x *Index) write(do func(*writeTx) error, onCommit func()) error {
	if x.file == nil {
		return fmt.Errorf("deposit index: %w", os.ErrClosed)
	}
	var events uint64
	err := x.file.update(func(c *writeTx) error {
		err := do(c)
		events = c.events
		return err
	})
	if errors.Is(err, errDamagedIndex) {
		return errors.Join(err, x.discard())
	}
	if err != nil {
		return err
	}
	x.version++
	x.events = events
	onCommit()
	return nil
}

// discard closes the file. The next openFor opens and verifies it again.
func (x *Index) discard() error {
	file := x.file
	x.file = nil
	x.identity = ""
	x.checkpoints = nil
	x.final = nil
	x.version++
	if file == nil {
		return nil
	}
	return file.close()
}

// replace replaces the file with an empty one.
func (x *Index) replace() error {
	if err := errors.Join(x.discard(), removeIndexFile(x.path)); err != nil {
		return err
	}
	return x.open()
}

// toReason turns an error from the index file into a reason to wait. It returns nil if err is nil.
func (x *Index) toReason(err error) error {
	if err == nil {
		return nil
	}
	return waiting.For(waiting.IndexFailed,
		"%v: make sure that the node can write to the file and that the disk has free space; deposits wait until then",
		err)
}

// Seen returns the events of a public key, including those in blocks that were reorganized.
func (x *Index) Seen(key validator.PublicKey) ([]Event, error) {
	x.mu.Lock()
	file := x.file
	x.mu.Unlock()
	if file == nil {
		return nil, waiting.For(waiting.IndexFailed, "the deposit index is not open")
	}
	events, err := file.eventsOf(key)
	if errors.Is(err, errDamagedIndex) {
		x.mu.Lock()
		if x.file == file {
			err = errors.Join(err, x.discard())
		}
		x.mu.Unlock()
	}
	return events, x.toReason(err)
}

// maxAdded limits the number of keys that are kept for Drain.
const maxAdded = 10_000

// noteAdded keeps the keys of new events for Drain.
func (x *Index) noteAdded(events []Event) {
	for _, event := range events {
		if len(x.added) == maxAdded {
			x.added = nil
			x.overflow = true
		}
		if x.overflow {
			return
		}
		x.added = append(x.added, event.Key)
	}
}

// Drain returns the public keys that have new events since its last call. If there were too many,
// it returns no keys and sets overflow.
func (x *Index) Drain() (added []validator.PublicKey, overflow bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	added = x.added
	overflow = x.overflow
	x.added = nil
	x.overflow = false
	return added, overflow
}

// lastCheckpoint returns the newest checkpoint.
func (x *Index) lastCheckpoint() checkpoint {
	if len(x.checkpoints) == 0 {
		return checkpoint{next: x.base}
	}
	return x.checkpoints[len(x.checkpoints)-1]
}

// nextBlock returns the first block that is not indexed.
func (x *Index) nextBlock() uint64 {
	if len(x.checkpoints) == 0 {
		return x.startBlock()
	}
	return x.lastCheckpoint().number + 1
}

// Status is the progress of a node's deposit index.
type Status struct {
	// NextBlock is the first block that is not indexed. Head is the newest known block.
	NextBlock, Head uint64
	// Events is the number of events, including those in reorganized blocks.
	Events uint64
	// Complete reports that no event up to Head is missing.
	Complete bool
	// Code and Detail say why indexing fails. They are empty if it works.
	Code   waiting.Code
	Detail string
}

// Status returns the index's progress. NextBlock is unknown before the file is open.
func (x *Index) Status() Status {
	x.mu.Lock()
	defer x.mu.Unlock()
	s := Status{NextBlock: x.nextBlock(), Head: x.head, Events: x.events}
	last := x.lastCheckpoint()
	s.Complete = last.counted && last.number >= x.head && x.failure == nil
	for _, w := range []*waiting.Reason{x.failure, x.gap} {
		if w != nil {
			s.Code = w.Code
			s.Detail = w.Detail
			break
		}
	}
	return s
}

// recordResult keeps the result of an update for Status.
func (x *Index) recordResult(status chain.Status, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if status.Head != nil {
		x.head = uint64(status.Head.Number)
	}
	x.failure = nil
	if w := (*waiting.Reason)(nil); errors.As(err, &w) {
		x.failure = w
	} else if err != nil && !errors.Is(err, context.Canceled) {
		x.failure = waiting.For(waiting.IndexFailed, "%v", err)
	}
}

// dropOldCheckpoints thins out old checkpoints. It is called after a checkpoint was added, and
// drops at most one. The newest checkpoints are all kept (see recentCheckpoints). Of the older
// ones, it keeps one for every maxBlocks blocks.
func dropOldCheckpoints(checkpoints []checkpoint) (kept, dropped []checkpoint) {
	at := len(checkpoints) - recentCheckpoints
	if at < 1 {
		return checkpoints, nil
	}
	if old := checkpoints[at-1]; at >= 2 && old.number/maxBlocks == checkpoints[at-2].number/maxBlocks {
		return slices.Delete(slices.Clone(checkpoints), at-1, at), []checkpoint{old}
	}
	return checkpoints, nil
}
