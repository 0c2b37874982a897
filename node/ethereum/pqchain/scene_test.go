package pqchain

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/binary"
	"math/big"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
	"github.com/keysteward/keysteward/node/ethereum/pq"
	"github.com/keysteward/keysteward/node/ethereum/statetest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// These are the accounts of two owners.
const (
	alice = 1
	bob   = 2
)

const statePath = "/debug/beacon/states/finalized"

// scene has a chain with the real contracts, a beacon node, and a cluster's state. A block's time
// is its number, and Heze begins with chaintest.BogotaBlock, which is the start of epoch 1.
type scene struct {
	*statetest.Cluster

	t      *testing.T
	chain  *chaintest.Chain
	beacon *beacontest.Node
	cfg    Config
	// contract gets the requests of [scene.send].
	contract common.Address

	controller *Controller
	reader     *reader
	session    *fsmtest.Session
	proposals  int
	validators int
	epoch      uint64
}

func newScene(t *testing.T, fork chaintest.Fork, changes ...func(*scene)) *scene {
	t.Helper()
	s := &scene{
		Cluster: statetest.NewCluster(t), t: t, chain: chaintest.NewChainAt(t, fork, chaintest.WithPQContracts),
		contract: chaintest.BogotaPQContract,
	}
	s.RaiseFeatureLevel()
	s.beacon = beacontest.Start(t, s.chain.Network())
	s.beacon.Set(func(n *beacontest.Node) {
		n.SlotsPerEpoch, n.GenesisTime = 4, chaintest.BogotaBlock-4
		n.Spec["SECONDS_PER_SLOT"] = "1"
		n.ScheduleHeze(1, chaintest.BogotaBlock)
	})
	s.cfg = Config{
		Network: s.chain.Network(), RPC: []string{s.chain.Front.URL}, Poll: time.Hour,
		Beacon:        &beaconapi.Config{URL: s.beacon.URL, Network: s.chain.Network(), Every: time.Nanosecond},
		SchedulesHeze: func() bool { return true },
	}
	for _, change := range changes {
		change(s)
	}
	s.newLeader()
	return s
}

func withFlag(s *scene) { s.cfg.Contract, s.contract = chaintest.PQContract, chaintest.PQContract }

func withoutExecution(s *scene) { s.cfg.RPC = nil }

// newLeader begins a session that remembers nothing.
func (s *scene) newLeader() {
	var err error
	s.controller, err = New(s.cfg)
	require.NoError(s.t, err)
	if nodes := s.controller.nodes; nodes != nil {
		s.t.Cleanup(nodes.Config.HTTP.CloseIdleConnections)
	}
	s.session = s.Begin()
	s.session.Before = func(*fsmpb.Command) bool {
		s.proposals++
		return true
	}
	s.reader = newReader(s.controller, s.session)
}

// run starts the controller, instead of single rounds.
func (s *scene) run() (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	running.Go(func() { assert.NoError(s.t, s.controller.Run(ctx, s.session)) })
	stop = func() {
		cancel()
		running.Wait()
	}
	s.t.Cleanup(stop)
	return stop
}

func (s *scene) try(d demand) error { return s.reader.round(s.t.Context(), d) }

func (s *scene) round() {
	s.t.Helper()
	require.NoError(s.t, s.try(routine))
	require.NoError(s.t, s.View().Check())
}

func (s *scene) refresh() {
	s.t.Helper()
	require.NoError(s.t, s.try(forOperator))
}

func credentialsOf(owner int) validator.Credentials {
	return validator.AddressCredentials(crypto.PubkeyToAddress(chaintest.AccountKey(owner).PublicKey))
}

func pubkeyOf(index int) []byte {
	hash := sha512.Sum384(binary.BigEndian.AppendUint32(nil, uint32(index)))
	return hash[:]
}

// foreign adds a validator to the beacon chain alone.
func (s *scene) foreign(owner int) []byte {
	pubkey := pubkeyOf(s.validators)
	s.validators++
	s.beacon.Stake(pubkey, "active_ongoing").Credentials = credentialsOf(owner)
	return pubkey
}

func (s *scene) ours(owner int) []byte {
	pubkey := s.foreign(owner)
	s.importKey(pubkey)
	return pubkey
}

func (s *scene) importKey(pubkey []byte) {
	v := s.beacon.Validators[validator.PublicKey(pubkey)]
	s.Must(fsmpb.NewCommand(&fsmpb.ImportKeys{Keys: []*fsmpb.ImportedKey{{Pubkey: pubkey, Sealed: []byte{1}}}}))
	s.Must(fsmpb.NewCommand(&fsmpb.ObserveValidators{Validators: []*fsmpb.Validator{{
		Pubkey: pubkey, Status: v.Status, Index: uint64(v.Index), Credentials: v.Credentials[:],
	}}}))
}

func (s *scene) setStatus(pubkey []byte, status string) {
	s.beacon.Set(func(n *beacontest.Node) {
		v := n.Validators[validator.PublicKey(pubkey)]
		v.Status, v.FinalStatus = status, status
	})
}

// register sends a real key of two leaves, which depends on the seed alone.
func (s *scene) register(owner int, pubkey []byte, seed byte) *fsmpb.PQRequest {
	s.t.Helper()
	secret, err := leanxmss.AccountSeedFromBytes(slices.Repeat([]byte{seed}, 32))
	require.NoError(s.t, err)
	built, err := leanxmss.Build(s.t.Context(), secret, leanxmss.Size{XMSS: 1, VRF: 1}, leanxmss.Options{})
	require.NoError(s.t, err)
	signer, err := leanxmss.NewSigner(secret, built.Key, built.XMSS)
	require.NoError(s.t, err)
	proof, err := signer.ProvePossession(chaintest.SimulatedChainID, [48]byte(pubkey), 0)
	require.NoError(s.t, err)
	r := &fsmpb.PQRequest{PublicKey: built.Key.PublicKey[:], VrfRoot: built.Key.VRFRoot[:], SweepThreshold: 300}
	s.chain.SendPQRequest(chaintest.AccountKey(owner), s.contract, pq.Calldata(pubkey, r, proof[:]))
	s.chain.Backend.Commit()
	return r
}

// queue sends a consolidation, but adds no block.
func (s *scene) queue(owner int, source, target []byte) *fsmpb.PQRequest {
	r := &fsmpb.PQRequest{Target: target}
	s.chain.SendPQRequest(chaintest.AccountKey(owner), s.contract, pq.Calldata(source, r, nil))
	return r
}

func (s *scene) consolidate(owner int, source, target []byte) *fsmpb.PQRequest {
	r := s.queue(owner, source, target)
	s.chain.Backend.Commit()
	return r
}

func (s *scene) head() uint64 { return s.chain.Head().Number.Uint64() }

func (s *scene) growTo(block uint64) {
	for s.head() < block {
		s.chain.Backend.Commit()
	}
}

// finalize makes all blocks so far final in both layers.
func (s *scene) finalize() {
	s.growTo((s.head()/32 + 1) * 32)
	s.finalizeBeacon(s.head())
}

// finalizeBeacon finalizes a further epoch, whose state has processed this block last.
func (s *scene) finalizeBeacon(block uint64) {
	s.t.Helper()
	header, err := s.chain.Client.HeaderByNumber(s.t.Context(), new(big.Int).SetUint64(block))
	require.NoError(s.t, err)
	logs := s.chain.PQLogs(s.contract)
	s.epoch++
	s.beacon.Set(func(n *beacontest.Node) { n.FinalizePQ(s.epoch, header, logs) })
}

func (s *scene) row(pubkey []byte) *fsmpb.PQValidator { return s.View().PQValidator(pubkey) }

func (s *scene) ignored(pubkey []byte) string { return s.row(pubkey).GetSent().GetIgnored() }

// requireRow checks a validator whose request is not ignored.
func (s *scene) requireRow(pubkey []byte, sent, registered *fsmpb.PQRequest) {
	s.t.Helper()
	row := s.row(pubkey)
	require.True(s.t, proto.Equal(sent, row.GetSent().GetRequest()), "sent: %v", row.GetSent())
	require.True(s.t, proto.Equal(registered, row.GetRegistered()), "registered: %v", row.GetRegistered())
	require.Empty(s.t, s.ignored(pubkey))
}

// stateReads returns how often the state was requested since the last call.
func (s *scene) stateReads() int { return len(s.beacon.Take(statePath)) }

// backUp returns a function that restores the present state.
func (s *scene) backUp() (restore func()) {
	var data bytes.Buffer
	_, err := s.View().WriteTo(&data)
	require.NoError(s.t, err)
	index := s.Index
	return func() {
		sum := sha256.Sum256(data.Bytes())
		s.Must(fsmpb.NewCommand(&fsmpb.StageRestore{RestoreId: "r", Data: data.Bytes()}))
		s.Must(fsmpb.NewCommand(&fsmpb.FinishRestore{
			RestoreId: "r", Sha256: sum[:], Index: index, ClusterId: "c", Force: true,
		}))
		s.newLeader()
	}
}
