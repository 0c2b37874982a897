package statetest

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"slices"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
)

const (
	stakeGwei     = 32e9
	addressLength = 20
	proofLength   = 2264
	fullHeight    = 32
)

// Izar takes validators through the registration for the Izar fork, without real keys. Its state
// needs a keyring, and the newest feature level.
type Izar struct {
	*fsmtest.State

	validators uint64
}

// Address returns the withdrawal address of an owner.
func Address(owner byte) []byte { return bytes.Repeat([]byte{owner}, addressLength) }

// AddPool adds a pool of an owner.
func (z *Izar) AddPool(name string, owner byte) {
	z.Must(fsmpb.NewCommand(&fsmpb.PutPool{Name: name, Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"default"}, External: true, AmountGwei: stakeGwei, WithdrawalAddress: Address(owner),
	}}))
}

// AddValidator imports an active validator with 32 ETH. It has 0x01 credentials, or BLS credentials
// for the owner 0. The default pool has the empty name.
func (z *Izar) AddValidator(pool string, owner byte) (pubkey []byte) {
	z.validators++
	hash := sha512.Sum384(binary.BigEndian.AppendUint64(nil, z.validators))
	pubkey = hash[:]
	key := &fsmpb.ImportedKey{Pubkey: pubkey, Sealed: []byte{0, 0, 0, 1, 1}}
	z.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{key}, Pool: pool}))
	credentials := append(make([]byte, sha256.Size-addressLength), Address(owner)...)
	credentials[0] = min(owner, 1)
	z.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{{
		Pubkey: pubkey, Status: "active_ongoing", Index: z.validators,
		EffectiveBalanceGwei: stakeGwei, Credentials: credentials,
	}}}))
	return pubkey
}

// SetStatus changes what the beacon chain shows about a validator.
func (z *Izar) SetStatus(pubkey []byte, status string) {
	z.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{{
		Pubkey: pubkey, Status: status, Index: z.View().Key(pubkey).GetValidatorIndex(),
		EffectiveBalanceGwei: stakeGwei,
	}}}))
}

// KeyRequest returns the request for the key that [Izar.Build] gives a validator.
func KeyRequest(pubkey []byte, thresholdETH uint32) *fsmpb.PQRequest {
	const keyLength = 40
	return &fsmpb.PQRequest{
		PublicKey: pubkey[:keyLength], VrfRoot: pubkey[fsm.PubkeyLength-keyLength:], SweepThreshold: thresholdETH,
	}
}

// Assign gives a validator a post-quantum key without trees.
func (z *Izar) Assign(pubkey []byte) {
	const parameterLength = 20
	account, _ := fsm.PQAccountOf(z.View().Key(pubkey))
	z.Must(fsmpb.NewCommand(&fsmpb.AssignPQKeys{Keys: []*fsmpb.PQKey{{
		Parameter: pubkey[:parameterLength], Pubkey: pubkey, Scheme: fsm.PQScheme, ChainId: 1,
		LogLeaves: fullHeight, LogSlots: fullHeight, Account: &fsmpb.PQAccount{Number: account},
	}}}))
}

// Build gives a validator a complete post-quantum key.
func (z *Izar) Build(pubkey []byte) {
	z.Assign(pubkey)
	r := KeyRequest(pubkey, 0)
	z.Must(fsmpb.NewCommand(&fsmpb.StorePQTrees{Trees: &fsmpb.PQTrees{
		PublicKey: r.GetPublicKey(), VrfRoot: r.GetVrfRoot(), Proof: make([]byte, proofLength),
		XmssCacheSha256: make([]byte, sha256.Size), VrfCacheSha256: make([]byte, sha256.Size),
	}}))
}

// Observe records what the chain shows.
func (z *Izar) Observe(rows ...*fsmpb.PQValidator) {
	for batch := range slices.Chunk(rows, fsm.MaxPQBatch) {
		z.Must(fsmpb.NewCommand(&fsmpb.ObservePQRequests{Validators: batch}))
	}
}

// Send records a request in the contract's logs. ignored is empty, or says why it has had no effect.
func (z *Izar) Send(pubkey []byte, r *fsmpb.PQRequest, ignored string) {
	old := z.View().PQValidator(pubkey)
	z.Observe(&fsmpb.PQValidator{
		Pubkey: pubkey, Registered: old.GetRegistered(), AsTarget: old.GetAsTarget(),
		Sent: &fsmpb.SentPQRequest{Request: r, BlockNumber: old.GetSent().GetBlockNumber() + 1, Ignored: ignored},
	})
}

// Finalize records a request in the finalized state.
func (z *Izar) Finalize(pubkey []byte, r *fsmpb.PQRequest) {
	z.Observe(&fsmpb.PQValidator{Pubkey: pubkey, Registered: r})
}

// Register builds a validator's key, and records it in the finalized state.
func (z *Izar) Register(pubkey []byte, thresholdETH uint32) {
	z.Build(pubkey)
	z.Finalize(pubkey, KeyRequest(pubkey, thresholdETH))
}

// Consolidate records a consolidation in the finalized state.
func (z *Izar) Consolidate(source, target []byte) {
	z.Finalize(source, &fsmpb.PQRequest{Target: target})
}
