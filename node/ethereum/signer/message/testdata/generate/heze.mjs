// Prints test vectors for the Heze fork, like main.go. Lodestar's types encode each message and
// compute its root. Copy this file into an empty folder, and run there:
//
//   npm install --ignore-scripts @lodestar/types@2.1.1 && node heze.mjs > heze.jsonl
import {createHash} from "node:crypto";
import {BitArray, toHexString} from "@chainsafe/ssz";
import * as params from "@lodestar/params";
import {ssz} from "@lodestar/types";

let draws = 0;
const bytes = (length) => new Uint8Array(createHash("shake256", {outputLength: length}).update(String(draws++)).digest());

// random fills a type. Each list gets the length that lengths has under its field's name, or one element.
function random(type, lengths = {}, name = "") {
  const empty = type.defaultValue();
  if (type.fields) return Object.fromEntries(Object.entries(type.fields).map(([field, of]) => [field, random(of, lengths, field)]));
  if (empty instanceof Uint8Array) return bytes(type.fixedSize ?? 21);
  if (empty instanceof BitArray) return BitArray.fromSingleBit(empty.bitLen || 300, 3);
  if (name === "transactions") return type.fromJson([toHexString(bytes(110)), toHexString(bytes(33))]);
  if (Array.isArray(empty)) return Array.from({length: lengths[name] ?? 1}, () => random(type.elementType));
  if (typeof empty === "boolean") return true;
  return empty.constructor(Buffer.from(bytes(4)).readUIntLE(0, Math.min(type.fixedSize, 4)));
}

const genesisVersion = Uint8Array.of(0x10, 0, 9, 0x10);
const currentVersion = Uint8Array.of(0x90, 0, 9, 0x10);
const genesisValidatorsRoot = bytes(32);
const slot = 101 * 32 + 5;

function print(name, field, payload, objectRoot, domainType, fork = {currentVersion, genesisValidatorsRoot}) {
  const domain = Uint8Array.of(...domainType, ...ssz.phase0.ForkData.hashTreeRoot(fork).slice(0, 28));
  const request = {type: name.split(" ")[0], [field]: payload};
  if (fork.currentVersion === currentVersion) {
    request.fork_info = {
      fork: {previous_version: "0x80000910", current_version: toHexString(currentVersion), epoch: "101"},
      genesis_validators_root: toHexString(genesisValidatorsRoot),
    };
  }
  const root = toHexString(ssz.phase0.SigningData.hashTreeRoot({objectRoot, domain}));
  console.log(JSON.stringify({name: `${name} at Heze`, slot: String(slot), root, request}));
}

function printVersioned(name, field, type, value, ...domain) {
  print(name, field, {version: "HEZE", data: type.toJson(value)}, type.hashTreeRoot(value), ...domain);
}

const types = {...ssz.gloas, ...ssz.heze};

const block = {...random(types.BeaconBlock), slot};
const header = ssz.phase0.BeaconBlockHeader.toJson({...block, bodyRoot: types.BeaconBlockBody.hashTreeRoot(block.body)});
print("BLOCK_V2", "beacon_block", {version: "HEZE", block_header: header}, types.BeaconBlock.hashTreeRoot(block), params.DOMAIN_BEACON_PROPOSER);

const aggregate = random(types.AggregateAndProof);
aggregate.aggregate.data.slot = slot;
printVersioned("AGGREGATE_AND_PROOF_V2", "aggregate_and_proof", types.AggregateAndProof, aggregate, params.DOMAIN_AGGREGATE_AND_PROOF);
printVersioned("PAYLOAD_ATTESTATION_MESSAGE", "payload_attestation_message", types.PayloadAttestationData,
  {...random(types.PayloadAttestationData), slot}, params.DOMAIN_PTC_ATTESTER);
printVersioned("PROPOSER_PREFERENCES", "proposer_preferences", types.ProposerPreferences,
  {...random(types.ProposerPreferences), proposalSlot: slot}, params.DOMAIN_PROPOSER_PREFERENCES);
printVersioned("BUILDER_REQUEST_AUTH", "builder_request_auth", types.BuilderRequestAuth, random(types.BuilderRequestAuth),
  params.DOMAIN_BUILDER_REQUEST_AUTH, {currentVersion: genesisVersion, genesisValidatorsRoot: new Uint8Array(32)});

// A progressive list begins a new subtree after 1, 5 and 21 elements.
for (const [validators, builders] of [[0, 0], [1, 0], [0, 1], [5, 6], [22, 2]]) {
  const envelope = random(types.ExecutionPayloadEnvelope, {validatorPqRegistrations: validators, builderPqRegistrations: builders});
  envelope.payload.slotNumber = slot;
  printVersioned(`EXECUTION_PAYLOAD_ENVELOPE with ${validators} and ${builders} registrations`, "execution_payload_envelope",
    types.ExecutionPayloadEnvelope, envelope, params.DOMAIN_BEACON_BUILDER);
}
