package message

import (
	"bytes"
	"strings"
)

// This file describes the objects that validators sign, with the field names of the consensus
// specification.

var (
	roots      = vector(32)
	addresses  = vector(20)
	publicKeys = vector(48)
	signatures = vector(96)
	// committeeBits has 64 bits in the mainnet preset and 4 bits in the minimal preset.
	committeeBits = byPreset{vector(8), vector(1)}
)

var checkpoint = container{{"epoch", uint64s{}}, {"root", roots}}

// attestationData is the schema of AttestationData. Reading it also saves the slot and the
// checkpoints for the slashing rules. Never use it within a block, because the attestation's slot
// would overwrite the block's slot.
var attestationData = container{
	{"slot", saveAs{uint64s{}, slot}},
	{"index", uint64s{}},
	{"beacon_block_root", roots},
	{"source", container{{"epoch", saveAs{uint64s{}, sourceEpoch}}, {"root", saveAs{roots, sourceRoot}}}},
	{"target", container{{"epoch", saveAs{uint64s{}, targetEpoch}}, {"root", saveAs{roots, targetRoot}}}},
}

// These are the schemas of the attestation inside an aggregate. Each fork that changed the format
// has its own.
var (
	phase0Attestation = container{
		{"aggregation_bits", bitlist(2048)},
		{"data", attestationData},
		{"signature", signatures},
	}
	electraAttestation = container{
		{"aggregation_bits", byPreset{bitlist(64 * 2048), bitlist(4 * 2048)}},
		{"data", attestationData},
		{"signature", signatures},
		{"committee_bits", committeeBits},
	}
	gloasAttestation = progressive{
		{"aggregation_bits", bitlist(0)},
		{"data", attestationData},
		{"signature", signatures},
		{"committee_bits", committeeBits},
	}
)

func aggregateAndProof(attestation schema) schema {
	return container{{"aggregator_index", uint64s{}}, {"aggregate", attestation}, {"selection_proof", signatures}}
}

var (
	earlyAggregate = aggregateAndProof(choice(func(attestation map[string][]byte) schema {
		if attestation["committee_bits"] != nil {
			return electraAttestation
		}
		return phase0Attestation
	}))
	gloasAggregate = aggregateAndProof(gloasAttestation)
)

// anyAggregate selects the schema by the payload's version. Without a version, it assumes a fork
// before Gloas.
var anyAggregate = choice(func(payload map[string][]byte) schema {
	if version := version(payload); version == "" || beforeGloas[version] {
		return eitherShape(payload, earlyAggregate)
	}
	return eitherShape(payload, gloasAggregate)
})

// laterAggregate reads an aggregate with the schema of the Gloas fork. Electra and Gloas aggregates
// look the same in JSON, so anyAggregate can guess wrong for a request without a version. This
// schema is tried next if the signing root does not match.
var laterAggregate = choice(func(payload map[string][]byte) schema { return eitherShape(payload, gloasAggregate) })

// eitherShape returns the schema for a payload that is either the bare object or the object wrapped
// in {"version", "data"}. Clients send both forms with the same request type.
func eitherShape(payload map[string][]byte, object schema) schema {
	if bytes.HasPrefix(payload["data"], []byte("{")) {
		object = container{{"data", object}}
	}
	if fork := version(payload); fork != "" && fork != gloas && fork != heze && !beforeGloas[fork] {
		return doubtful{object, "this version does not know the fork " + quote([]byte(fork))}
	}
	return object
}

func versioned(object schema) schema {
	return choice(func(payload map[string][]byte) schema { return eitherShape(payload, object) })
}

// These are the latest known forks, as a request's version names them.
const (
	gloas = "GLOAS"
	heze  = "HEZE"
)

var beforeGloas = map[string]bool{
	"PHASE0": true, "ALTAIR": true, "BELLATRIX": true, "CAPELLA": true, "DENEB": true, "ELECTRA": true, "FULU": true,
}

func version(payload map[string][]byte) string {
	return strings.ToUpper(strings.Trim(string(payload["version"]), `"`))
}

var syncMessage = record{
	container{{"beacon_block_root", saveAs{roots, blockRoot}}, {"slot", saveAs{uint64s{}, slot}}},
	blockRoot,
}

var syncSelection = container{{"slot", saveAs{uint64s{}, slot}}, {"subcommittee_index", uint64s{}}}

var syncContribution = container{
	{"aggregator_index", uint64s{}},
	{"contribution", container{
		{"slot", saveAs{uint64s{}, slot}},
		{"beacon_block_root", roots},
		{"subcommittee_index", uint64s{}},
		{"aggregation_bits", byPreset{vector(16), vector(1)}},
		{"signature", signatures},
	}},
	{"selection_proof", signatures},
}

var registration = container{
	{"fee_recipient", saveAs{addresses, feeRecipient}},
	{"gas_limit", uint64s{}},
	{"timestamp", uint64s{}},
	{"pubkey", publicKeys},
}
