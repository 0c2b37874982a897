// Package signinghistory reads and writes slashing protection files (EIP-3076, version 5). For each
// key it keeps only the highest block and attestation, which is enough to prevent slashable
// signatures.
//
// [LeafFile] is the format for post-quantum keys (EIP-8559, version 6), which adds their used
// leaves.
package signinghistory

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// version is the interchange_format_version for BLS keys.
const version = "5"

// File is a slashing protection file.
type File struct {
	// GenesisValidatorsRoot identifies the chain.
	GenesisValidatorsRoot [32]byte
	// Keys are in the order of the file. Each key appears once.
	Keys []Key
}

// fileJSON is a file with the field names of EIP-3076.
type fileJSON struct {
	Metadata metadataJSON `json:"metadata"`
	Data     []keyJSON    `json:"data"`
}

type metadataJSON struct {
	Version text `json:"interchange_format_version"`
	Root    root `json:"genesis_validators_root"`
}

type keyJSON struct {
	PublicKey    *validator.PublicKey `json:"pubkey"`
	Blocks       []blockJSON          `json:"signed_blocks"`
	Attestations []attestationJSON    `json:"signed_attestations"`
}

type blockJSON struct {
	Slot *number `json:"slot"`
	Root root    `json:"signing_root,omitempty"`
}

type attestationJSON struct {
	Source *number `json:"source_epoch"`
	Target *number `json:"target_epoch"`
	Root   root    `json:"signing_root,omitempty"`
}

// MarshalJSON returns the file in the format of EIP-3076.
func (f *File) MarshalJSON() ([]byte, error) {
	j := fileJSON{
		Metadata: metadataJSON{Version: version, Root: f.GenesisValidatorsRoot[:]},
		Data:     make([]keyJSON, len(f.Keys)),
	}
	for i, k := range f.Keys {
		j.Data[i] = k.json()
	}
	return json.Marshal(j)
}

// Encode returns the file as indented JSON with a final newline.
func (f *File) Encode() ([]byte, error) { return encode(f) }

func encode(f json.Marshaler) ([]byte, error) {
	data, err := f.MarshalJSON()
	if err != nil {
		return nil, fmt.Errorf("encode slashing protection: %w", err)
	}
	var lines bytes.Buffer
	if err := json.Indent(&lines, data, "", "  "); err != nil {
		return nil, fmt.Errorf("encode slashing protection: %w", err)
	}
	return append(lines.Bytes(), '\n'), nil
}
