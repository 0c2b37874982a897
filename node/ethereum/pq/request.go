package pq

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

const (
	pubkeyLength = 48
	keyLength    = len(leanxmss.PublicKey{})
	// dataLength is that of a key with its VRF root, or of a target after its zeros.
	dataLength = 2 * keyLength

	consolidationLength = pubkeyLength + dataLength
	registrationLength  = consolidationLength + 2 + len(leanxmss.Signature{})
)

// Calldata returns the input of the registration contract. A consolidation needs no proof.
func Calldata(pubkey []byte, r *fsmpb.PQRequest, proof []byte) []byte {
	if target := r.GetTarget(); len(target) > 0 {
		return slices.Concat(pubkey, make([]byte, dataLength-pubkeyLength), target)
	}
	threshold := binary.BigEndian.AppendUint16(nil, uint16(r.GetSweepThreshold())) //nolint:gosec // at most 8,192
	return slices.Concat(pubkey, r.GetPublicKey(), r.GetVrfRoot(), threshold, proof)
}

// ParseCalldata is the reverse of [Calldata]. It does not verify the proof.
func ParseCalldata(calldata []byte) (pubkey []byte, r *fsmpb.PQRequest, proof []byte, err error) {
	if len(calldata) != consolidationLength && len(calldata) != registrationLength {
		return nil, nil, nil, fmt.Errorf("a request has %d bytes: expected %d or %d",
			len(calldata), consolidationLength, registrationLength)
	}
	pubkey = calldata[:pubkeyLength]
	data, rest := calldata[pubkeyLength:consolidationLength], calldata[consolidationLength:]
	if len(rest) == 0 {
		r = RequestOf(data, 0)
	} else {
		r, proof = RequestOf(data, binary.BigEndian.Uint16(rest)), rest[2:]
	}
	if isConsolidation := len(r.GetTarget()) > 0; isConsolidation != (len(rest) == 0) {
		return nil, nil, nil, fmt.Errorf("a request of %d bytes has the content of the other kind", len(calldata))
	}
	return pubkey, r, proof, nil
}

// RequestOf reads the 80 bytes that the contract and the beacon chain call pq_data.
func RequestOf(data []byte, sweepThreshold uint16) *fsmpb.PQRequest {
	data = bytes.Clone(data)
	if zeros := dataLength - pubkeyLength; bytes.Equal(data[:zeros], make([]byte, zeros)) {
		return &fsmpb.PQRequest{Target: data[zeros:]}
	}
	return &fsmpb.PQRequest{
		PublicKey:      data[:keyLength],
		VrfRoot:        data[keyLength:],
		SweepThreshold: uint32(sweepThreshold),
	}
}

// KeyOf returns the public part of a key that has its trees.
func KeyOf(k *fsmpb.PQKey) leanxmss.Key {
	return leanxmss.Key{
		PublicKey: leanxmss.PublicKey(k.GetTrees().GetPublicKey()),
		VRFRoot:   leanxmss.VRFRoot(k.GetTrees().GetVrfRoot()),
		Size:      SizeOf(k),
	}
}

// SizeOf returns the size of a key's trees.
func SizeOf(k *fsmpb.PQKey) leanxmss.Size {
	return leanxmss.Size{XMSS: int(k.GetLogLeaves()), VRF: int(k.GetLogSlots())}
}
