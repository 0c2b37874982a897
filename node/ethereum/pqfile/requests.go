package pqfile

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/textfile"
)

const (
	// maxRequestsFile is enough for 25,000 registrations.
	maxRequestsFile = 256 << 20

	requestOfValidator = "validator"
	// targetPadding is the number of zeros between a source and its target.
	targetPadding = 32

	consolidationBytes = 2*len(validator.PublicKey{}) + targetPadding
	registrationBytes  = consolidationBytes + 2 + len(leanxmss.Signature{})
)

// Requests is the content of the deposit CLI's file pq_registration_data-TIME.json, which Staker
// Console sends.
type Requests struct {
	ChainID uint64
	// Network is the name of the network. Nothing depends on it.
	Network string
	Entries []Request
}

// Request is the request of one validator (EIP-8483). It has either a target, or a key and a proof.
type Request struct {
	Pubkey validator.PublicKey
	// Target is the validator into which this one is consolidated, or nil.
	Target *validator.PublicKey

	PublicKey leanxmss.PublicKey
	VRFRoot   leanxmss.VRFRoot
	// SweepThreshold is in whole ETH, or 0 for the default.
	SweepThreshold uint16
	Proof          *leanxmss.Signature
	// PrunedLeaves is the number of leaves of a pruned key, or 0 for a full one.
	PrunedLeaves uint64
}

// Calldata returns the input of the registration contract.
func (r *Request) Calldata() []byte {
	if r.Target != nil {
		return slices.Concat(r.Pubkey[:], make([]byte, targetPadding), r.Target[:])
	}
	threshold := binary.BigEndian.AppendUint16(nil, r.SweepThreshold)
	return slices.Concat(r.Pubkey[:], r.PublicKey[:], r.VRFRoot[:], threshold, r.Proof[:])
}

// ParseRequest is the reverse of [Request.Calldata]. It does not verify the proof.
func ParseRequest(calldata []byte) (Request, error) {
	var r Request
	if len(calldata) != consolidationBytes && len(calldata) != registrationBytes {
		return r, fmt.Errorf("the calldata has %d bytes: expected %d for a key, or %d for a consolidation",
			len(calldata), registrationBytes, consolidationBytes)
	}
	rest := calldata[copy(r.Pubkey[:], calldata):]
	isConsolidation := len(calldata) == consolidationBytes
	if isConsolidation != bytes.HasPrefix(rest, make([]byte, targetPadding)) {
		return r, errors.New("the calldata is neither a key nor a consolidation")
	}
	if isConsolidation {
		r.Target = new(validator.PublicKey)
		copy(r.Target[:], rest[targetPadding:])
		return r, nil
	}
	rest = rest[copy(r.PublicKey[:], rest):]
	rest = rest[copy(r.VRFRoot[:], rest):]
	r.SweepThreshold = binary.BigEndian.Uint16(rest)
	r.Proof = new(leanxmss.Signature)
	copy(r.Proof[:], rest[2:])
	return r, nil
}

// requestJSON has its fields in the deposit CLI's order. It omits deposit_cli_version, which no
// reader checks.
type requestJSON struct {
	Role           string       `json:"role"`
	Pubkey         string       `json:"bls_pubkey"`
	Target         string       `json:"target_pubkey,omitempty"`
	PublicKey      string       `json:"xmss_pubkey,omitempty"`
	VRFRoot        string       `json:"vrf_root,omitempty"`
	SweepThreshold *uint16      `json:"sweep_threshold,omitempty"`
	Data           string       `json:"pq_data,omitempty"`
	Proof          string       `json:"signature,omitempty"`
	Calldata       string       `json:"calldata"`
	ChainID        uint64       `json:"chain_id"`
	Network        string       `json:"network_name"`
	Pruned         *prunedRange `json:"pruned_range,omitempty"`
}

type prunedRange struct {
	First uint32 `json:"first"`
	Last  uint32 `json:"last"`
}

// Encode returns the content of the file. The same requests always give the same bytes.
func (f *Requests) Encode() ([]byte, error) {
	entries := make([]requestJSON, len(f.Entries))
	for i := range f.Entries {
		entries[i] = f.Entries[i].toJSON()
		entries[i].ChainID, entries[i].Network = f.ChainID, f.Network
	}
	text, err := json.MarshalIndent(entries, "", " ")
	return append(text, '\n'), err
}

func (r *Request) toJSON() requestJSON {
	e := requestJSON{
		Role: requestOfValidator, Pubkey: r.Pubkey.String(), Calldata: "0x" + hex.EncodeToString(r.Calldata()),
	}
	if r.Target != nil {
		e.Target = r.Target.String()
		return e
	}
	e.PublicKey, e.VRFRoot, e.SweepThreshold = r.PublicKey.String(), r.VRFRoot.String(), &r.SweepThreshold
	e.Data = e.PublicKey + hex.EncodeToString(r.VRFRoot[:])
	e.Proof = "0x" + hex.EncodeToString(r.Proof[:])
	if r.PrunedLeaves > 0 {
		e.Pruned = &prunedRange{Last: uint32(r.PrunedLeaves - 1)} //nolint:gosec // a key has at most 2^32 leaves
	}
	return e
}

// ReadRequests reads a file of requests, and checks it as [ParseRequests] does. Errors name the
// file.
func ReadRequests(name string) (*Requests, error) {
	raw, err := textfile.ReadUpTo(name, maxRequestsFile)
	if err != nil {
		return nil, err
	}
	f, err := ParseRequests(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return f, nil
}

// ParseRequests checks that all requests are for validators of one chain, that no validator has
// two, that each field agrees with the calldata, and that each proof verifies.
func ParseRequests(raw []byte) (*Requests, error) {
	text, err := textfile.Document(raw)
	if err != nil {
		return nil, err
	}
	var entries []requestJSON
	err = json.Unmarshal(text, &entries)
	if err != nil {
		return nil, fmt.Errorf("expected a list of post-quantum requests: %w", textfile.JSONError(err, text))
	}
	if len(entries) == 0 {
		return nil, errors.New("the file has no requests")
	}
	f := &Requests{ChainID: entries[0].ChainID, Network: entries[0].Network, Entries: make([]Request, len(entries))}
	positions := make(map[validator.PublicKey]int, len(entries))
	for i := range entries {
		r, err := entries[i].parse(f.ChainID)
		if err != nil {
			return nil, fmt.Errorf("request %d: %w", i+1, err)
		}
		if earlier := positions[r.Pubkey]; earlier > 0 {
			return nil, fmt.Errorf("requests %d and %d are both for validator %s: remove one", earlier, i+1, r.Pubkey)
		}
		f.Entries[i], positions[r.Pubkey] = r, i+1
	}
	return f, nil
}

func (e *requestJSON) parse(chainID uint64) (Request, error) {
	switch {
	case e.Role != requestOfValidator:
		return Request{}, fmt.Errorf("its role is %s: expected %q", textfile.Quote(e.Role), requestOfValidator)
	case e.ChainID == 0:
		return Request{}, errors.New("it has no chain_id")
	case e.ChainID != chainID:
		return Request{}, fmt.Errorf("it is for chain %d, but the first request is for chain %d", e.ChainID, chainID)
	case e.Pubkey == "":
		return Request{}, errors.New("it has no bls_pubkey")
	}
	calldata, err := hex.DecodeString(bareDigits(e.Calldata))
	if err != nil {
		return Request{}, errors.New("its calldata is not hexadecimal")
	}
	r, err := ParseRequest(calldata)
	if err != nil {
		return r, err
	}
	if field := e.differsFrom(r.toJSON()); field != "" {
		return r, fmt.Errorf("its %s differs from its calldata: the file was changed or damaged", field)
	}
	if r.Target == nil && !r.PublicKey.Verify(r.PublicKey.PossessionMessage(chainID, r.Pubkey), r.Proof) {
		return r, fmt.Errorf("its proof of possession is not valid for validator %s on chain %d", r.Pubkey, chainID)
	}
	if e.Pruned != nil {
		r.PrunedLeaves = uint64(e.Pruned.Last) + 1
	}
	return r, nil
}

// differsFrom returns the name of a field that contradicts the calldata, or "". A consolidation
// must name its target, because a reader of the file would otherwise take it for a registration.
func (e *requestJSON) differsFrom(actual requestJSON) string {
	if e.Target == "" && actual.Target != "" {
		return "target_pubkey"
	}
	for _, field := range []struct{ name, stated, actual string }{
		{"bls_pubkey", e.Pubkey, actual.Pubkey},
		{"target_pubkey", e.Target, actual.Target},
		{"xmss_pubkey", e.PublicKey, actual.PublicKey},
		{"vrf_root", e.VRFRoot, actual.VRFRoot},
		{"pq_data", e.Data, actual.Data},
		{"signature", e.Proof, actual.Proof},
	} {
		if field.stated != "" && bareDigits(field.stated) != bareDigits(field.actual) {
			return field.name
		}
	}
	if e.SweepThreshold != nil && actual.SweepThreshold != nil && *e.SweepThreshold != *actual.SweepThreshold {
		return "sweep_threshold"
	}
	return ""
}

func bareDigits(text string) string { return strings.TrimPrefix(strings.ToLower(text), "0x") }
