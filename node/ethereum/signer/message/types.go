package message

import (
	"bytes"
	"slices"
)

// Type is the type of a signing request.
type Type string

// These are the types that are signed. See openapi-specs/eth2 of Web3Signer for their payloads.
const (
	TypeAttestation                       Type = "ATTESTATION"
	TypeBlock                             Type = "BLOCK"
	TypeBlockV2                           Type = "BLOCK_V2"
	TypeRandaoReveal                      Type = "RANDAO_REVEAL"
	TypeAggregationSlot                   Type = "AGGREGATION_SLOT"
	TypeAggregateAndProof                 Type = "AGGREGATE_AND_PROOF"
	TypeAggregateAndProofV2               Type = "AGGREGATE_AND_PROOF_V2"
	TypeSyncCommitteeMessage              Type = "SYNC_COMMITTEE_MESSAGE"
	TypeSyncCommitteeSelectionProof       Type = "SYNC_COMMITTEE_SELECTION_PROOF"
	TypeSyncCommitteeContributionAndProof Type = "SYNC_COMMITTEE_CONTRIBUTION_AND_PROOF"
	TypeValidatorRegistration             Type = "VALIDATOR_REGISTRATION"
	TypePayloadAttestationMessage         Type = "PAYLOAD_ATTESTATION_MESSAGE"
	TypeProposerPreferences               Type = "PROPOSER_PREFERENCES"
	TypeExecutionPayloadEnvelope          Type = "EXECUTION_PAYLOAD_ENVELOPE"
	TypeBuilderRequestAuth                Type = "BUILDER_REQUEST_AUTH"
	// TypePayloadAttestation is what Grandine and early Gloas builds of Lighthouse send for
	// PAYLOAD_ATTESTATION_MESSAGE.
	TypePayloadAttestation Type = "PAYLOAD_ATTESTATION"
)

// unsupportedTypes lists the request types of the Web3Signer API that this signer rejects, each
// with the reason for the error message.
var unsupportedTypes = map[Type]string{
	"VOLUNTARY_EXIT": "use keysteward keys exit, " +
		"or start the servers with --signer-operations and send the request without a pod",
	"DEPOSIT": "use keysteward keys generate, " +
		"or start the servers with --signer-operations and send the request as an admin without a pod",
	"EXECUTION_PAYLOAD_BID": "only builders sign bids",
}

// spec tells how the messages of a type are signed.
type spec struct {
	payload string // payload is the name of the payload's field in the request.
	// otherNames are what some clients call that field.
	otherNames []string
	domain     [4]byte
	// epoch says which value of the message determines its fork: the epoch, the target epoch, or
	// the slot. A slot is converted to its epoch.
	epoch  savedField
	schema schema
	// alternative is a second schema for the payload. It is tried if the first does not yield the
	// signing root that the request states.
	alternative schema
	// genesis is set for messages that are valid in all forks and have no fork_info.
	genesis bool
}

var specs = map[Type]*spec{
	TypeAttestation: {payload: "attestation", domain: [4]byte{1}, epoch: targetEpoch, schema: attestationData},
	TypeBlock:       {payload: "block", domain: [4]byte{0}, schema: phase0Block},
	TypeBlockV2:     {payload: "beacon_block", domain: [4]byte{0}, schema: versionedBlock},
	TypeRandaoReveal: {
		payload: "randao_reveal",
		domain:  [4]byte{2},
		epoch:   epoch,
		schema:  container{{"epoch", saveAs{uint64s{}, epoch}}},
	},
	TypeAggregationSlot: {
		payload: "aggregation_slot", domain: [4]byte{5}, schema: container{{"slot", saveAs{uint64s{}, slot}}},
	},
	TypeAggregateAndProof:    aggregates,
	TypeAggregateAndProofV2:  aggregates,
	TypeSyncCommitteeMessage: {payload: "sync_committee_message", domain: [4]byte{7}, schema: syncMessage},
	TypeSyncCommitteeSelectionProof: {
		payload: "sync_aggregator_selection_data",
		domain:  [4]byte{8},
		schema:  syncSelection,
	},
	TypeSyncCommitteeContributionAndProof: {
		payload: "contribution_and_proof", domain: [4]byte{9}, schema: syncContribution,
	},
	TypeValidatorRegistration: {
		payload: "validator_registration", domain: [4]byte{0, 0, 0, 1}, schema: registration, genesis: true,
	},
	TypePayloadAttestationMessage: payloadVotes,
	TypePayloadAttestation:        payloadVotes,
	TypeProposerPreferences: {
		payload: "proposer_preferences",
		domain:  [4]byte{13},
		schema:  versioned(proposerPreferences),
	},
	TypeExecutionPayloadEnvelope: {
		payload:     "execution_payload_envelope",
		domain:      [4]byte{11},
		schema:      anyEnvelope,
		alternative: gloasEnvelope,
	},
	TypeBuilderRequestAuth: {
		payload: "builder_request_auth",
		domain:  [4]byte{11, 0, 0, 1},
		schema:  versioned(builderRequestAuth),
		genesis: true,
	},
}

var aggregates = &spec{
	payload:     "aggregate_and_proof",
	domain:      [4]byte{6},
	schema:      anyAggregate,
	alternative: laterAggregate,
}

var payloadVotes = &spec{
	payload: "payload_attestation_message", otherNames: []string{"payload_attestation", "payload_attestation_data"},
	domain: [4]byte{12}, schema: versioned(payloadVote),
}

// namedAsIn returns the spec with the name that the payload has in a request. If the request has
// several of the possible names, the first one counts.
func (s *spec) namedAsIn(body []byte) *spec {
	if len(s.otherNames) == 0 {
		return s
	}
	r := reader{data: body}
	for name, err := range r.members() {
		if err != nil {
			break
		}
		isPayload := string(name) == s.payload || slices.Contains(s.otherNames, string(name))
		if isPayload && r.peek() != 'n' {
			named := *s
			named.payload = string(name)
			return &named
		}
		if r.skip() != nil {
			break
		}
	}
	return s // Reading the request reports what is wrong with it.
}

// parseType parses the name of a type, in upper or lower case.
func parseType(text []byte) (Type, *Error) {
	if spec := specs[Type(text)]; spec != nil {
		return Type(text), nil
	}
	name := Type(bytes.ToUpper(text))
	if reason := unsupportedTypes[name]; reason != "" {
		return "", &Error{Kind: NotSigned, Field: "type", Detail: string(name) + " is not signed here: " + reason}
	}
	if specs[name] == nil {
		return "", malformed("unknown type %s", quote(text)).withField("type")
	}
	return name, nil
}
