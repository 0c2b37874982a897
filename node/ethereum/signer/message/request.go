package message

import (
	"encoding/binary"
	"fmt"

	"github.com/keysteward/keysteward/node/ethereum/validator"
)

var forkInfo = record{container{
	{"fork", record{container{
		{"previous_version", saveAs{vector(4), previousVersion}},
		{"current_version", saveAs{vector(4), currentVersion}},
		{"epoch", saveAs{uint64s{}, forkEpoch}},
	}, currentVersion}},
	{"genesis_validators_root", saveAs{roots, genesisValidatorsRoot}},
}, genesisValidatorsRoot}

// read parses a request and computes its signing root. It reads the request's payload with the
// given schema.
func (s *spec) read(body []byte, name Type, payload schema, network Network) (*Message, *Error) {
	// The code below refers to these fields by position: field i has its root in found[i], and bit
	// i in the mask "missing".
	request := [...]field{
		{s.payload, payload},
		{"fork_info", forkInfo},
		{"signingRoot", roots},
		{"signing_root", roots},
		{"type", texts{}},
	}
	r := reader{data: body, minimal: network.Minimal}
	var found [maxFields][32]byte
	missing, err := container(request[:]).fields(&r, &found)
	switch {
	case err != nil:
		return nil, err
	case r.peek() != 0 || r.offset < len(body):
		return nil, malformed("unexpected data after the JSON object")
	case missing&1 != 0:
		return nil, &Error{Kind: Incomplete, Field: s.payload, Detail: "missing"}
	case missing&2 != 0 && !s.genesis:
		return nil, &Error{Kind: Incomplete, Field: "fork_info", Detail: "missing"}
	}

	message := s.message(name, &r)
	version := network.GenesisForkVersion
	if !s.genesis {
		message.Epoch = s.epochOf(&r, network.SlotsPerEpoch)
		message.ForkVersion = r.forkVersion(message.Epoch)
		version = message.ForkVersion
	}
	message.Root = validator.SigningRoot(found[0], validator.Domain(s.domain, version, message.GenesisValidatorsRoot))
	for i := 2; i <= 3; i++ {
		if missing>>i&1 == 0 && found[i] != message.Root {
			return nil, &Error{
				Kind: WrongRoot, Field: request[i].name,
				Detail: fmt.Sprintf("0x%x differs from the payload's signing root 0x%x", found[i], message.Root),
			}
		}
	}
	// If the schema is in doubt, a matching signing root from the client proves that the message's
	// fork has kept the known layout. Without that proof, the signature could be worthless.
	if hasRoot := missing&0b1100 != 0b1100; r.doubt != "" && !hasRoot {
		return nil, &Error{
			Kind:  Malformed,
			Field: s.payload,
			Detail: r.doubt + ", and the request has no signingRoot to verify the message's layout: " +
				"upgrade Keysteward and the validator client",
		}
	}
	return message, nil
}

// message builds a Message from the values that the reader has saved. The caller sets its Root.
func (s *spec) message(name Type, r *reader) *Message {
	message := &Message{Type: name, HasFork: !s.genesis, Slot: r.savedUint64(slot)}
	if message.HasFork {
		message.GenesisValidatorsRoot = r.saved[genesisValidatorsRoot]
	}
	switch name { //nolint:exhaustive // no rule concerns the others
	case TypeBlock, TypeBlockV2:
		message.Block = &Block{Slot: r.savedUint64(slot)}
	case TypeValidatorRegistration, TypeProposerPreferences, TypeExecutionPayloadEnvelope:
		message.FeeRecipient = new([20]byte(r.saved[feeRecipient][:]))
	case TypeAttestation:
		message.Attestation = &Attestation{
			Slot: r.savedUint64(slot), Source: r.savedUint64(sourceEpoch), Target: r.savedUint64(targetEpoch),
			SourceRoot: r.saved[sourceRoot], TargetRoot: r.saved[targetRoot],
		}
	}
	return message
}

// epochOf returns the epoch that determines the message's fork.
func (s *spec) epochOf(r *reader, slotsPerEpoch uint64) uint64 {
	if s.epoch == slot {
		return r.savedUint64(slot) / slotsPerEpoch
	}
	return r.savedUint64(s.epoch)
}

// forkVersion returns the version that the request's fork_info has for an epoch.
func (r *reader) forkVersion(at uint64) [4]byte {
	if at < r.savedUint64(forkEpoch) {
		return [4]byte(r.saved[previousVersion][:])
	}
	return [4]byte(r.saved[currentVersion][:])
}

// savedUint64 returns a saved value as a uint64.
func (r *reader) savedUint64(k savedField) uint64 { return binary.LittleEndian.Uint64(r.saved[k][:]) }
