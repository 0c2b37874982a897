package devchain

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/ethereum/go-ethereum/common"
)

// markerName is the first file that is written to a data folder. A folder with files but no marker
// belongs to another program.
const markerName = "devchain.json"

// marker identifies the chain in a folder. It includes the chain ID, because chains with different
// IDs can have the same genesis hash.
type marker struct {
	ChainID uint64         `json:"chainId"`
	Funded  common.Address `json:"fundedAddress"`
	Genesis common.Hash    `json:"genesisHash"`
	// Amsterdam is false for the chains of earlier releases, which stay on Osaka. Those releases
	// could not execute Amsterdam blocks, and they refuse a folder whose marker has this field.
	Amsterdam bool `json:"amsterdam,omitempty"`
	// PQContracts is set if the genesis block has the contracts of EIP-8483.
	PQContracts bool `json:"pqContracts,omitempty"`
}

// keepingGenesisOf returns the configuration with which the chain in the folder was created.
// [claimFolder] reports a marker that cannot be read.
func (c Config) keepingGenesisOf(dir string) Config {
	var have marker
	raw, err := os.ReadFile(filepath.Join(dir, markerName))
	if err == nil && json.Unmarshal(raw, &have) == nil {
		c.PQContracts = have.PQContracts
	}
	return c
}

// claimFolder creates the folder, or checks that it belongs to this chain. It returns the folder's
// marker.
func claimFolder(dir string, want marker) (marker, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return marker{}, fmt.Errorf("create the development chain's folder: %w", err)
	}
	raw, err := os.ReadFile(filepath.Join(dir, markerName))
	if errors.Is(err, os.ErrNotExist) {
		return want, claimEmpty(dir, want)
	}
	if err != nil {
		return marker{}, fmt.Errorf("read the development chain's folder: %w", err)
	}
	var have marker
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&have); err != nil {
		return marker{}, fmt.Errorf("%w: %s in %s cannot be read: %w", ErrForeignDir, markerName, dir, err)
	}
	return have, have.check(dir, want)
}

// check returns an error if m, the marker that was found in dir, differs from want.
func (m marker) check(dir string, want marker) error {
	switch {
	case m.ChainID != want.ChainID:
		return fmt.Errorf("%w: %s has a chain with ID %d, not %d", ErrForeignDir, dir, m.ChainID, want.ChainID)
	case m.Funded != want.Funded:
		return fmt.Errorf("%w: %s has a chain that funds %s, not %s", ErrForeignDir, dir, m.Funded, want.Funded)
	case m.Genesis != want.Genesis:
		return fmt.Errorf("%w: %s has a chain with genesis block %s, not %s: it may be from another version; "+
			"delete the folder to start a new chain",
			ErrForeignDir, dir, m.Genesis, want.Genesis)
	default:
		return nil
	}
}

// claimEmpty writes the marker into dir if it is empty.
func claimEmpty(dir string, want marker) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fmt.Errorf("read the development chain's folder: %w", err)
	}
	// This file remains if a process was killed before the rename below.
	const unfinished = markerName + ".tmp"
	for _, entry := range entries {
		if entry.Name() != unfinished {
			return fmt.Errorf("%w: %s has %q but no %s", ErrForeignDir, dir, entry.Name(), markerName)
		}
	}
	if err := os.Chmod(dir, 0o700); err != nil { //nolint:gosec // a folder needs the execute bit
		return fmt.Errorf("restrict the development chain's folder: %w", err)
	}
	raw, err := json.MarshalIndent(want, "", "  ")
	if err != nil {
		return fmt.Errorf("encode %s: %w", markerName, err)
	}
	temporary := filepath.Join(dir, unfinished)
	if err := os.WriteFile(temporary, append(raw, '\n'), 0o600); err != nil {
		return fmt.Errorf("write %s: %w", markerName, err)
	}
	if err := os.Rename(temporary, filepath.Join(dir, markerName)); err != nil {
		return fmt.Errorf("write %s: %w", markerName, err)
	}
	return nil
}
