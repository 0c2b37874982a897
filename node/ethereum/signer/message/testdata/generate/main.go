// Command generate prints test vectors, one per line. Each is a signing request with a random
// payload, and its signing root. An independent implementation,
// github.com/attestantio/go-eth2-client, computes the roots. Run it with:
//
//	cd node/ethereum/signer/message/testdata/generate
//	go mod tidy && go run . > ../vectors.jsonl
package main

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/OffchainLabs/go-bitfield"
	v1 "github.com/attestantio/go-eth2-client/api/v1"
	"github.com/attestantio/go-eth2-client/spec/altair"
	"github.com/attestantio/go-eth2-client/spec/electra"
	"github.com/attestantio/go-eth2-client/spec/gloas"
	"github.com/attestantio/go-eth2-client/spec/phase0"
	"github.com/holiman/uint256"
)

var random = rand.New(rand.NewPCG(1, 2))

type object = map[string]any

type vector struct {
	Name    string `json:"name"`
	Slot    uint64 `json:"slot,string"`
	Root    string `json:"root"`
	Request object `json:"request"`
}

var vectors []vector

func main() {
	attestation := fill[phase0.AttestationData]()
	add("ATTESTATION", "attestation", attestation, attestation, 1, attestation.Slot, attestation.Target.Epoch)

	early := fill[phase0.BeaconBlock]()
	add("BLOCK", "block", early, early, 0, early.Slot, epoch(early.Slot))
	add("BLOCK_V2", "beacon_block", object{"version": "PHASE0", "block": early}, early, 0,
		early.Slot, epoch(early.Slot))
	second := fill[altair.BeaconBlock]()
	add("BLOCK_V2", "beacon_block", object{"version": "ALTAIR", "block": second}, second, 0,
		second.Slot, epoch(second.Slot))
	latest := fill[gloas.BeaconBlock]()
	add("BLOCK_V2", "beacon_block", object{"version": "GLOAS", "block_header": &phase0.BeaconBlockHeader{
		Slot: latest.Slot, ProposerIndex: latest.ProposerIndex, ParentRoot: latest.ParentRoot,
		StateRoot: latest.StateRoot, BodyRoot: root(latest.Body),
	}}, latest, 0, latest.Slot, epoch(latest.Slot))

	reveal := phase0.Epoch(random.Uint32())
	at := phase0.Slot(random.Uint32())
	add("RANDAO_REVEAL", "randao_reveal", object{"epoch": fmt.Sprint(reveal)}, number(reveal), 2, 0, reveal)
	add("AGGREGATION_SLOT", "aggregation_slot", object{"slot": fmt.Sprint(at)}, number(at), 5, at, epoch(at))
	aggregates()
	syncCommittee()

	registration := fill[v1.ValidatorRegistration]()
	registration.Timestamp = time.Unix(int64(random.Uint32()), 0)
	vectors = append(vectors, vector{
		Name:    "VALIDATOR_REGISTRATION",
		Root:    sign(registration, phase0.DomainType{0, 0, 0, 1}, phase0.Version{0x10, 0, 9, 0x10}, phase0.Root{}),
		Request: object{"type": "VALIDATOR_REGISTRATION", "validator_registration": registration},
	})

	vote := fill[gloas.PayloadAttestationData]()
	add("PAYLOAD_ATTESTATION_MESSAGE", "payload_attestation_message", versioned("GLOAS", vote),
		vote, 12, vote.Slot, epoch(vote.Slot))
	preferences := fill[gloas.ProposerPreferences]()
	add("PROPOSER_PREFERENCES", "proposer_preferences", versioned("GLOAS", preferences),
		preferences, 13, preferences.ProposalSlot, epoch(preferences.ProposalSlot))
	for range 3 {
		envelope := fill[gloas.ExecutionPayloadEnvelope]()
		at := phase0.Slot(envelope.Payload.SlotNumber)
		add("EXECUTION_PAYLOAD_ENVELOPE", "execution_payload_envelope",
			versioned("GLOAS", envelope), envelope, 11, at, epoch(at))
	}

	encoder := json.NewEncoder(os.Stdout)
	for _, vector := range vectors {
		check(encoder.Encode(vector))
	}
}

func aggregates() {
	const payload = "aggregate_and_proof"
	for range 3 {
		old := fill[phase0.AggregateAndProof]()
		at := old.Aggregate.Data.Slot
		add("AGGREGATE_AND_PROOF", payload, old, old, 6, at, epoch(at))
		add("AGGREGATE_AND_PROOF_V2", payload, versioned("DENEB", old), old, 6, at, epoch(at))

		middle := fill[electra.AggregateAndProof]()
		at = middle.Aggregate.Data.Slot
		add("AGGREGATE_AND_PROOF", payload, middle, middle, 6, at, epoch(at))
		add("AGGREGATE_AND_PROOF_V2", payload, versioned("FULU", middle), middle, 6, at, epoch(at))

		latest := fill[gloas.AggregateAndProof]()
		at = latest.Aggregate.Data.Slot
		add("AGGREGATE_AND_PROOF", payload, latest, latest, 6, at, epoch(at))
		add("AGGREGATE_AND_PROOF_V2", payload, versioned("GLOAS", latest), latest, 6, at, epoch(at))
	}
}

func syncCommittee() {
	block := fill[phase0.Root]()
	at := phase0.Slot(random.Uint32())
	add("SYNC_COMMITTEE_MESSAGE", "sync_committee_message",
		object{"beacon_block_root": block, "slot": fmt.Sprint(at)}, plainRoot(*block), 7, at, epoch(at))
	selection := fill[altair.SyncAggregatorSelectionData]()
	add("SYNC_COMMITTEE_SELECTION_PROOF", "sync_aggregator_selection_data", object{
		"slot": fmt.Sprint(selection.Slot), "subcommittee_index": fmt.Sprint(selection.SubcommitteeIndex),
	}, selection, 8, selection.Slot, epoch(selection.Slot))
	contribution := fill[altair.ContributionAndProof]()
	at = contribution.Contribution.Slot
	add("SYNC_COMMITTEE_CONTRIBUTION_AND_PROOF", "contribution_and_proof", contribution, contribution, 9, at, epoch(at))
}

func versioned(version string, data any) object { return object{"version": version, "data": data} }

func epoch(slot phase0.Slot) phase0.Epoch { return phase0.Epoch(slot / 32) }

type hashed interface{ HashTreeRoot() ([32]byte, error) }

type plainRoot phase0.Root

func (r plainRoot) HashTreeRoot() ([32]byte, error) { return r, nil }

type number uint64

func (n number) HashTreeRoot() (root [32]byte, err error) {
	binary.LittleEndian.PutUint64(root[:], uint64(n))
	return root, nil
}

func root(h hashed) phase0.Root {
	root, err := h.HashTreeRoot()
	check(err)
	return root
}

// add appends a test vector. Successive calls vary the request's fork, so that it begins before, at
// or after the message's epoch.
func add(name, payloadName string, payload any, signed hashed, domainType byte, slot phase0.Slot, epoch phase0.Epoch) {
	fork := &phase0.Fork{
		PreviousVersion: *fill[phase0.Version](),
		CurrentVersion:  *fill[phase0.Version](),
		Epoch:           epoch,
	}
	version := fork.CurrentVersion
	switch len(vectors) % 3 {
	case 0:
		fork.Epoch++
		version = fork.PreviousVersion
	case 1:
		fork.Epoch -= min(fork.Epoch, 5)
	}
	chain := *fill[phase0.Root]()
	vectors = append(vectors, vector{
		Name: fmt.Sprintf("%s %d", name, len(vectors)), Slot: uint64(slot),
		Root: sign(signed, phase0.DomainType{domainType}, version, chain),
		Request: object{
			"type": name, payloadName: payload,
			"fork_info": object{"fork": fork, "genesis_validators_root": chain},
		},
	})
}

func sign(signed hashed, domainType phase0.DomainType, version phase0.Version, chain phase0.Root) string {
	forkData := root(&phase0.ForkData{CurrentVersion: version, GenesisValidatorsRoot: chain})
	data := phase0.SigningData{ObjectRoot: root(signed)}
	copy(data.Domain[:], domainType[:])
	copy(data.Domain[4:], forkData[:28])
	return root(&data).String()
}

func fill[T any]() *T {
	value := new(T)
	fillValue(reflect.ValueOf(value).Elem(), "")
	return value
}

func fillValue(v reflect.Value, tag reflect.StructTag) {
	switch known := v.Addr().Interface().(type) {
	case *bitfield.Bitlist:
		// Half of the bitlists get a boundary length: 256 and 1280 bits exactly fill the last
		// chunk, and also the last subtree of a progressive list.
		*known = bitfield.NewBitlist([]uint64{random.Uint64N(2049), random.Uint64N(2049), 256, 1280}[random.IntN(4)])
		for i := range known.Len() {
			known.SetBitAt(i, random.IntN(2) == 1)
		}
		return
	case *uint256.Int:
		*known = uint256.Int{random.Uint64(), random.Uint64(), random.Uint64(), random.Uint64()}
		return
	case *time.Time:
		return
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillValue(v.Elem(), tag)
	case reflect.Struct:
		for i := range v.NumField() {
			fillValue(v.Field(i), v.Type().Field(i).Tag)
		}
	case reflect.Slice:
		size, _, _ := strings.Cut(tag.Get("ssz-size"), ",")
		length, err := strconv.Atoi(size)
		if err != nil {
			length = listLength(v, tag)
		}
		v.Set(reflect.MakeSlice(v.Type(), length, length))
		fallthrough
	case reflect.Array:
		_, rest, _ := strings.Cut(tag.Get("ssz-size"), ",")
		for i := range v.Len() {
			fillValue(v.Index(i), reflect.StructTag(`ssz-size:"`+rest+`"`))
		}
	case reflect.Uint8:
		v.SetUint(uint64(random.IntN(256)))
	case reflect.Uint64:
		v.SetUint(random.Uint64() >> random.IntN(64))
	case reflect.Bool:
		v.SetBool(random.IntN(2) == 1)
	default:
		panic(v.Type().String())
	}
}

// listLength picks a random length for the list v: up to 2,000 for bytes, and up to 7 for other
// elements. It never exceeds the list's ssz-max tag.
func listLength(v reflect.Value, tag reflect.StructTag) int {
	most := 2000
	if v.Type().Elem().Kind() != reflect.Uint8 {
		most = 7
	}
	if limit, err := strconv.Atoi(tag.Get("ssz-max")); err == nil {
		most = min(most, limit)
	}
	return random.IntN(most + 1)
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
