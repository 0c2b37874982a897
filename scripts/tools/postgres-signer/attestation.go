package main

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
)

// request is a signing request. Only attestations and the slots of blocks are read.
type request struct {
	Type string `json:"type"`
	Fork struct {
		Fork struct {
			Previous bytes  `json:"previous_version"`
			Current  bytes  `json:"current_version"`
			Epoch    uint64 `json:"epoch,string"`
		} `json:"fork"`
		GenesisValidatorsRoot bytes `json:"genesis_validators_root"`
	} `json:"fork_info"`
	Attestation struct {
		Slot   uint64     `json:"slot,string"`
		Index  uint64     `json:"index,string"`
		Block  bytes      `json:"beacon_block_root"`
		Source checkpoint `json:"source"`
		Target checkpoint `json:"target"`
	} `json:"attestation"`
	Block struct {
		Header struct {
			Slot uint64 `json:"slot,string"`
		} `json:"block_header"`
	} `json:"beacon_block"`
}

type checkpoint struct {
	Epoch uint64 `json:"epoch,string"`
	Root  bytes  `json:"root"`
}

// bytes are 0x and hexadecimal digits in JSON.
type bytes []byte

func (b *bytes) UnmarshalText(text []byte) (err error) {
	*b, err = hex.DecodeString(strings.TrimPrefix(string(text), "0x"))
	return err
}

func parse(body []byte) (*request, error) {
	r := new(request)
	if err := json.Unmarshal(body, r); err != nil {
		return nil, fmt.Errorf("malformed request: %w", err)
	}
	return r, nil
}

// signingRoot is the hash tree root of the attestation data and its domain.
func (r *request) signingRoot() [32]byte {
	a := r.Attestation
	version := r.Fork.Fork.Current
	if a.Target.Epoch < r.Fork.Fork.Epoch {
		version = r.Fork.Fork.Previous
	}
	slots := hash(numberChunk(a.Slot), numberChunk(a.Index))
	votes := hash(chunk(a.Block), a.Source.hash())
	empty := hash([32]byte{}, [32]byte{})
	data := hash(hash(slots, votes), hash(hash(a.Target.hash(), [32]byte{}), empty))
	fork := hash(chunk(version), chunk(r.Fork.GenesisValidatorsRoot))
	domain := [32]byte{0: 1}
	copy(domain[4:], fork[:28])
	return hash(data, domain)
}

func (c checkpoint) hash() [32]byte { return hash(numberChunk(c.Epoch), chunk(c.Root)) }

func hash(a, b [32]byte) [32]byte { return sha256.Sum256(append(a[:], b[:]...)) }

func numberChunk(n uint64) (c [32]byte) {
	binary.LittleEndian.PutUint64(c[:], n)
	return c
}

func chunk(b []byte) (c [32]byte) {
	copy(c[:], b)
	return c
}
