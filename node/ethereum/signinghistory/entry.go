package signinghistory

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// This file reads the list of a history's entries, one record at a time. A decoded record can be
// many times as large as its text, so no list of records is ever kept.

// entry is what has been read of one element of the field data.
type entry struct {
	key Key
	// pubkey is nil until it is read. It is of the collector's type.
	pubkey fmt.Stringer
	used   Leaves

	hasRecords, hasStatus, hasRanges bool
}

// collector is what differs between the versions of the format.
type collector interface {
	// field reads or skips a field that is not a list of blocks or attestations.
	field(r *reader, e *entry, name string) error
	add(e *entry) error
}

// isStatus reports whether the entry is from a response of the keymanager API. Its field data has
// a status for each key instead of the key's history.
func (e *entry) isStatus() bool { return e.hasStatus && !e.hasRecords && !e.hasRanges }

// list calls element with the number of each element of the next value. found is false for null.
func (r *reader) list(field string, element func(n int) error) (found bool, _ error) {
	start, err := r.decoder.Token()
	if err != nil || start == nil {
		return false, err
	}
	if start != json.Delim('[') {
		return false, displayableErrorf("the field %s is not a list", field)
	}
	for n := 1; r.decoder.More(); n++ {
		if err := element(n); err != nil {
			return false, err
		}
	}
	_, err = r.decoder.Token()
	return true, err
}

func (r *reader) entries(hasKeys *bool) error {
	_, err := r.list("data", func(n int) error {
		var e entry
		err := r.entry(&e)
		if err == nil && !e.isStatus() {
			*hasKeys = true
			err = r.keys.add(&e)
		}
		_, ours := errors.AsType[displayableError](err)
		switch {
		case ours && e.pubkey != nil:
			return displayableErrorf("entry %d: key %s: %w", n, e.pubkey, err)
		case ours:
			return displayableErrorf("entry %d: %w", n, err)
		}
		return err
	})
	return err
}

func (r *reader) entry(e *entry) error {
	start, err := r.decoder.Token()
	if err != nil {
		return err
	}
	if start != json.Delim('{') {
		return displayableErrorf("it is not a JSON object")
	}
	for r.decoder.More() {
		name, err := r.decoder.Token()
		if err == nil {
			text, _ := name.(string)
			err = r.field(e, strings.ToLower(text))
		}
		if err != nil {
			return err
		}
	}
	if _, err := r.decoder.Token(); err != nil {
		return err
	}
	if e.pubkey == nil && !e.isStatus() {
		return displayableErrorf("it has no pubkey")
	}
	return nil
}

func (r *reader) field(e *entry, name string) error {
	var record func(k *Key, n int) error
	switch name {
	case "signed_blocks":
		record = r.block
	case "signed_attestations":
		record = r.attestation
	default:
		e.hasStatus = e.hasStatus || name == "status"
		return r.keys.field(r, e, name)
	}
	found, err := r.list(name, func(n int) error { return record(&e.key, n) })
	e.hasRecords = e.hasRecords || found
	return err
}

func (r *reader) block(k *Key, n int) error {
	var b blockJSON
	return r.decode(&b, func(raw []byte) error {
		if b.Slot != nil {
			k.addBlock(Block{Slot: uint64(*b.Slot), Root: b.Root})
		} else if hasValues(raw) {
			return displayableErrorf("block %d of the entry has no slot", n)
		}
		return nil
	})
}

func (r *reader) attestation(k *Key, n int) error {
	var a attestationJSON
	return r.decode(&a, func(raw []byte) error {
		if a.Source != nil && a.Target != nil {
			k.addAttestation(Attestation{Source: uint64(*a.Source), Target: uint64(*a.Target), Root: a.Root})
		} else if hasValues(raw) {
			return displayableErrorf("attestation %d of the entry lacks source_epoch or target_epoch", n)
		}
		return nil
	})
}

// hasValues reports whether a record, which is an object or null, has a value other than null.
// Older versions of Teku wrote {} if nothing was signed, so an empty record is skipped. A record
// that lacks the slot or the epochs but has other values may be a signature in an unknown format.
func hasValues(record []byte) bool {
	if !bytes.ContainsRune(record, ':') {
		return false
	}
	tokens := json.NewDecoder(bytes.NewReader(record))
	_, _ = tokens.Token() // The caller has checked the syntax.
	for tokens.More() {
		_, _ = tokens.Token()
		if value, err := tokens.Token(); value != nil || err != nil {
			return true
		}
	}
	return false
}

// blsKeys collects the entries of EIP-3076.
type blsKeys struct {
	keys      []Key
	positions map[validator.PublicKey]int
}

func (*blsKeys) field(r *reader, e *entry, name string) error {
	if name != "pubkey" {
		return r.skip()
	}
	var pubkey *validator.PublicKey
	return r.decode(&pubkey, func([]byte) error {
		e.pubkey = nil
		if pubkey != nil {
			e.pubkey, e.key.PublicKey = *pubkey, *pubkey
		}
		return nil
	})
}

func (m *blsKeys) add(e *entry) error {
	if place, again := m.positions[e.key.PublicKey]; again {
		m.keys[place].merge(e.key)
		return nil
	}
	m.positions[e.key.PublicKey] = len(m.keys)
	m.keys = append(m.keys, e.key)
	return nil
}
