package message

import "slices"

// This file describes what proposers and the payload timeliness committee sign since Gloas. A
// payload holds every transaction of a block, so its lists are progressive, which means that they
// have no length limit.

var payloadVote = container{
	{"beacon_block_root", roots},
	{"slot", saveAs{uint64s{}, slot}},
	{"payload_present", booleans{}},
	{"blob_data_available", booleans{}},
}

var proposerPreferences = container{
	{"dependent_root", roots},
	{"proposal_slot", saveAs{uint64s{}, slot}},
	{"validator_index", uint64s{}},
	{"fee_recipient", saveAs{addresses, feeRecipient}},
	{"target_gas_limit", uint64s{}},
}

var builderRequestAuth = container{{"data", byteList(4096)}, {"slot", uint64s{}}}

func payloadEnvelope(requests schema) schema {
	return progressive{
		{"payload", executionPayload},
		{"execution_requests", requests},
		{"builder_index", uint64s{}},
		{"beacon_block_root", roots},
		{"parent_beacon_block_root", roots},
	}
}

var anyEnvelope = choice(func(payload map[string][]byte) schema {
	return eitherShape(payload, payloadEnvelope(executionRequests(version(payload))))
})

// gloasEnvelope is tried if the signing root does not match anyEnvelope's. A client that has one
// type for both forks can send the lists of Heze before they count.
var gloasEnvelope = versioned(payloadEnvelope(gloasRequests))

// executionRequests selects the schema by the lists that the object has. If the request names the
// other fork, only a signing root can tell which of the two is right.
func executionRequests(namedFork string) schema {
	return choice(func(lists map[string][]byte) schema {
		layout, layoutFork := gloasRequests, gloas
		if lists[validatorRegistrations] != nil || lists[builderRegistrations] != nil {
			layout, layoutFork = hezeRequests, heze
		}
		if namedFork == "" || namedFork == layoutFork {
			return layout
		}
		return doubtful{layout, "execution_requests has the lists of " + layoutFork + ", but the version is " +
			quote([]byte(namedFork))}
	})
}

var executionPayload = progressive{
	{"parent_hash", roots},
	{"fee_recipient", saveAs{addresses, feeRecipient}},
	{"state_root", roots},
	{"receipts_root", roots},
	{"logs_bloom", vector(256)},
	{"prev_randao", roots},
	{"block_number", uint64s{}},
	{"gas_limit", uint64s{}},
	{"gas_used", uint64s{}},
	{"timestamp", uint64s{}},
	{"extra_data", byteList(32)},
	{"base_fee_per_gas", uint256s{}},
	{"block_hash", roots},
	{"transactions", list{element: byteList(0)}},
	{"withdrawals", list{element: container{
		{"index", uint64s{}},
		{"validator_index", uint64s{}},
		{"address", addresses},
		{"amount", uint64s{}},
	}}},
	{"blob_gas_used", uint64s{}},
	{"excess_blob_gas", uint64s{}},
	{"block_access_list", byteList(0)},
	{"slot_number", saveAs{uint64s{}, slot}},
}

var gloasRequests = progressive{
	{"deposits", list{element: container{
		{"pubkey", publicKeys},
		{"withdrawal_credentials", roots},
		{"amount", uint64s{}},
		{"signature", signatures},
		{"index", uint64s{}},
	}}},
	{"withdrawals", list{element: container{
		{"source_address", addresses},
		{"validator_pubkey", publicKeys},
		{"amount", uint64s{}},
	}}},
	{"consolidations", list{element: container{
		{"source_address", addresses},
		{"source_pubkey", publicKeys},
		{"target_pubkey", publicKeys},
	}}},
	{"builder_deposits", list{element: container{
		{"pubkey", publicKeys},
		{"withdrawal_credentials", roots},
		{"amount", uint64s{}},
		{"signature", signatures},
	}}},
	{"builder_exits", list{element: container{
		{"source_address", addresses},
		{"pubkey", publicKeys},
	}}},
}

// Heze adds these lists, which register post-quantum keys (EIP-8483).
const (
	validatorRegistrations = "validator_pq_registrations"
	builderRegistrations   = "builder_pq_registrations"
)

var hezeRequests = slices.Concat(gloasRequests, progressive{
	{validatorRegistrations, list{element: container{
		{"source_address", addresses},
		{"validator_pubkey", publicKeys},
		{"pq_data", vector(80)},
		{"sweep_threshold", uint16s{}},
	}}},
	{builderRegistrations, list{element: container{
		{"source_address", addresses},
		{"builder_pubkey", publicKeys},
		{"pq_data", vector(40)},
	}}},
})
