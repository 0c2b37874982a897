package depositindex

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math/bits"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"go.etcd.io/bbolt"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// errDamagedIndex means that the file has to be replaced. It can be rebuilt from the chain.
var errDamagedIndex = errors.New("damaged deposit index")

// indexFormat is the prefix of the value that is stored under rowIdentity. A file with a different
// prefix is replaced.
const indexFormat = "deposit-events 1, "

// These are the names of the file's buckets, and the keys of the rows (key-value pairs) in
// bucketAbout.
var (
	bucketAbout  = []byte("about")
	bucketBlocks = []byte("blocks")
	bucketEvents = []byte("events")

	// rowIdentity has indexFormat followed by chainIdentity.String.
	rowIdentity = []byte("identity")
	rowStart    = []byte("start") // rowStart has the first indexed block.
	// rowBase has the number of events before the first indexed block.
	rowBase = []byte("base")
	// rowAnchor has Index.Anchor. It is valid only if rowStart equals the anchor plus 1.
	rowAnchor = []byte("anchor")
	// rowFinal has the checkpoint row of the newest known final block.
	rowFinal = []byte("final")
	// rowSum has the rowsSum of all other rows, and the number of events.
	rowSum = []byte("sum")
)

// indexFile is the bbolt file of the index. Every change is one transaction, so a checkpoint is
// never stored without the events that it covers.
type indexFile struct {
	path  string
	db    *bbolt.DB
	fault func() error // fault lets tests inject an error.
}

// openIndexFile opens or creates the file. A temporary one is not synced to disk.
func openIndexFile(path string, temporary bool) (*indexFile, error) {
	if err := verifyIndexFile(path); err != nil {
		return nil, err
	}
	f := &indexFile{path: path}
	err := recoverFaults(func() (err error) {
		f.db, err = bbolt.Open(path, 0o600, &bbolt.Options{
			NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: time.Second, NoSync: temporary,
		})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("open deposit index %s: %w", path, err)
	}
	err = f.update(func(c *writeTx) error {
		for _, name := range [][]byte{bucketAbout, bucketBlocks, bucketEvents} {
			if _, err := c.tx.CreateBucketIfNotExists(name); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, errors.Join(err, f.close())
	}
	return f, nil
}

func (f *indexFile) close() error {
	if err := f.db.Close(); err != nil {
		return fmt.Errorf("close deposit index: %w", err)
	}
	return nil
}

func removeIndexFile(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("delete deposit index: %w", err)
	}
	return nil
}

// indexContent is the content of the file, except for the events themselves.
type indexContent struct {
	anchor      uint64
	identity    string // identity is empty in a new file.
	start, base uint64
	final       *checkpoint
	checkpoints []checkpoint
	events      uint64
}

func (f *indexFile) load() (content indexContent, err error) {
	err = f.view(func(tx *bbolt.Tx) error {
		about := tx.Bucket(bucketAbout)
		content.identity = string(about.Get(rowIdentity))
		content.start = decodeUint64(about.Get(rowStart))
		content.base = decodeUint64(about.Get(rowBase))
		if anchor := decodeUint64(about.Get(rowAnchor)); anchor+1 == content.start {
			content.anchor = anchor
		}
		_, content.events = decodeSumRow(about.Get(rowSum))
		if row := about.Get(rowFinal); len(row) > 8 {
			final, err := decodeCheckpoint(row[:8], row[8:])
			if err != nil {
				return err
			}
			content.final = &final
		}
		return tx.Bucket(bucketBlocks).ForEach(func(k, v []byte) error {
			c, err := decodeCheckpoint(k, v)
			content.checkpoints = append(content.checkpoints, c)
			return err
		})
	})
	return content, err
}

func (f *indexFile) eventsOf(key validator.PublicKey) (events []Event, err error) {
	err = f.view(func(tx *bbolt.Tx) error {
		cursor := tx.Bucket(bucketEvents).Cursor()
		for k, v := cursor.Seek(key[:]); bytes.HasPrefix(k, key[:]); k, v = cursor.Next() {
			event, err := decodeEvent(k, v)
			if err != nil {
				return err
			}
			events = append(events, event)
		}
		return nil
	})
	return events, err
}

func (f *indexFile) view(do func(*bbolt.Tx) error) error {
	if err := recoverFaults(func() error { return f.db.View(do) }); err != nil {
		return fmt.Errorf("read deposit index %s: %w", f.path, err)
	}
	return nil
}

// writeTx is one write transaction. It keeps the file's checksum (rowsSum) and its number of events
// up to date.
type writeTx struct {
	tx     *bbolt.Tx
	sum    rowsSum
	events uint64
}

func (f *indexFile) update(do func(*writeTx) error) error {
	err := recoverFaults(func() error {
		return f.db.Update(func(tx *bbolt.Tx) error {
			c := &writeTx{tx: tx}
			if about := tx.Bucket(bucketAbout); about != nil {
				c.sum, c.events = decodeSumRow(about.Get(rowSum))
			}
			if err := do(c); err != nil {
				return err
			}
			if f.fault != nil {
				if err := f.fault(); err != nil {
					return err
				}
			}
			return tx.Bucket(bucketAbout).Put(rowSum, append(c.sum.bytes(), encodeUint64(c.events)...))
		})
	})
	if err != nil {
		return fmt.Errorf("write deposit index in %s: %w", filepath.Dir(f.path), err)
	}
	return nil
}

func (w *writeTx) set(bucket, key, value []byte) error {
	if err := w.delete(bucket, key); err != nil {
		return err
	}
	w.sum.add(bucket, key, value)
	if &bucket[0] == &bucketEvents[0] {
		w.events++
	}
	return w.tx.Bucket(bucket).Put(key, value)
}

func (w *writeTx) delete(bucket, key []byte) error {
	b := w.tx.Bucket(bucket)
	old := b.Get(key)
	if old == nil {
		return nil
	}
	w.sum.subtract(bucket, key, old)
	if &bucket[0] == &bucketEvents[0] {
		w.events--
	}
	return b.Delete(key)
}

// rowsSum is the checksum of the file: the sum of the SHA-256 hashes of all key-value pairs, modulo
// 2^256. The sum does not depend on their order, so a write can update it without reading the rest
// of the file.
type rowsSum [4]uint64

func (s *rowsSum) add(bucket, key, value []byte) {
	var carry uint64
	for i, word := range rowHash(bucket, key, value) {
		s[i], carry = bits.Add64(s[i], word, carry)
	}
}

func (s *rowsSum) subtract(bucket, key, value []byte) {
	var borrow uint64
	for i, word := range rowHash(bucket, key, value) {
		s[i], borrow = bits.Sub64(s[i], word, borrow)
	}
}

func (s *rowsSum) bytes() []byte {
	var b []byte
	for _, word := range s {
		b = binary.BigEndian.AppendUint64(b, word)
	}
	return b
}

func rowHash(bucket, key, value []byte) (words [4]uint64) {
	h := sha256.New()
	for _, part := range [][]byte{bucket, key, value} {
		_, _ = h.Write(encodeUint64(uint64(len(part))))
		_, _ = h.Write(part)
	}
	var digest [sha256.Size]byte
	h.Sum(digest[:0])
	for i := range words {
		words[i] = binary.BigEndian.Uint64(digest[8*i:])
	}
	return words
}

func decodeSumRow(row []byte) (sum rowsSum, events uint64) {
	if len(row) != 40 {
		return sum, 0
	}
	for i := range sum {
		sum[i] = binary.BigEndian.Uint64(row[8*i:])
	}
	return sum, binary.BigEndian.Uint64(row[32:])
}

func decodeUint64(row []byte) uint64 {
	if len(row) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(row)
}

// recoverFaults calls do and turns panics and memory faults into errors. bbolt causes both when it
// reads a damaged page.
func recoverFaults(do func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%w: %v", errDamagedIndex, r)
		}
	}()
	return do()
}
