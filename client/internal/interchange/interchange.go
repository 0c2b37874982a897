// Package interchange writes slashing protection files (EIP-3076, version 5) in the minimal
// form, with low watermarks for each key. A validator client imports the file before it
// signs.
package interchange

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/atomicfile"
)

// ErrClock means that this machine's clock is too far behind the leader's. A slashing protection
// file would then either block signing or protect too little.
var ErrClock = errors.New("the clocks differ")

// maxAhead is how many slots the cluster's low watermark may be ahead of this machine's clock. The
// remote signer can raise a key's watermark in advance, to cover the current epoch and the next
// two. So three epochs are allowed.
const maxAhead = 96

type file struct {
	Metadata metadata `json:"metadata"`
	Data     []record `json:"data"`
}

type metadata struct {
	Version string `json:"interchange_format_version"`
	Root    string `json:"genesis_validators_root"`
}

type record struct {
	Pubkey       string        `json:"pubkey"`
	Blocks       []block       `json:"signed_blocks"`
	Attestations []attestation `json:"signed_attestations"`
}

type block struct {
	Slot string `json:"slot"`
}

type attestation struct {
	Source string `json:"source_epoch"`
	Target string `json:"target_epoch"`
}

// Watermarks cover everything that a pod's keys may have signed.
type Watermarks struct {
	Slot, Source, Target uint64
}

// WatermarksOf returns nil if nothing can have been signed.
//
// The low watermark is the later of chain.Slot and the current slot. The former covers what earlier
// holders of the keys signed. The latter covers what this pod signed before it lost its database.
// While both the cluster and this machine are before genesis, nothing can have been signed, and the
// file has no watermark.
//
// The source epoch in the file is the epoch before the watermark. That covers all earlier
// attestations, because an attestation's source is below its target. If the cluster supplies a
// lower source epoch that is also safe, Encode uses that epoch instead.
func WatermarksOf(chain wire.SlashingProtection, now time.Time) (*Watermarks, error) {
	if chain.SecondsPerSlot < 1 || chain.SlotsPerEpoch < 1 || len(chain.GenesisValidatorsRoot) != 2+64 {
		return nil, errors.New("the cluster's answer has no chain parameters")
	}
	localSlot := max(0, (now.Unix()-chain.GenesisTime)/chain.SecondsPerSlot)
	if chain.Slot > localSlot+maxAhead {
		return nil, fmt.Errorf("%w: the keys were in use until slot %d by the leader's clock, "+
			"but it is slot %d by this machine's clock: correct the clocks", ErrClock, chain.Slot, localSlot)
	}
	if chain.BeforeGenesis && now.Unix() < chain.GenesisTime {
		return nil, nil
	}
	slot := max(localSlot, chain.Slot)
	epoch := slot / chain.SlotsPerEpoch
	source := epoch - 1
	if chain.SourceEpoch != nil {
		source = min(source, *chain.SourceEpoch)
	}
	//nolint:gosec // none is negative
	return &Watermarks{Slot: uint64(slot), Source: uint64(max(0, source)), Target: uint64(epoch)}, nil
}

// Encode returns the slashing protection file for the given public keys ("0x…").
func Encode(chain wire.SlashingProtection, keys []string, now time.Time) ([]byte, error) {
	w, err := WatermarksOf(chain, now)
	if err != nil {
		return nil, err
	}
	f := file{Metadata: metadata{Version: "5", Root: chain.GenesisValidatorsRoot}, Data: make([]record, len(keys))}
	decimal := func(n uint64) string { return strconv.FormatUint(n, 10) }
	blocks, attestations := []block{}, []attestation{}
	if w != nil {
		blocks = []block{{decimal(w.Slot)}}
		attestations = []attestation{{Source: decimal(w.Source), Target: decimal(w.Target)}}
	}
	for i, key := range keys {
		f.Data[i] = record{Pubkey: key, Blocks: blocks, Attestations: attestations}
	}
	data, err := json.MarshalIndent(f, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode: %w", err)
	}
	return append(data, '\n'), nil
}

// Write replaces the file atomically, with mode 0600.
func Write(name string, data []byte) (err error) {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return fmt.Errorf("slashing protection: %w", err)
	}
	f, err := os.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+".*")
	if err != nil {
		return fmt.Errorf("slashing protection: %w", err)
	}
	defer func() {
		if err != nil {
			_ = os.Remove(f.Name())
			err = fmt.Errorf("slashing protection: %w", err)
		}
	}()
	_, err = f.Write(data)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	return atomicfile.Replace(f, name)
}
