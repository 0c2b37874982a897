package signinghistory

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

const (
	// leafVersion is the interchange_format_version for post-quantum keys.
	leafVersion = "6"
	// maxRanges bounds the ranges of all keys in a file, which are kept in memory.
	maxRanges = 1 << 20
)

// LeafFile is a signing history of post-quantum keys (EIP-8559).
type LeafFile struct {
	// GenesisValidatorsRoot identifies the chain. Whoever imports the file must compare it.
	GenesisValidatorsRoot [32]byte
	// Keys are in the order of the file. Each key appears once.
	Keys []LeafKey
}

// LeafKey has the used leaves of a key, and its highest block and attestation as in [Key].
type LeafKey struct {
	PublicKey   leanxmss.PublicKey
	Used        Leaves
	Block       *Block
	Attestation *Attestation
}

type leafFileJSON struct {
	Metadata metadataJSON  `json:"metadata"`
	Data     []leafKeyJSON `json:"data"`
}

type leafKeyJSON struct {
	PublicKey    string            `json:"pubkey"`
	Used         []leafRangeJSON   `json:"used_leaf_ranges"`
	Blocks       []blockJSON       `json:"signed_blocks"`
	Attestations []attestationJSON `json:"signed_attestations"`
}

// ReadLeafFile is [Read] for EIP-8559. It merges the ranges of each key, and ignores unknown
// fields. An entry without a list of ranges is an error, because all its leaves would count as
// unused.
func ReadLeafFile(in io.Reader) (*LeafFile, error) { return readLeafFile(in, maxRanges) }

func readLeafFile(in io.Reader, limit int) (*LeafFile, error) {
	keys := &leafKeys{positions: make(map[leanxmss.PublicKey]int), limit: limit}
	all := &merged{standard: "EIP-8559", version: leafVersion, keys: keys}
	if err := all.read(in, maxValue); err != nil {
		return nil, err
	}
	for i := range keys.keys {
		k, signed := &keys.keys[i], &keys.signed[i]
		signed.raiseTarget()
		k.Used, k.Block, k.Attestation = k.Used.Merged(), signed.Block, signed.Attestation
	}
	return &LeafFile{GenesisValidatorsRoot: [32]byte(all.root), Keys: keys.keys}, nil
}

// leafKeys collects the entries of EIP-8559.
type leafKeys struct {
	keys []LeafKey
	// signed has the blocks and attestations of each of keys.
	signed        []Key
	positions     map[leanxmss.PublicKey]int
	ranges, limit int
}

func (m *leafKeys) field(r *reader, e *entry, name string) error {
	switch name {
	case "pubkey":
		var digits string
		return r.decode(&digits, func([]byte) error {
			var key leanxmss.PublicKey
			if err := key.UnmarshalText([]byte(digits)); err != nil {
				return displayableErrorf("pubkey: %w", err)
			}
			e.pubkey = key
			return nil
		})
	case "used_leaf_ranges":
		found, err := r.list(name, func(n int) error { return m.leafRange(r, e, n) })
		e.hasRanges = e.hasRanges || found
		return err
	}
	return r.skip()
}

func (m *leafKeys) leafRange(r *reader, e *entry, n int) error {
	if m.ranges++; m.ranges > m.limit {
		return displayableErrorf("the file has more than %d ranges of leaves: export fewer keys at a time", m.limit)
	}
	var j leafRangeJSON
	return r.decode(&j, func([]byte) error {
		if j.First == nil || j.Last == nil || *j.First > *j.Last {
			return displayableErrorf("range %d needs a first leaf, and a last one that is not lower", n)
		}
		e.used = append(e.used, LeafRange{uint32(*j.First), uint32(*j.Last)})
		return nil
	})
}

func (m *leafKeys) add(e *entry) error {
	if !e.hasRanges {
		return displayableErrorf("used_leaf_ranges is missing")
	}
	key := e.pubkey.(leanxmss.PublicKey)
	place, again := m.positions[key]
	if !again {
		place = len(m.keys)
		m.positions[key] = place
		m.keys, m.signed = append(m.keys, LeafKey{PublicKey: key}), append(m.signed, Key{})
	}
	m.keys[place].Used = append(m.keys[place].Used, e.used...)
	m.signed[place].merge(e.key)
	return nil
}

// MarshalJSON returns the file in the format of EIP-8559, with merged ranges.
func (f *LeafFile) MarshalJSON() ([]byte, error) {
	j := leafFileJSON{
		Metadata: metadataJSON{Version: leafVersion, Root: f.GenesisValidatorsRoot[:]},
		Data:     make([]leafKeyJSON, len(f.Keys)),
	}
	for i, k := range f.Keys {
		for _, r := range k.Used {
			if r.First > r.Last {
				return nil, fmt.Errorf("key %s has used the leaves %d to %d: expected the lower one first",
					k.PublicKey, r.First, r.Last)
			}
		}
		used := []leafRangeJSON{}
		for _, r := range k.Used.Merged() {
			used = append(used, leafRangeJSON{new(leaf(r.First)), new(leaf(r.Last))})
		}
		signed := Key{Block: k.Block, Attestation: k.Attestation}.json()
		j.Data[i] = leafKeyJSON{k.PublicKey.String(), used, signed.Blocks, signed.Attestations}
	}
	return json.Marshal(j)
}

// Encode returns the file as indented JSON with a final newline.
func (f *LeafFile) Encode() ([]byte, error) { return encode(f) }

// Merge adds what another history says about the same key.
func (k *LeafKey) Merge(other LeafKey) {
	var signed Key
	signed.merge(Key{Block: k.Block, Attestation: k.Attestation})
	signed.merge(Key{Block: other.Block, Attestation: other.Attestation})
	k.Used, k.Block, k.Attestation = slices.Concat(k.Used, other.Used).Merged(), signed.Block, signed.Attestation
}
