package guards

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	signerapi "github.com/keysteward/keysteward/api/signer"
	"github.com/keysteward/keysteward/cluster/duties"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/beacontest"
	"github.com/keysteward/keysteward/node/ethereum/signer"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/test/nodetest"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

const (
	slotTime      = 12 * time.Second
	slotsPerEpoch = 4
	// firstSlot begins an epoch. Each test begins one second into it.
	firstSlot = 400
	// keyCount is how many keys the pod has. Their votes queue behind each other in the proxy, and
	// form batches.
	keyCount = 6
)

var quiet = slog.New(slog.DiscardHandler)

// cluster has three members, of which the last one leads. The pod ns/p has keyCount keys of the
// pool "own".
type cluster struct {
	*testing.T

	chain   duties.Chain
	members []*member
	keys    []string
	// token is an operator's, and so was expiredToken. Their hashes are in the file.
	token, expiredToken, hashesFile string
}

// member has a beacon node of its own.
type member struct {
	*signer.Signer

	node    *node.Node
	raft    raft.Server
	beacon  *beacontest.Node
	address string
	api     http.Handler
	// impostor answers in place of api, and refusal is returned in place of a signature.
	impostor atomic.Pointer[http.HandlerFunc]
	refusal  atomic.Pointer[error]
	asked    atomic.Int64
}

func (m *member) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPost {
		m.asked.Add(1)
	}
	if impostor := m.impostor.Load(); impostor != nil {
		(*impostor)(w, r)
		return
	}
	m.api.ServeHTTP(w, r)
}

func (m *member) replaceBy(impostor http.HandlerFunc) { m.impostor.Store(&impostor) }

func (m *member) Sign(
	ctx context.Context, by signer.Requester, k validator.PublicKey, msg *message.Message,
) (validator.Signature, error) {
	if err := m.refusal.Load(); err != nil {
		return validator.Signature{}, *err
	}
	return m.Signer.Sign(ctx, by, k, msg)
}

// counted returns how many requests the member has counted as failed, by reason.
func (m *member) counted() map[string]int64 {
	counts := map[string]int64{}
	_, refusals := m.Duties()
	for _, r := range refusals {
		counts[r.Reason] += r.Count
	}
	return counts
}

// withCluster runs a parallel subtest. Each member's beacon node is in the given state from the
// start.
func withCluster(t *testing.T, name string, mode confirm.Mode, states [3]beaconState, test func(*cluster)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		rafttest.Run(t, func(t *testing.T) {
			genesis := time.Now().Add(-(firstSlot - slotsPerEpoch) * slotTime)
			c := &cluster{T: t, chain: duties.Chain{
				GenesisTime: genesis.Unix(), GenesisValidatorsRoot: fmt.Sprintf("0x%064x", 0),
				SecondsPerSlot: int64(slotTime / time.Second), SlotsPerEpoch: slotsPerEpoch,
			}}
			c.createTokens()
			for _, state := range states {
				c.members = append(c.members, c.startMember(mode, state))
			}
			c.bootstrap()
			c.createKeys()
			c.goTo(firstSlot, time.Second)
			test(c)
		})
	})
}

func (c *cluster) goTo(slot int64, within time.Duration) {
	<-time.After(time.Until(c.chain.Start(slot).Add(within)))
}

func (c *cluster) createTokens() {
	var valid, expired string
	c.token, valid = access.NewToken()
	c.expiredToken, expired = access.NewToken()
	hashes, err := json.Marshal(map[string][]map[string]string{"tokens": {
		{"name": "valid", "role": "operator", "sha256": valid},
		{"name": "expired", "role": "operator", "sha256": expired, "expires": time.Now().Format(time.RFC3339)},
	}})
	require.NoError(c, err)
	c.hashesFile = c.file(hashes)
}

func (c *cluster) file(content []byte) string {
	name := filepath.Join(c.TempDir(), "file")
	require.NoError(c, os.WriteFile(name, content, 0o600))
	return name
}

func (c *cluster) startMember(mode confirm.Mode, state beaconState) *member {
	m := &member{beacon: c.newBeaconNode(state), address: rafttest.Address()}
	name := fmt.Sprint("n", len(c.members))
	link := rafttest.Link(c, rafttest.Address(), "", nil)
	opened := nodetest.OpenOn(c, link, node.Config{Name: name, MinFreeDisk: -1})
	m.node = opened.Node
	m.raft = opened.Server

	genesis := c.chain.Start(0)
	cfg := signer.Config{Node: m.node, Link: link, Keys: plainKeys{}}
	cfg.Chain = signer.Chain{GenesisTime: genesis, SecondsPerSlot: c.chain.SecondsPerSlot, SlotsPerEpoch: slotsPerEpoch}
	beaconAPI := beaconapi.Config{
		URL:     "http://beacon.test",
		Network: validator.Network{ChainID: 1},
		HTTP:    &http.Client{Transport: m.beacon},
	}
	var err error
	cfg.Confirmer, err = confirm.NewConfirmer(beaconAPI, confirm.Confirmation{Needed: 1, Mode: mode},
		genesis, slotTime, slotsPerEpoch)
	require.NoError(c, err)
	cfg.ForkVersions, err = confirm.NewForkVersions(beaconAPI, genesis, slotTime, slotsPerEpoch)
	require.NoError(c, err)
	m.Signer, err = signer.New(cfg)
	require.NoError(c, err)

	tokens, err := access.OpenTokens(c.hashesFile, nil)
	require.NoError(c, err)
	gate, err := access.NewGate(access.Config{Tokens: tokens}, m.node.View, prometheus.NewRegistry())
	require.NoError(c, err)
	m.api = signerapi.New(signerapi.Config{
		Signer:  m,
		Holders: gate.Holders(),
		Network: message.Network{SlotsPerEpoch: slotsPerEpoch},
		View:    m.node.View,
		Logger:  quiet,
	})

	var running sync.WaitGroup
	running.Go(func() { _ = m.Run(c.Context()) })
	c.Cleanup(running.Wait)
	peers := http.NewServeMux()
	for path, handler := range m.Handlers() {
		peers.Handle(path, handler)
	}
	c.serve(link.PeerListener(), peers)
	c.serve(rafttest.Listen(c, m.address), m)
	m.node.Start(node.ControllerFunc("shares", func(ctx context.Context, s *node.Session) error {
		return m.TrackPods(ctx, s)
	}))
	return m
}

func (c *cluster) serve(l net.Listener, handler http.Handler) {
	server := &http.Server{Handler: handler}
	go func() { _ = server.Serve(l) }()
	c.Cleanup(func() { _ = server.Close() })
}

func (c *cluster) leader() *node.Node { return c.members[2].node }

func (c *cluster) bootstrap() {
	require.NoError(c, c.leader().Bootstrap([]raft.Server{c.members[0].raft, c.members[1].raft, c.members[2].raft}))
	require.Eventually(c, c.leader().Leads, rafttest.Patience, 10*time.Millisecond)
	c.must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	c.must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("keyring")}))
}

func (c *cluster) must(cmd *fsmpb.Command) {
	c.Helper()
	_, err := c.leader().Propose(c.Context(), cmd)
	require.NoError(c, err)
}

// setRecipient creates or changes the pool "own", and returns its fee recipient.
func (c *cluster) setRecipient(filler byte) string {
	address := slices.Repeat([]byte{filler}, 20)
	c.must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "own", Settings: &fsmpb.PoolSettings{
		Namespaces:        []string{"ns"},
		External:          true,
		WithdrawalAddress: make([]byte, 20),
		AmountGwei:        1,
		FeeRecipient:      address,
	}}))
	return fmt.Sprintf("0x%x", address)
}

func (c *cluster) createKeys() {
	c.setRecipient(1)
	var imported []*fsmpb.ImportedKey
	for i := range byte(keyCount) {
		key := validator.PublicKey{1, i}
		imported = append(imported, &fsmpb.ImportedKey{Pubkey: key[:], Sealed: []byte{0, 0, 0, 1, 1}})
		c.keys = append(c.keys, key.String())
	}
	c.must(fsmpb.NewCommand(&fsmpb.ImportKeys{Pool: "own", Keys: imported}))
	var confirming sync.WaitGroup
	for _, k := range imported {
		stopped := &fsmpb.ConfirmStopped{
			Pubkey: k.GetPubkey(),
			Fence:  c.leader().View().Key(k.GetPubkey()).GetFence(),
			Proof:  &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		}
		confirming.Go(func() { c.must(fsmpb.NewCommand(stopped)) })
	}
	confirming.Wait()
	c.must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{
		Pod: &fsmpb.Pod{Namespace: "ns", Name: "p", Uid: "p"}, Pool: "own", Keys: keyCount,
	}))
}

// plainKeys is never sealed, and gives every key the same secret.
type plainKeys struct{}

func (plainKeys) Sealed() (string, bool) { return "", false }

func (plainKeys) Secrets(_ context.Context, keys []*fsmpb.Key) (secrets []*validator.SecretKey, _ error) {
	for range keys {
		secret, err := validator.SecretKeyFromBytes(append(make([]byte, 31), 1))
		if err != nil {
			return nil, err
		}
		secrets = append(secrets, secret)
	}
	return secrets, nil
}
