package leanxmss

import (
	"bufio"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/keysteward/keysteward/node/atomicfile"
)

// ErrCheckpoint is wrapped by the error about a file that is not the checkpoint of this key.
var ErrCheckpoint = errors.New("not the checkpoint of this key")

const (
	checkpointMagic = "Keysteward leanXMSS checkpoint 1\n"
	// The header ends with the key's parameter and the two numbers of its size.
	checkpointHeaderLength = len(checkpointMagic) + hashLength + 2
	tagLength              = 16
	// syncInterval bounds what a power failure loses. A killed process loses only the units that it
	// was computing.
	syncInterval = 10 * time.Second
)

// checkpoint is a file with a fixed place for the record of each unit: its nodes, and a tag. A
// record whose tag is wrong counts as missing, so no crash can damage the file.
//
// The tag is an HMAC with a key from the seed. Whoever can write the file could otherwise put
// one-time keys of their own into the tree.
type checkpoint struct {
	file     *os.File
	mac      hash.Hash
	lastSync time.Time
}

func recordLength(s shape) int { return s.unitLength() + tagLength }

func openCheckpoint(name string, seed *AccountSeed, parameter Parameter, size Size) (*checkpoint, error) {
	levels := []byte{byte(size.XMSS), byte(size.VRF)} //nolint:gosec // up to Height
	header := slices.Concat([]byte(checkpointMagic), parameter[:], levels)
	var key [SeedLength]byte
	defer clear(key[:])
	if err := seed.expand(string(header), &key); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the checkpoint: %w", err)
	}
	if err := claim(file, header); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &checkpoint{file: file, mac: hmac.New(sha256.New, key[:]), lastSync: time.Now()}, nil
}

// claim checks the header of a file, or writes it to a new one.
func claim(file *os.File, header []byte) error {
	found := make([]byte, len(header)+1)
	n, err := file.ReadAt(found, 0)
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return fmt.Errorf("read the checkpoint: %w", err)
	case slices.Equal(found[:len(header)], header) && n >= len(header):
		return nil
	case n > len(header) || slices.Max(found) > 0 && !slices.Equal(found[:n], header[:n]):
		return fmt.Errorf("%s: %w: it belongs to another seed, size or program: move it, or choose another folder",
			file.Name(), ErrCheckpoint)
	}
	// A crash during these steps leaves the start of the header, or zeros.
	if _, err = file.WriteAt(header, 0); err == nil {
		err = errors.Join(file.Sync(), atomicfile.SyncFolder(filepath.Dir(file.Name())))
	}
	if err != nil {
		return fmt.Errorf("write the checkpoint: %w", err)
	}
	return nil
}

func (p *pass) offsetOf(unit int) int64 { return p.offset + int64(unit*recordLength(p.cache.shape)) }

func (c *checkpoint) tag(offset int64, nodes []byte) []byte {
	c.mac.Reset()
	c.mac.Write(littleEndian(uint64(offset))) //nolint:gosec // not negative
	c.mac.Write(nodes)
	return c.mac.Sum(nil)[:tagLength]
}

// read copies the intact records of a pass to its cache, and marks their units in has.
func (c *checkpoint) read(p *pass, has []bool) error {
	records := bufio.NewReaderSize(io.NewSectionReader(c.file, p.offset, p.offsetOf(len(has))-p.offset), 1<<16)
	record := make([]byte, recordLength(p.cache.shape))
	nodes, tag := record[:p.cache.unitLength()], record[p.cache.unitLength():]
	for unit := range has {
		if _, err := io.ReadFull(records, record); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			break
		} else if err != nil {
			return fmt.Errorf("read the checkpoint: %w", err)
		}
		has[unit] = hmac.Equal(tag, c.tag(p.offsetOf(unit), nodes))
		if has[unit] {
			copy(p.cache.unit(unit), nodes)
		}
	}
	return nil
}

func (c *checkpoint) write(p *pass, unit int, nodes []byte) error {
	offset := p.offsetOf(unit)
	_, err := c.file.WriteAt(slices.Concat(nodes, c.tag(offset, nodes)), offset)
	if err == nil && time.Since(c.lastSync) >= syncInterval {
		err = c.file.Sync()
		c.lastSync = time.Now()
	}
	if err != nil {
		return fmt.Errorf("write the checkpoint: %w", err)
	}
	return nil
}

// close deletes the file if the machine is faulty, because any record may then be wrong.
func (c *checkpoint) close(isFaulty bool) error {
	err := errors.Join(c.file.Sync(), c.file.Close())
	if isFaulty {
		err = errors.Join(err, os.Remove(c.file.Name()))
	}
	if err != nil {
		return fmt.Errorf("close the checkpoint: %w", err)
	}
	return nil
}
