// Stands in for a validator client across the Gloas fork, because npm has none that knows it.
// Lodestar's libraries decode the keymanager API, encode each message, compute its signing root and
// verify its signature. The signer is told no root.
//
//   node gloas.mjs '{"port":5062,"knowsGloas":true,"secondsPerSlot":2,"genesisForkVersion":"0x…","genesisValidatorsRoot":"0x…"}'
//
// Beside the keymanager API it serves the test:
//
//   GET /test/spec?gloas=EPOCH              the configuration of a beacon node; without an epoch, one that lacks the fork
//   GET /test/settings                      the settings of each key, as Lodestar's codec has decoded them
//   GET /test/duties?gloas=EPOCH&slot=SLOT  asks for every message of a slot, and lists the results
import {randomBytes} from "node:crypto";
import {PublicKey, Signature, verify} from "@chainsafe/blst";
import {BitArray, fromHexString, toHexString} from "@chainsafe/ssz";
import {registerRoutes} from "@lodestar/api/keymanager/server";
import {chainConfigToJson, createBeaconConfig} from "@lodestar/config";
import {chainConfig} from "@lodestar/config/default";
import * as params from "@lodestar/params";
import * as transition from "@lodestar/state-transition";
import {ssz} from "@lodestar/types";
import Fastify from "fastify";

const options = JSON.parse(process.argv[2]);
process.stdin.resume().on("end", () => process.exit());

const scheduledGasLimit = 200_000_000;
const epochOf = (slot) => Math.floor(slot / params.SLOTS_PER_EPOCH);
const rootOf = (number) => ssz.Slot.hashTreeRoot(number);

function chainOf(gloas = Infinity) {
  const chain = {...chainConfig, SECONDS_PER_SLOT: options.secondsPerSlot, SLOT_DURATION_MS: 1000 * options.secondsPerSlot};
  ["ALTAIR", "BELLATRIX", "CAPELLA", "DENEB", "ELECTRA", "FULU", "GLOAS"].forEach((fork, i) => {
    chain[`${fork}_FORK_VERSION`] = Uint8Array.of(0x20 + 0x10 * i, 0, 0, 0x38);
    chain[`${fork}_FORK_EPOCH`] = 0;
  });
  chain.GENESIS_FORK_VERSION = fromHexString(options.genesisForkVersion);
  chain.GLOAS_FORK_EPOCH = Number(gloas);
  chain.GAS_LIMIT_SCHEDULE = gloas === Infinity ? [] : [{EPOCH: Number(gloas), GAS_LIMIT: scheduledGasLimit}];
  return chain;
}
const configOf = (gloas) => createBeaconConfig(chainOf(gloas), fromHexString(options.genesisValidatorsRoot));

// keys has the signer's URL and the settings of each key.
const keys = new Map();
const missing = () => Object.assign(new Error("not found"), {statusCode: 404});
const settingsOf = (pubkey) => {
  if (!keys.has(pubkey)) throw missing();
  return keys.get(pubkey);
};
const setter = (name) => async (request) => {
  settingsOf(request.pubkey)[name] = request[name];
  return {status: 202};
};
const deleter = (name) => async ({pubkey}) => {
  delete settingsOf(pubkey)[name];
  return {status: 204};
};
const getter = (name, fallback) => async ({pubkey}) => ({data: {pubkey, [name]: settingsOf(pubkey)[name] ?? fallback}});

const server = Fastify();
server.addHook("onRequest", async (request) => {
  if (!options.knowsGloas && request.url.endsWith("/builder_config")) throw missing();
});
registerRoutes(server, configOf(), {
  listRemoteKeys: async () => ({data: [...keys].map(([pubkey, {url}]) => ({pubkey, url, readonly: false}))}),
  importRemoteKeys: async ({remoteSigners}) => {
    remoteSigners.forEach(({pubkey, url}) => keys.set(pubkey, {url}));
    return {data: remoteSigners.map(() => ({status: "imported"}))};
  },
  deleteRemoteKeys: async ({pubkeys}) => ({data: pubkeys.map((pubkey) => ({status: keys.delete(pubkey) ? "deleted" : "not_found"}))}),
  listFeeRecipient: getter("ethaddress", `0x${"dd".repeat(20)}`),
  setFeeRecipient: setter("ethaddress"),
  getGasLimit: getter("gasLimit", scheduledGasLimit),
  setGasLimit: setter("gasLimit"),
  deleteGasLimit: deleter("gasLimit"),
  getGraffiti: getter("graffiti", ""),
  setGraffiti: setter("graffiti"),
  getBuilderConfig: async ({pubkey}) => ({data: settingsOf(pubkey).builderConfig ?? {minBid: 0n, builderBoostFactor: 90n, builders: []}}),
  setBuilderConfig: setter("builderConfig"),
  deleteBuilderConfig: deleter("builderConfig"),
});

// Duties asks for the messages of one key in one slot.
class Duties {
  constructor(config, slot, pubkey, results) {
    Object.assign(this, {config, slot, pubkey, results, settings: keys.get(pubkey)});
    this.fork = config.getForkName(slot);
    this.types = config.getForkTypes(slot);
    this.isGloas = params.isForkPostGloas(this.fork);
  }

  root(type, value, domain, slot = this.slot) {
    return transition.computeSigningRoot(type, value, this.config.getDomain(slot, domain));
  }

  timelessRoot(type, value, domain) {
    return transition.computeSigningRoot(type, value, transition.computeDomain(domain, this.config.GENESIS_FORK_VERSION, new Uint8Array(32)));
  }

  versioned(type, value, slot = this.slot) {
    return {version: this.config.getForkName(slot).toUpperCase(), data: type.toJson(value)};
  }

  // sign returns the signature, or nothing if the signer refuses.
  async sign(type, field, payload, root, slot = this.slot) {
    const {prevVersion, version, epoch} = this.config.getForkInfo(slot);
    const fork = {previous_version: toHexString(prevVersion), current_version: toHexString(version), epoch: String(epoch)};
    const answer = await fetch(`${this.settings.url}/api/v1/eth2/sign/${this.pubkey}`, {
      method: "POST",
      headers: {accept: "application/json", "content-type": "application/json"},
      body: JSON.stringify({type, [field]: payload, fork_info: {fork, genesis_validators_root: options.genesisValidatorsRoot}}),
    });
    const text = await answer.text();
    const signature = answer.ok ? fromHexString(JSON.parse(text).signature) : undefined;
    const valid = answer.ok && verify(root, PublicKey.fromBytes(fromHexString(this.pubkey)), Signature.fromBytes(signature));
    this.results.push({type, fork: this.fork, status: answer.status, valid, text});
    return signature;
  }

  async propose() {
    const epoch = epochOf(this.slot);
    const block = this.types.BeaconBlock.defaultValue();
    block.slot = this.slot;
    block.stateRoot = randomBytes(32); // The copies of a key build different blocks.
    block.body.randaoReveal = await this.sign("RANDAO_REVEAL", "randao_reveal", {epoch: String(epoch)},
      this.root(ssz.Epoch, epoch, params.DOMAIN_RANDAO)) ?? block.body.randaoReveal;
    const header = ssz.phase0.BeaconBlockHeader.toJson(transition.blockToHeader(this.config, block));
    const won = await this.sign("BLOCK_V2", "beacon_block", {version: this.fork.toUpperCase(), block_header: header},
      this.root(this.types.BeaconBlock, block, params.DOMAIN_BEACON_PROPOSER));
    if (!won || !this.isGloas) return;
    const envelope = ssz.gloas.ExecutionPayloadEnvelope.defaultValue();
    envelope.builderIndex = params.BUILDER_INDEX_SELF_BUILD;
    envelope.beaconBlockRoot = this.types.BeaconBlock.hashTreeRoot(block);
    Object.assign(envelope.payload, {
      slotNumber: this.slot, feeRecipient: fromHexString(this.settings.ethaddress), baseFeePerGas: 7n,
      transactions: [randomBytes(110), randomBytes(3000)], blockAccessList: randomBytes(500),
    });
    await this.sign("EXECUTION_PAYLOAD_ENVELOPE", "execution_payload_envelope", this.versioned(ssz.gloas.ExecutionPayloadEnvelope, envelope),
      transition.getExecutionPayloadEnvelopeSigningRoot(this.config, envelope));
  }

  async attest() {
    const epoch = epochOf(this.slot);
    const data = {
      slot: this.slot, index: this.isGloas ? 1 : 0, beaconBlockRoot: rootOf(this.slot),
      source: {epoch: epoch - 1, root: rootOf(epoch - 1)}, target: {epoch, root: rootOf(epoch)},
    };
    const signature = await this.sign("ATTESTATION", "attestation", ssz.phase0.AttestationData.toJson(data),
      this.root(ssz.phase0.AttestationData, data, params.DOMAIN_BEACON_ATTESTER));
    const selectionProof = await this.sign("AGGREGATION_SLOT", "aggregation_slot", {slot: String(this.slot)},
      this.root(ssz.Slot, this.slot, params.DOMAIN_SELECTION_PROOF));
    if (!signature || !selectionProof) return;
    const committeeBits = BitArray.fromSingleBit(params.MAX_COMMITTEES_PER_SLOT, 0);
    const aggregate = {aggregationBits: BitArray.fromSingleBit(300, 7), data, signature, committeeBits};
    const proof = {aggregatorIndex: 3, aggregate, selectionProof};
    await this.sign("AGGREGATE_AND_PROOF_V2", "aggregate_and_proof", this.versioned(this.types.AggregateAndProof, proof),
      this.root(this.types.AggregateAndProof, proof, params.DOMAIN_AGGREGATE_AND_PROOF));
  }

  async serveCommittees() {
    const {slot} = this;
    const beaconBlockRoot = rootOf(slot);
    const signature = await this.sign("SYNC_COMMITTEE_MESSAGE", "sync_committee_message",
      {beacon_block_root: toHexString(beaconBlockRoot), slot: String(slot)}, this.root(ssz.Root, beaconBlockRoot, params.DOMAIN_SYNC_COMMITTEE));
    const {SyncAggregatorSelectionData, SyncCommitteeContribution, ContributionAndProof} = ssz.altair;
    const selection = {slot, subcommitteeIndex: 1};
    const selectionProof = await this.sign("SYNC_COMMITTEE_SELECTION_PROOF", "sync_aggregator_selection_data",
      SyncAggregatorSelectionData.toJson(selection), this.root(SyncAggregatorSelectionData, selection, params.DOMAIN_SYNC_COMMITTEE_SELECTION_PROOF));
    if (!signature || !selectionProof) return;
    const contribution = {...SyncCommitteeContribution.defaultValue(), ...selection, beaconBlockRoot, signature};
    const proof = {aggregatorIndex: 3, contribution, selectionProof};
    await this.sign("SYNC_COMMITTEE_CONTRIBUTION_AND_PROOF", "contribution_and_proof", ContributionAndProof.toJson(proof),
      this.root(ContributionAndProof, proof, params.DOMAIN_CONTRIBUTION_AND_PROOF));
    if (!this.isGloas) return;
    const vote = {beaconBlockRoot, slot, payloadPresent: true, blobDataAvailable: false};
    await this.sign("PAYLOAD_ATTESTATION_MESSAGE", "payload_attestation_message", this.versioned(ssz.gloas.PayloadAttestationData, vote),
      transition.getPayloadAttestationDataSigningRoot(this.config, vote));
  }

  // prepare tells builders of a proposal two slots ahead.
  async prepare() {
    const slot = this.slot + 2;
    const feeRecipient = fromHexString(this.settings.ethaddress);
    const gasLimit = this.settings.gasLimit ?? scheduledGasLimit;
    if (!params.isForkPostGloas(this.config.getForkName(slot))) {
      const type = ssz.bellatrix.ValidatorRegistrationV1;
      const registration = {feeRecipient, gasLimit, timestamp: 1, pubkey: fromHexString(this.pubkey)};
      await this.sign("VALIDATOR_REGISTRATION", "validator_registration", type.toJson(registration),
        this.timelessRoot(type, registration, params.DOMAIN_APPLICATION_BUILDER));
      return;
    }
    const preferences = {dependentRoot: rootOf(1), proposalSlot: slot, validatorIndex: 3, feeRecipient, targetGasLimit: BigInt(gasLimit)};
    await this.sign("PROPOSER_PREFERENCES", "proposer_preferences", this.versioned(ssz.gloas.ProposerPreferences, preferences, slot),
      transition.getProposerPreferencesSigningRoot(this.config, preferences), slot);
    for (const {authData} of this.settings.builderConfig?.builders ?? []) {
      const auth = {data: fromHexString(authData), slot};
      await this.sign("BUILDER_REQUEST_AUTH", "builder_request_auth", this.versioned(ssz.gloas.BuilderRequestAuth, auth, slot),
        this.timelessRoot(ssz.gloas.BuilderRequestAuth, auth, params.DOMAIN_BUILDER_REQUEST_AUTH), slot);
    }
  }
}

server.get("/test/spec", async ({query}) => ({...chainConfigToJson(chainOf(query.gloas)), ...params.presetToJson(params.activePreset)}));
server.get("/test/settings", async () =>
  JSON.stringify([...keys.values()].map(({url, ...settings}) => settings), (_, value) => (typeof value === "bigint" ? Number(value) : value)));
server.get("/test/duties", async ({query}) => {
  const slot = Number(query.slot);
  const results = [];
  const configured = [...keys.keys()].filter((pubkey) => keys.get(pubkey).ethaddress).sort();
  // Each key attests once in an epoch, and one key has all other duties of the slot.
  const attester = configured[slot % params.SLOTS_PER_EPOCH];
  if (attester) await new Duties(configOf(query.gloas), slot, attester, results).attest();
  if (configured.length > 0) {
    const duties = new Duties(configOf(query.gloas), slot, configured[slot % configured.length], results);
    await Promise.all([duties.propose(), duties.serveCommittees(), duties.prepare()]);
  }
  return results;
});
await server.listen({host: "127.0.0.1", port: options.port});
