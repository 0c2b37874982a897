// Runs Lodestar's validator client with all keys of a remote signer until stdin ends:
//
//   node client.mjs '{"signer":"http://127.0.0.1:9000","genesisTime":…,"genesisValidatorsRoot":"0x…","genesisForkVersion":"0x…","secondsPerSlot":3}'
//
// Prints lines of JSON: {"kind":"started","slot"}, then each published message with
// {"kind","slot","key","signed"}, where signed has pairs of a signing root and a signature, and
// {"kind":"error","text"}.
import {setMaxListeners} from "node:events";
import {mkdtempSync} from "node:fs";
import {createIBeaconConfig, createIChainForkConfig, defaultChainConfig} from "@lodestar/config";
import {LevelDbController} from "@lodestar/db";
import * as params from "@lodestar/params";
import {computeDomain, computeSigningRoot, ZERO_HASH} from "@lodestar/state-transition";
import {ssz} from "@lodestar/types";
import {externalSignerGetKeys, SignerType, SlashingProtection, Validator} from "@lodestar/validator";
import {newBeaconNode} from "./beacon.mjs";

const options = JSON.parse(process.argv[2]);
const bytes = (text) => Uint8Array.from(Buffer.from(text.slice(2), "hex"));
const hex = (value) => `0x${Buffer.from(value).toString("hex")}`;
const print = (line) => process.stdout.write(`${JSON.stringify(line)}\n`);
process.stdin.resume().on("end", () => process.exit());

const forks = createIChainForkConfig({
  ...defaultChainConfig,
  SECONDS_PER_SLOT: options.secondsPerSlot,
  GENESIS_FORK_VERSION: bytes(options.genesisForkVersion),
  ALTAIR_FORK_EPOCH: 0, BELLATRIX_FORK_EPOCH: 0, CAPELLA_FORK_EPOCH: 0,
});
const genesis = {
  genesisTime: options.genesisTime,
  genesisValidatorsRoot: bytes(options.genesisValidatorsRoot),
  genesisForkVersion: forks.GENESIS_FORK_VERSION,
};
const config = createIBeaconConfig(forks, genesis.genesisValidatorsRoot);
const keys = await externalSignerGetKeys(options.signer);

// pair has what a verifier of the signature needs. Verifying here would delay Lodestar's duties.
const pair = (signature, type, object, domain) => [hex(computeSigningRoot(type, object, domain)), hex(signature)];
const inSlot = (slot, domainType) => config.getDomain(slot, domainType);

const inspect = {
  block: ({message, signature}) => {
    const {slot, proposerIndex, body} = message;
    const epoch = Math.floor(slot / params.SLOTS_PER_EPOCH);
    return {slot, key: keys[proposerIndex], signed: [
      pair(signature, ssz.capella.BeaconBlock, message, inSlot(slot, params.DOMAIN_BEACON_PROPOSER)),
      pair(body.randaoReveal, ssz.Epoch, epoch, inSlot(slot, params.DOMAIN_RANDAO)),
    ]};
  },
  attestation: ({data, signature}) => ({slot: data.slot, key: keys[(data.slot % params.SLOTS_PER_EPOCH) / 2], signed: [
    pair(signature, ssz.phase0.AttestationData, data, inSlot(data.slot, params.DOMAIN_BEACON_ATTESTER)),
  ]}),
  aggregate: ({message, signature}) => {
    const {slot} = message.aggregate.data;
    return {slot, key: keys[message.aggregatorIndex], signed: [
      pair(signature, ssz.phase0.AggregateAndProof, message, inSlot(slot, params.DOMAIN_AGGREGATE_AND_PROOF)),
      pair(message.selectionProof, ssz.Slot, slot, inSlot(slot, params.DOMAIN_SELECTION_PROOF)),
    ]};
  },
  sync: ({slot, beaconBlockRoot, validatorIndex, signature}) => ({slot, key: keys[validatorIndex], signed: [
    pair(signature, ssz.Root, beaconBlockRoot, inSlot(slot, params.DOMAIN_SYNC_COMMITTEE)),
  ]}),
  contribution: ({message, signature}) => {
    const {slot, subcommitteeIndex} = message.contribution;
    return {slot, key: keys[message.aggregatorIndex], signed: [
      pair(signature, ssz.altair.ContributionAndProof, message, inSlot(slot, params.DOMAIN_CONTRIBUTION_AND_PROOF)),
      pair(message.selectionProof, ssz.altair.SyncAggregatorSelectionData, {slot, subcommitteeIndex},
        inSlot(slot, params.DOMAIN_SYNC_COMMITTEE_SELECTION_PROOF)),
    ]};
  },
  registration: ({message, signature}) => ({slot: 0, key: hex(message.pubkey), signed: [
    pair(signature, ssz.bellatrix.ValidatorRegistrationV1, message,
      computeDomain(params.DOMAIN_APPLICATION_BUILDER, forks.GENESIS_FORK_VERSION, ZERO_HASH)),
  ]}),
};
const publish = (kind, messages) => messages.forEach((message) => print({kind, ...inspect[kind](message)}));

const ignore = () => {};
const report = (text, _context, error) => print({kind: "error", text: error ? `${text}: ${error.message}` : text});
const logger = {error: report, warn: report, info: ignore, verbose: ignore, debug: ignore, child: () => logger};
const abortController = new AbortController();
setMaxListeners(0, abortController.signal);
const controller = new LevelDbController({name: mkdtempSync("database-")}, {metrics: null, logger});
await controller.start();
const dbOps = {config: forks, controller};
const validator = await Validator.initializeFromBeaconNode({
  api: newBeaconNode(genesis, keys.map(bytes), publish),
  signers: keys.map((pubkey) => ({type: SignerType.Remote, url: options.signer, pubkey})),
  slashingProtection: new SlashingProtection(dbOps),
  valProposerConfig: {defaultConfig: {builder: {enabled: true, selection: "maxprofit"}}},
  processShutdownCallback: (error) => { throw error; },
  dbOps, logger, abortController,
});
print({kind: "started", slot: validator.clock.getCurrentSlot()});
