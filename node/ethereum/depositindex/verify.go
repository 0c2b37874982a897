package depositindex

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
)

// These are the parts of bbolt's file format (version 2) that the verifier reads. Sizes are in
// bytes, and numbers are little endian.
//
//	page    number 8, flags 2, count 2, overflow 4
//	meta    magic 4, version 4, page size 4, flags 4, root 8, sequence 8, freelist 8, pages 8,
//	        transaction 8, FNV-1a of all before 8
//	branch  position 4, key size 4, child 8
//	leaf    flags 4, position 4, key size 4, value size 4
//	bucket  root 8, sequence 8; with root 0 a page follows
const (
	pageHeader  = 16
	boltMagic   = 0xED0CDAED
	boltVersion = 2
	branchPage  = 0x01
	leafPage    = 0x02
	bucketLeaf  = 0x01
	maxPageSize = 64 << 10
)

// verifyIndexFile checks the file before bbolt opens it. It reads every key-value pair and compares
// their checksum with the stored one. This is necessary because bbolt does not verify its pages. On
// a damaged page, bbolt reads unmapped memory, loops, or panics in the goroutine that searches for
// free pages. So this function must reject every file on which that search would fail.
func verifyIndexFile(path string) error {
	file, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("open deposit index: %w", err)
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return fmt.Errorf("open deposit index: %w", err)
	}
	if info.Size() == 0 {
		return nil // bbolt initializes an empty file.
	}
	v := &fileVerifier{file: file, size: info.Size()}
	if err := v.verify(); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// fileVerifier reads the pages of a bbolt file without bbolt, and sums up its rows.
type fileVerifier struct {
	file     io.ReaderAt
	size     int64
	pageSize uint64
	pages    uint64
	visited  []uint64 // visited has one bit per page.
	sum      rowsSum
	events   uint64
	// written is the checksum and event count that the file stores under the key rowSum.
	written []byte
	last    []byte // last is the previous key in the same bucket.
	// floor is the lower bound for the next key. It comes from the parent branch pages.
	floor []byte
}

func damagedError(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errDamagedIndex, fmt.Sprintf(format, args...))
}

func (v *fileVerifier) verify() error {
	root, err := v.meta()
	if err != nil {
		return err
	}
	v.visited = make([]uint64, v.pages/64+1)
	if err := v.tree(root, nil); err != nil {
		return err
	}
	written, events := decodeSumRow(v.written)
	if written != v.sum || events != v.events {
		return damagedError("wrong sum of all rows, with %d events", v.events)
	}
	return nil
}

// meta finds the newest intact meta page and returns the page of the root bucket.
func (v *fileVerifier) meta() (root uint64, err error) {
	var newest uint64
	found := false
	first := make([]byte, min(v.size, 2*maxPageSize))
	if _, err := v.file.ReadAt(first, 0); err != nil {
		return 0, damagedError("%v", err)
	}
	// The second meta page follows the first one. The page size is not known yet, so every possible
	// offset is tried.
	for at := 0; at+pageHeader+64 <= len(first); at += 512 {
		m := first[at+pageHeader:][:64]
		size := uint64(binary.LittleEndian.Uint32(m[8:]))
		misplaced := uint64(at) != 0 && uint64(at) != size
		if binary.LittleEndian.Uint32(m) != boltMagic || binary.LittleEndian.Uint32(m[4:]) != boltVersion ||
			size < 512 || size > maxPageSize || misplaced {
			continue
		}
		h := fnv.New64a()
		_, _ = h.Write(m[:56])
		tx := binary.LittleEndian.Uint64(m[48:])
		isIntact := h.Sum64() == binary.LittleEndian.Uint64(m[56:])
		if isIntact && (!found || tx > newest) {
			found = true
			newest = tx
			v.pageSize = size
			root = binary.LittleEndian.Uint64(m[16:])
			v.pages = binary.LittleEndian.Uint64(m[40:])
		}
	}
	if !found {
		return 0, damagedError("no valid meta page")
	}
	if v.pages > uint64(v.size)/v.pageSize { //nolint:gosec // the size of a file
		return 0, damagedError("%d bytes, expected at least %d pages of %d", v.size, v.pages, v.pageSize)
	}
	return root, nil
}

// tree reads a page and all pages below it; bucket is nil for the root.
func (v *fileVerifier) tree(id uint64, bucket []byte) error {
	if id < 2 || id >= v.pages {
		return damagedError("invalid page number %d of %d", id, v.pages)
	}
	header := make([]byte, pageHeader)
	if _, err := v.file.ReadAt(header, int64(id*v.pageSize)); err != nil { //nolint:gosec // within the file
		return damagedError("page %d: %v", id, err)
	}
	overflow := uint64(binary.LittleEndian.Uint32(header[12:]))
	if binary.LittleEndian.Uint64(header) != id || id+overflow >= v.pages {
		return damagedError("page %d has number %d and %d overflow pages",
			id, binary.LittleEndian.Uint64(header), overflow)
	}
	for i := id; i <= id+overflow; i++ {
		if v.visited[i/64]&(1<<(i%64)) != 0 {
			return damagedError("page %d has two parents", i)
		}
		v.visited[i/64] |= 1 << (i % 64)
	}
	page := make([]byte, (1+overflow)*v.pageSize)
	if _, err := v.file.ReadAt(page, int64(id*v.pageSize)); err != nil { //nolint:gosec // within the file
		return damagedError("page %d: %v", id, err)
	}
	return v.page(page, bucket)
}

func (v *fileVerifier) page(page, bucket []byte) error {
	flags := binary.LittleEndian.Uint16(page[8:])
	count := int(binary.LittleEndian.Uint16(page[10:]))
	unknownKind := flags != branchPage && flags != leafPage
	wronglyEmpty := count == 0 && (flags == branchPage || v.floor != nil)
	if unknownKind || pageHeader+count*pageHeader > len(page) || wronglyEmpty {
		// Only a leaf without a parent branch may be empty.
		return damagedError("page of type %d with %d entries", flags, count)
	}
	for i := range count {
		entry := page[pageHeader+i*pageHeader:]
		if flags == branchPage {
			if err := v.branch(entry, i, bucket); err != nil {
				return err
			}
			continue
		}
		position := uint64(binary.LittleEndian.Uint32(entry[4:]))
		keySize := uint64(binary.LittleEndian.Uint32(entry[8:]))
		valueSize := uint64(binary.LittleEndian.Uint32(entry[12:]))
		if position+keySize+valueSize > uint64(len(entry)) {
			return damagedError("an entry reaches beyond its page")
		}
		key := entry[position:][:keySize]
		value := entry[position+keySize:][:valueSize]
		notAscending := v.last != nil && bytes.Compare(v.last, key) >= 0
		if notAscending || bytes.Compare(v.floor, key) > 0 {
			return damagedError("rows out of order")
		}
		v.last = bytes.Clone(key)
		v.floor = nil
		if err := v.row(bucket, key, value, binary.LittleEndian.Uint32(entry)&bucketLeaf != 0); err != nil {
			return err
		}
	}
	return nil
}

// branch checks the key in an entry of a branch page, and then reads the entry's child page. The
// key matters because a wrong one would hide rows from lookups.
func (v *fileVerifier) branch(entry []byte, i int, bucket []byte) error {
	position := uint64(binary.LittleEndian.Uint32(entry))
	keySize := uint64(binary.LittleEndian.Uint32(entry[4:]))
	if position+keySize > uint64(len(entry)) {
		return damagedError("an entry reaches beyond its page")
	}
	key := entry[position:][:keySize]
	notAscending := i > 0 && bytes.Compare(v.last, key) >= 0
	if keySize == 0 || notAscending || bytes.Compare(v.floor, key) > 0 {
		return damagedError("branches out of order")
	}
	v.floor = bytes.Clone(key)
	return v.tree(binary.LittleEndian.Uint64(entry[8:]), bucket)
}

// row adds a key-value pair to the checksum. If the value is a bucket, row reads the contents of
// that bucket instead.
func (v *fileVerifier) row(bucket, key, value []byte, isBucket bool) error {
	if isBucket {
		last := v.last
		v.last = nil
		v.floor = nil
		defer func() {
			v.last = last
			v.floor = nil
		}()
	}
	bucketTooShort := isBucket && len(value) < pageHeader
	switch {
	case isBucket != (bucket == nil) || bucketTooShort:
		return damagedError("bucket in the wrong place")
	case isBucket && binary.LittleEndian.Uint64(value) != 0:
		return v.tree(binary.LittleEndian.Uint64(value), key)
	case isBucket && len(value) < 2*pageHeader:
		return damagedError("bucket without a page")
	case isBucket:
		return v.page(value[pageHeader:], key)
	case string(bucket) == string(bucketAbout) && string(key) == string(rowSum):
		v.written = append([]byte(nil), value...)
		return nil
	}
	v.sum.add(bucket, key, value)
	if string(bucket) == string(bucketEvents) {
		v.events++
	}
	return nil
}
