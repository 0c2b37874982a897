package message

var blockHeader = container{
	{"slot", saveAs{uint64s{}, slot}},
	{"proposer_index", uint64s{}},
	{"parent_root", roots},
	{"state_root", roots},
	{"body_root", roots},
}

// versionedBlock is the payload of BLOCK_V2. Since Bellatrix, clients send only the block header,
// which has the same root as the block. For earlier forks they can send the whole block.
var versionedBlock = choice(func(payload map[string][]byte) schema {
	switch version := version(payload); {
	case payload["block_header"] == nil && version == "PHASE0":
		return container{{"block", phase0Block}}
	case payload["block_header"] == nil && version == "ALTAIR":
		return container{{"block", altairBlock}}
	}
	return container{{"block_header", blockHeader}}
})

var (
	phase0Block = block(phase0Body)
	altairBlock = block(append(phase0Body[:len(phase0Body):len(phase0Body)], field{"sync_aggregate", container{
		{"sync_committee_bits", byPreset{vector(64), vector(4)}},
		{"sync_committee_signature", signatures},
	}}))
)

func block(body container) container {
	return container{
		{"slot", saveAs{uint64s{}, slot}},
		{"proposer_index", uint64s{}},
		{"parent_root", roots},
		{"state_root", roots},
		{"body", body},
	}
}

var phase0Body = container{
	{"randao_reveal", signatures},
	{"eth1_data", container{{"deposit_root", roots}, {"deposit_count", uint64s{}}, {"block_hash", roots}}},
	{"graffiti", roots},
	{"proposer_slashings", list{
		element: container{{"signed_header_1", signedHeader}, {"signed_header_2", signedHeader}},
		limit:   16,
	}},
	{"attester_slashings", list{
		element: container{{"attestation_1", indexedAttestation}, {"attestation_2", indexedAttestation}},
		limit:   2,
	}},
	{"attestations", list{element: container{
		{"aggregation_bits", bitlist(2048)},
		{"data", includedAttestationData},
		{"signature", signatures},
	}, limit: 128}},
	{"deposits", list{element: deposit, limit: 16}},
	{"voluntary_exits", list{element: container{
		{"message", container{{"epoch", uint64s{}}, {"validator_index", uint64s{}}}},
		{"signature", signatures},
	}, limit: 16}},
}

var includedAttestationData = container{
	{"slot", uint64s{}},
	{"index", uint64s{}},
	{"beacon_block_root", roots},
	{"source", checkpoint},
	{"target", checkpoint},
}

var signedHeader = container{
	{"message", container{
		{"slot", uint64s{}},
		{"proposer_index", uint64s{}},
		{"parent_root", roots},
		{"state_root", roots},
		{"body_root", roots},
	}},
	{"signature", signatures},
}

var indexedAttestation = container{
	{"attesting_indices", uint64List(2048)},
	{"data", includedAttestationData},
	{"signature", signatures},
}

var deposit = container{
	{"proof", list{element: roots, limit: 33, vector: true}},
	{"data", container{
		{"pubkey", publicKeys},
		{"withdrawal_credentials", roots},
		{"amount", uint64s{}},
		{"signature", signatures},
	}},
}
