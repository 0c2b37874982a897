// Simulates a beacon node of the Capella fork for Lodestar's validator client, as an object in
// place of the HTTP API.
//
// Each slot has one proposer. Each validator attests once per epoch, in an even slot, and the first
// two are always in the sync committee.
import {createHash} from "node:crypto";
import {SLOTS_PER_EPOCH} from "@lodestar/params";
import {ssz} from "@lodestar/types";

const committeeMembers = 2;

const hash = (...parts) => Uint8Array.from(createHash("sha256").update(parts.join(" ")).digest());
const toHex = (bytes) => `0x${Buffer.from(bytes).toString("hex")}`;

const success = async (data, other) => ({ok: true, status: 200, response: {data, ...other}});
const failure = async (message) => ({ok: false, status: 404, error: {code: 404, message}});

// newBeaconNode gives publish(kind, messages) what the validator client submits.
export function newBeaconNode(genesis, pubkeys, publish) {
  const validators = pubkeys.map((pubkey, validatorIndex) => ({pubkey, validatorIndex}));
  const duties = (list) => success(list, {dependentRoot: toHex(hash("dependent")), executionOptimistic: false});
  const attestations = new Map(); // last one of a slot
  const syncMessages = new Map();

  const submit = (kind) => async (messages) => {
    publish(kind, [messages].flat());
    return success();
  };
  const keep = (kind, map, slotOf) => (messages) => {
    messages.forEach((message) => map.set(slotOf(message), message));
    return submit(kind)(messages);
  };
  const ignore = () => success();

  return {
    beacon: {
      getGenesis: () => success(genesis),
      getBlockRoot: () => success({root: hash("head")}),
      getStateValidators: (_state, {id}) =>
        success(validators.filter((v) => id.includes(toHex(v.pubkey))).map((v) => ({index: v.validatorIndex, validator: v}))),
      publishBlock: submit("block"),
      submitPoolAttestations: keep("attestation", attestations, (a) => a.data.slot),
      submitPoolSyncCommitteeSignatures: keep("sync", syncMessages, (m) => m.slot),
    },
    config: {getSpec: () => success({})},
    events: {eventstream: ignore},
    validator: {
      getProposerDuties: (epoch) =>
        duties(Array.from({length: SLOTS_PER_EPOCH}, (_, i) => ({...validators[i % validators.length], slot: epoch * SLOTS_PER_EPOCH + i}))),
      getAttesterDuties: (epoch, indices) =>
        duties(indices.map((i) => ({
          ...validators[i], slot: epoch * SLOTS_PER_EPOCH + ((2 * i) % SLOTS_PER_EPOCH),
          committeeIndex: 0, committeeLength: 1, committeesAtSlot: 1, validatorCommitteeIndex: 0,
        }))),
      getSyncCommitteeDuties: (_epoch, indices) =>
        duties(indices.filter((i) => i < committeeMembers).map((i) => ({...validators[i], validatorSyncCommitteeIndices: [i]}))),

      produceBlockV2: (slot, randaoReveal) => {
        const block = ssz.capella.BeaconBlock.defaultValue();
        Object.assign(block, {slot, proposerIndex: slot % validators.length, parentRoot: hash("block", slot - 1)});
        block.body.randaoReveal = randaoReveal;
        return success(block, {version: "capella", blockValue: 1n});
      },
      produceBlindedBlock: () => // less valuable
        success(ssz.capella.BlindedBeaconBlock.defaultValue(), {version: "capella", blockValue: 0n}),
      produceAttestationData: (index, slot) => {
        const epoch = Math.floor(slot / SLOTS_PER_EPOCH);
        return success({
          slot, index, beaconBlockRoot: hash("block", slot),
          source: {epoch: epoch - 1, root: hash("epoch", epoch - 1)}, target: {epoch, root: hash("epoch", epoch)},
        });
      },
      getAggregatedAttestation: (_root, slot) =>
        attestations.has(slot) ? success(attestations.get(slot)) : failure(`no attestation in slot ${slot}`),
      produceSyncCommitteeContribution: (slot, subcommitteeIndex, beaconBlockRoot) => {
        const contribution = ssz.altair.SyncCommitteeContribution.defaultValue();
        return syncMessages.has(slot)
          ? success({...contribution, slot, subcommitteeIndex, beaconBlockRoot, signature: syncMessages.get(slot).signature})
          : failure(`no sync committee message in slot ${slot}`);
      },
      publishAggregateAndProofs: submit("aggregate"),
      publishContributionAndProofs: submit("contribution"),
      registerValidator: submit("registration"),
      prepareBeaconCommitteeSubnet: ignore,
      prepareSyncCommitteeSubnets: ignore,
      prepareBeaconProposer: ignore,
    },
  };
}
