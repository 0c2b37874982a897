package signer

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/fsm/fsmtest"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/ethereum/signer/message"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ratelimit"
	"github.com/keysteward/keysteward/node/test/nodetest"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// presentSlot stays the slot of a test, because a slot lasts an hour.
const presentSlot = 3200

// sameSecret gives every key the same secret.
type sameSecret struct{}

func (sameSecret) Sealed() (string, bool) { return "", false }

func (sameSecret) Secrets(context.Context, []*fsmpb.Key) ([]*validator.SecretKey, error) {
	secret, err := validator.SecretKeyFromBytes(append(make([]byte, 31), 1))
	return []*validator.SecretKey{secret}, err
}

// cluster is a real node with its signer. It has two keys in the default pool, and the shared pool
// "shared" without keys.
type cluster struct {
	*Signer

	t *testing.T
}

func newCluster(t *testing.T, changes ...func(*Config)) cluster {
	t.Helper()
	n := nodetest.Open(t, node.Config{HeartbeatTimeout: node.DefaultHeartbeatTimeout, TickInterval: time.Hour})
	cfg := Config{Node: n.Node, Link: n.Link, Keys: sameSecret{}, Timeout: rafttest.Patience, Chain: Chain{
		GenesisTime: time.Now().Add(-presentSlot * time.Hour), SecondsPerSlot: 3600, SlotsPerEpoch: 32,
	}}
	for _, change := range changes {
		change(&cfg)
	}
	s, err := New(cfg)
	require.NoError(t, err)
	var running sync.WaitGroup
	running.Go(func() { _ = s.Run(t.Context()) })
	t.Cleanup(running.Wait)
	n.Start(node.ControllerFunc("shares", func(ctx context.Context, session *node.Session) error {
		return s.TrackPods(ctx, session)
	}))
	require.NoError(t, n.Bootstrap([]raft.Server{n.Server}))
	require.Eventually(t, n.Leads, rafttest.Patience, time.Millisecond)
	c := cluster{s, t}
	c.must(fsmpb.NewCommand(&fsmpb.RaiseFeatureLevel{Level: fsm.FeatureLevel}))
	c.must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("keyring")}))
	c.must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "shared", Settings: &fsmpb.PoolSettings{
		Namespaces: []string{"ns"}, External: true, WithdrawalAddress: make([]byte, 20), AmountGwei: 1, Copies: 1,
	}}))
	for i := range 2 {
		key := keyNumber(i)
		c.must(fsmpb.NewCommand(&fsmpb.ImportKeys{
			Keys: []*fsmpb.ImportedKey{{Pubkey: key[:], Sealed: []byte{0, 0, 0, 1, 1}}},
		}))
		c.must(fsmpb.NewCommand(&fsmpb.ConfirmStopped{
			Pubkey: key[:],
			Fence:  n.View().Key(key[:]).GetFence(),
			Proof:  &fsmpb.Proof{Kind: fsmpb.Proof_KIND_OPERATOR},
		}))
	}
	return c
}

func (c cluster) must(cmd *fsmpb.Command) {
	c.t.Helper()
	_, err := c.node.Propose(c.t.Context(), cmd)
	require.NoError(c.t, err)
}

func (c cluster) entries() uint64 { return c.node.Status().CommitIndex }

func requester(name, uid string) Requester {
	return Requester{Pod: &fsmpb.Pod{Namespace: "ns", Name: name, Uid: uid}, Credential: name}
}

// allocate gives the pod one key.
func (c cluster) allocate(by Requester) validator.PublicKey {
	c.t.Helper()
	c.must(fsmpb.NewCommand(&fsmpb.AllocateToSigner{Pod: by.Pod, Keys: 1}))
	return c.PublicKeys(by.Pod)[0]
}

// attest returns the reason for a refusal, or "" if the attestation is signed.
func (c cluster) attest(by Requester, key validator.PublicKey, a message.Attestation, root byte) string {
	_, err := c.Sign(c.t.Context(), by, key, &message.Message{
		Type:        message.TypeAttestation,
		Attestation: &a,
		Root:        [32]byte{root},
	})
	if err != nil {
		return ReasonOf(err)
	}
	return ""
}

var (
	thisEpoch = message.Attestation{Slot: presentSlot, Source: 99, Target: 100}
	nextEpoch = message.Attestation{Slot: presentSlot + 32, Source: 100, Target: 101}
)

// signNextEpoch first sets the watermark of an imported key, which covers the epoch of its first
// request.
func (c cluster) signNextEpoch(by Requester, key validator.PublicKey) {
	c.t.Helper()
	require.Equal(c.t, "low-watermark", c.attest(by, key, thisEpoch, 0))
	require.Empty(c.t, c.attest(by, key, nextEpoch, 0))
}

func TestRequestsForKeysOfOthersNeverReachTheLog(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	held := c.allocate(requester("honest", "1"))
	before := c.entries()
	for i, key := range []validator.PublicKey{held, keyNumber(0), keyNumber(1), keyNumber(2)} {
		require.Contains(t, []string{"not-holder", "unknown-key"},
			c.attest(requester("flood", strconv.Itoa(i)), key, nextEpoch, 1))
	}
	require.Equal(t, before, c.entries())
}

func TestNodeCatchesUpBeforeItRefusesANewHolder(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.allocate(requester("first", "1"))
	by := requester("second", "2")
	c.updates = newAccessBatcher(func(context.Context, *fsmpb.KeysOfPod) (leaderResponse, error) {
		c.allocate(by) //nolint:contextcheck // it uses the test's context
		return leaderResponse{}, nil
	})
	c.signNextEpoch(by, keyNumber(1))
}

func TestOnlyTheFirstRefusalForAnOwnKeyReachesTheLog(t *testing.T) {
	t.Parallel()
	signed := cluster.signNextEpoch
	paused := func(c cluster, _ Requester, key validator.PublicKey) {
		c.must(fsmpb.NewCommand(&fsmpb.PauseSigning{
			Reason: "test", Targets: []*fsmpb.PauseTarget{{Scope: fsmpb.PauseTarget_SCOPE_KEY, Name: key.String()}},
		}))
	}
	for name, test := range map[string]struct {
		prepare func(cluster, Requester, validator.PublicKey)
		asked   message.Attestation
	}{
		"conflict":                  {signed, nextEpoch},
		"source after target":       {signed, message.Attestation{Slot: presentSlot, Source: 200, Target: 100}},
		"target of another slot":    {signed, message.Attestation{Slot: presentSlot, Source: 200, Target: 300}},
		"paused":                    {paused, nextEpoch},
		"below the watermark":       {nil, thisEpoch},
		"old slot, unknown history": {nil, message.Attestation{Slot: 32, Target: 1}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(t)
			by := requester("flood", "1")
			key := c.allocate(by)
			if test.prepare != nil {
				test.prepare(c, by, key)
			}
			reason := c.attest(by, key, test.asked, 1)
			require.NotEmpty(t, reason)
			before := c.entries()
			require.Equal(t, reason, c.attest(by, key, test.asked, 2))
			require.Equal(t, before, c.entries())
		})
	}
}

func TestCredentialAtItsLimitDelaysOnlyItself(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	flood := requester("flood", "1")
	honest := requester("honest", "2")
	key := c.allocate(flood)
	for range votesPerCredential {
		_, err := c.votes.slots.Enter(t.Context(), flood.Credential)
		require.NoError(t, err)
	}
	c.signNextEpoch(honest, c.allocate(honest))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := c.Sign(ctx, flood, key, &message.Message{Type: message.TypeAttestation, Attestation: &nextEpoch})
	require.Equal(t, "too-many-decisions", ReasonOf(err))
}

func (c cluster) report(by Requester, state string, mustNotJoin bool) error {
	_, err := c.Share(c.t.Context(), &shares.Report{
		Pool:        "shared",
		State:       state,
		Pod:         by.Pod,
		Caller:      &fsmpb.Caller{Name: "t", Credential: by.Credential},
		MustNotJoin: mustNotJoin,
	})
	return err
}

func TestSharedPoolHasOnePodPerName(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	var joining sync.WaitGroup
	for i := range 10 {
		joining.Go(func() { _ = c.report(requester("flood", strconv.Itoa(i)), shares.Up, false) })
	}
	joining.Wait()
	require.Len(t, slices.Collect(c.node.View().AllPoolPods()), 1)
}

func TestPodWithoutFreshReviewDoesNotJoin(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	by := requester("pod", "1")
	require.ErrorIs(t, c.report(by, shares.Up, true), ErrRefused)
	require.NoError(t, c.report(by, shares.Up, false))
	require.NoError(t, c.report(by, shares.Up, true), "it has joined")
}

func TestJoinsAreLimitedForEachPodName(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	var err error
	for i := 0; err == nil && i < 5*changesBurst; i++ {
		by := requester("flood", strconv.Itoa(i))
		err = c.report(by, shares.Up, false)
		if err == nil {
			err = c.report(by, shares.Left, false)
		}
	}
	require.Equal(t, "too-many-changes", ReasonOf(err))
	for i := range 100 {
		by := requester(fmt.Sprint("web-", i), strconv.Itoa(1000+i))
		by.Credential = "flood"
		require.NoError(t, c.report(by, shares.Up, false), "other pods with the same token")
	}
}

func TestReportsDuringARestoreUseUpNoLimit(t *testing.T) {
	t.Parallel()
	state := fsmtest.New("c")
	state.RaiseFeatureLevel()
	state.Must(fsmpb.NewCommand(&fsmpb.InstallKeyring{Sealed: []byte("keyring")}))
	var backup bytes.Buffer
	_, err := state.View().WriteTo(&backup)
	require.NoError(t, err)
	sum := sha256.Sum256(backup.Bytes())
	finish := &fsmpb.FinishRestore{
		RestoreId: "r",
		Sha256:    sum[:],
		Index:     state.View().Meta().GetAppliedIndex(),
		ClusterId: "c",
		Force:     true,
	}
	state.Must(fsmpb.NewCommand(&fsmpb.StageRestore{RestoreId: "r", Data: backup.Bytes()}))
	state.Must(fsmpb.NewCommand(finish))
	session := limitedSession{state.Begin(), ratelimit.NewPods(changesPerSecond, changesBurst, changingPods)}
	join := &fsmpb.SetPoolPod{
		Pool: "shared",
		Pod:  &fsmpb.PoolPod{Pod: requester("pod", "1").Pod, State: fsmpb.PoolPod_STATE_READY},
	}
	for range 5 * changesBurst {
		_, err := session.Propose(t.Context(), &fsmpb.Command{Caller: &fsmpb.Caller{}, Body: fsmpb.BodyOf(join)})
		require.Equal(t, "restore-unconfirmed", ReasonOf(err))
	}
}
