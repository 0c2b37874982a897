// Package xmsspeer runs the official library of leanXMSS and its VRF in Node.js. Its test compares
// package leanxmss with it on random seeds, and `make bench` compares their speed.
package xmsspeer

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	_ "embed" // for the script
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

// Tool is the library's name for scripts/tool.
const Tool = "eth-xmss-vrf"

//go:embed peer.mjs
var script string

// Peer is a process that has one key for each tree: the last that it built or loaded.
type Peer struct {
	process *exec.Cmd
	in      io.WriteCloser
	out     *json.Decoder
}

// Request is one call of the library.
type Request struct {
	// Operation is build, load, sign, prove or verify.
	Operation string `json:"operation"`
	// Tree is XMSS or VRF.
	Tree string `json:"tree"`
	// Seed comes from [TreeSeed].
	Seed   []byte `json:"seed"`
	Levels int    `json:"levels"`
	// Root is a public key or a VRF root.
	Root []byte `json:"root"`
	// Cache lacks the first two bytes of ERC-8519's format.
	Cache   []byte `json:"cache"`
	Message []byte `json:"message"`
	// Index is a leaf or a slot.
	Index uint32 `json:"index"`
	// Proof is a signature or a proof of the VRF.
	Proof []byte `json:"proof"`
}

// Answer has the results of a [Request], and what the library's call took.
type Answer struct {
	Root, Cache, Proof []byte
	IsValid            bool
	Error              string
	Processor, Elapsed time.Duration
}

// Start takes the folder that scripts/tool prints for [Tool]. The library uses all cores that this
// process may use.
func Start(ctx context.Context, folder string) (*Peer, error) {
	//nolint:gosec // our own script
	process := exec.CommandContext(ctx, "node", "--input-type=module", "--eval", script, folder)
	process.Stderr = os.Stderr
	in, inErr := process.StdinPipe()
	out, outErr := process.StdoutPipe()
	err := errors.Join(inErr, outErr)
	if err == nil {
		err = process.Start()
	}
	if err != nil {
		return nil, fmt.Errorf("start the official library, which needs Node.js: %w", err)
	}
	return &Peer{process, in, json.NewDecoder(out)}, nil
}

// Call returns an error that the library throws as an error.
func (p *Peer) Call(request Request) (answer Answer, err error) {
	if err = json.NewEncoder(p.in).Encode(request); err == nil {
		err = p.out.Decode(&answer)
	}
	if err == nil && answer.Error != "" {
		err = errors.New(answer.Error)
	}
	if err != nil {
		return Answer{}, fmt.Errorf("%s with the official library: %w", request.Operation, err)
	}
	return answer, nil
}

// Close ends the process.
func (p *Peer) Close() error { return errors.Join(p.in.Close(), p.process.Wait()) }

// TreeSeed expands an account seed as ERC-8517 does, which the library leaves to its caller.
func TreeSeed(accountSeed []byte, tree leanxmss.Tree) []byte {
	info := map[leanxmss.Tree]string{leanxmss.XMSS: "leanXMSS key", leanxmss.VRF: "VRF key"}[tree]
	seed, _ := hkdf.Expand(sha256.New, accountSeed, info, leanxmss.SeedLength) // This length is valid.
	return seed
}
