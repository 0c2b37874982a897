//go:build !race

package server

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/crypto"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/node/ethereum/chaintest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/kubernetes/kubetest"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

const (
	// startEpoch is fixed, so that the record does not depend on the date. The operator sets the
	// cluster up in it, and the validators begin their duties in the next epoch.
	startEpoch = 100_000

	// The timers of the members begin this long after a full second. So no timer is due at the
	// limits of the recorded epoch, or together with a block or a duty.
	timerOffset = 300 * time.Millisecond
	// transferSlot is the slot of startEpoch in which the first member becomes the leader. That
	// starts its controllers at a fixed time, whereas elections take a random time.
	transferSlot = 16
)

type ordinarySetup struct {
	name, description string
	flags             []string
	hasCloud          bool
	// earlierEpochs is how many epochs the cluster runs before the recorded one.
	earlierEpochs uint64
}

// TestRequestsOfAnOrdinaryEpoch records all that three healthy servers ask of other programs.
func TestRequestsOfAnOrdinaryEpoch(t *testing.T) {
	t.Parallel()
	const pods = "three pods with 32 keys each, which sign at one member each;\n# "
	funding := crypto.PubkeyToAddress(chaintest.AccountKey(1).PublicKey).Hex()
	for _, setup := range []ordinarySetup{
		{
			name:          "deposits-and-cloud",
			description:   pods + "deposits are on, but none is due; one logical cloud",
			hasCloud:      true,
			earlierEpochs: 3,
			flags: []string{
				"--withdrawal-address", poolFeeRecipient, "--max-deposits-per-day", "10",
				"--funding-signer", "/unused.sock", "--funding-address", funding,
			},
		},
		{
			name:        "confirmed-attestations",
			description: pods + "--deposits off --confirm-attestations 2; a builder pays for one block",
			flags:       []string{"--deposits", "off", "--confirm-attestations", "2"},
			// The payments for a new pool's blocks are not checked at first.
			earlierEpochs: 4,
		},
	} {
		t.Run(setup.name, func(t *testing.T) {
			t.Parallel()
			outside := newOutsideAddresses(t)
			chaintest.InVirtualTime(t, func(t *testing.T, execution *chaintest.Chain) {
				// Some goroutines wait for a timer before they notice the shutdown.
				t.Cleanup(func() { <-time.After(rafttest.Patience) })
				record := recordEpoch(t, setup, outside, newOrdinaryChain(t, execution, startEpoch))
				record.compare(t, "testdata/requests-"+setup.name+".txt", setup.description)
			})
		})
	}
}

func recordEpoch(t *testing.T, setup ordinarySetup, outside outsideAddresses, chain *ordinaryChain) *requestRecord {
	t.Helper()
	const first = startEpoch * slotsPerEpoch
	recorded := first + setup.earlierEpochs*slotsPerEpoch
	end := recorded + slotsPerEpoch
	record := &requestRecord{
		from: chain.start(recorded), until: chain.start(end), counts: map[recordRow]*[ordinaryMembers]int{},
	}
	c := &ordinaryCluster{t: t, chain: chain, record: record, outside: outside, kubernetes: kubetest.NewSimulated(t)}
	var producing sync.WaitGroup
	defer producing.Wait()
	producing.Go(func() {
		for slot := uint64(first); slot < end && !t.Failed(); slot++ {
			chain.await(slot, blockArrival)
			chain.addBlock(slot)
		}
	})

	chain.await(first, timerOffset)
	stop := sync.OnceFunc(c.start(setup.flags))
	defer stop()
	chain.await(first+4, timerOffset)
	c.transfer(1)
	chain.await(first+5, timerOffset)
	pods := c.startPods(c.importKeys())
	if setup.hasCloud {
		c.createCloud()
	}
	require.Less(t, time.Now(), chain.start(first+transferSlot), "the setup takes too long")
	// One second more keeps the controllers from racing with the loops that began at the start.
	chain.await(first+transferSlot, timerOffset+time.Second)
	c.transfer(0)

	c.doDuties(pods, chain.dutiesFrom, end)
	chain.await(end, 0)
	c.requireHealthy()
	stop()
	// The handlers of watches record them when they end.
	<-time.After(time.Second)
	return record
}

func (c *ordinaryCluster) transfer(member int) {
	cluster, err := c.admin.ClusterOfLeader(c.t.Context())
	require.NoError(c.t, err)
	for _, n := range cluster.Nodes {
		if n.Raft == c.members[member].raft && n.ID != cluster.Leader {
			_, err = c.admin.Transfer(c.t.Context(), n.ID)
			require.NoError(c.t, err)
		}
	}
}

func (c *ordinaryCluster) requireHealthy() {
	cluster, err := c.admin.ClusterOfLeader(c.t.Context())
	require.NoError(c.t, err)
	require.Contains(c.t, cluster.Leader, c.members[0].name)
	overview, err := c.admin.Overview(c.t.Context())
	require.NoError(c.t, err)
	for _, item := range overview.Attention.Items {
		// The items about the cluster itself depend on the memory and processors of this machine.
		assert.Equal(c.t, wire.AreaCluster, item.Area, "%s: %s", item.Code, item.Text)
	}
	duties := overview.ChainDuties.Day
	require.Positive(c.t, duties.Attested)
	require.Positive(c.t, duties.Proposed)
	require.Zero(c.t, duties.PaymentUnknown)
}

// importKeys gives the cluster a seed and a pool of active validators. It returns their keys in the
// order of their indexes.
func (c *ordinaryCluster) importKeys() (keys []validator.PublicKey) {
	t := c.t
	status, err := c.admin.Seed(t.Context())
	require.NoError(t, err)
	sealed, err := status.Recipient.Seal(wire.SeedInfo(status.ClusterID), bytes.Repeat([]byte{1}, 64))
	require.NoError(t, err)
	require.NoError(t, c.admin.PutSeed(t.Context(), wire.SealedSeed{Recipient: status.Recipient, Sealed: sealed}))

	secrets := make([]*validator.SecretKey, ordinaryPods*slotsPerEpoch)
	for i := range secrets {
		secrets[i], err = validator.SecretKeyFromBytes(append(make([]byte, 31), byte(i+1)))
		require.NoError(t, err)
		key := secrets[i].PublicKey()
		keys = append(keys, key)
		for _, n := range c.chain.nodes {
			n.Stake(key[:], "active_ongoing")
		}
	}
	pool := c.admin.Pool("main")
	_, err = pool.Put(t.Context(), wire.PoolSpec{
		Payer: "external", WithdrawalAddress: poolFeeRecipient, FeeRecipient: poolFeeRecipient,
		Namespaces: []string{"validators"},
	})
	require.NoError(t, err)
	_, err = pool.ImportKeys(t.Context(), secrets, nil)
	require.NoError(t, err)
	imported, err := c.admin.AllKeys(t.Context())
	require.NoError(t, err)
	for _, key := range keys {
		stopped := wire.StoppedKey{Fence: imported[key].Fence, WithoutChainCheck: true}
		require.NoError(t, c.admin.ConfirmStoppedWith(t.Context(), key, stopped))
	}
	return keys
}

// ordinaryPod is a validator client that signs at one member.
type ordinaryPod struct {
	token, signer string
	keys          map[uint64]string // by validator index
}

func (c *ordinaryCluster) startPods(keys []validator.PublicKey) (pods []ordinaryPod) {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	for i := range ordinaryPods {
		pod := &core.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "validators", Name: fmt.Sprint("v-", i)},
			Spec:       core.PodSpec{ServiceAccountName: "validator"},
			Status:     core.PodStatus{Phase: core.PodRunning},
		}
		c.kubernetes.Add(pod)
		p := ordinaryPod{c.kubernetes.PodToken(pod, "keysteward"), c.members[i].signer, map[uint64]string{}}
		allocation, err := c.newClient(p.token).AllocateToSigner(ctx, client.AllocateOptions{
			Namespace: pod.Namespace, Pod: pod.Name, PodUID: string(pod.UID), Pool: "main", Keys: slotsPerEpoch,
		}, nil)
		require.NoError(c.t, err)
		for index, key := range keys {
			if slices.Contains(allocation.Keys, key.String()) {
				p.keys[uint64(index)] = key.String()
			}
		}
		pods = append(pods, p)
	}
	return pods
}

func (c *ordinaryCluster) createCloud() {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	succeeds := func(_ any, err error) {
		c.t.Helper()
		require.NoError(c.t, err)
	}
	one := wire.ObjectMetadata{Name: "one"}
	succeeds(c.admin.Projects().Create(ctx, wire.Project{Metadata: one}))
	succeeds(c.admin.ClusterProviders().Create(ctx, wire.ClusterProvider{Metadata: one}))
	succeeds(c.admin.KubernetesClusters("one").Register(ctx, one, c.kubeconfig()))
	succeeds(c.admin.LogicalClouds("one").Create(ctx, wire.LogicalCloud{
		Metadata: one, Spec: wire.LogicalCloudSpec{Namespace: "team", User: wire.CloudUser{UserName: "user"}},
	}))
	succeeds(c.admin.References("one", "one").Create(ctx, wire.ClusterReference{
		Metadata: one, Spec: wire.ClusterReferenceSpec{ClusterProvider: "one", Cluster: "one"},
	}))
	succeeds(c.admin.Permissions("one", "one").Create(ctx, wire.UserPermission{
		Metadata: one,
		Spec: wire.UserPermissionSpec{
			Namespace: "team", APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"list"},
		},
	}))
	succeeds(c.admin.Quotas("one", "one").Create(ctx, wire.ClusterQuota{
		Metadata: one, Spec: map[string]string{"pods": "10"},
	}))
	succeeds(c.admin.Act(ctx, "one", "one", client.Instantiate))
	succeeds(c.admin.AwaitKubeconfig(ctx, client.KubeconfigOptions{Project: "one", Cloud: "one"}, nil))
}

// doDuties has blocks signed when their slot begins, and attestations when they are due.
func (c *ordinaryCluster) doDuties(pods []ordinaryPod, from, until uint64) {
	for slot := from; slot < until; slot++ {
		c.chain.await(slot, 0)
		c.sign(pods, c.chain.proposer(slot), c.chain.proposal(slot))
		c.chain.await(slot, slotTime/3)
		for seat := range ordinaryPods {
			c.sign(pods, validatorOf(seat, slot), c.chain.attestation(slot))
		}
	}
}

// sign does nothing unless a pod has the validator with this index.
func (c *ordinaryCluster) sign(pods []ordinaryPod, index uint64, message string) {
	i := slices.IndexFunc(pods, func(p ordinaryPod) bool { return p.keys[index] != "" })
	if i < 0 {
		return
	}
	url := "http://" + pods[i].signer + "/api/v1/eth2/sign/" + pods[i].keys[index]
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodPost, url, strings.NewReader(message))
	require.NoError(c.t, err)
	request.Header.Set("Authorization", "Bearer "+pods[i].token)
	request.Header.Set("Content-Type", "application/json")
	answer, err := (&http.Transport{DialContext: dialInMemory, DisableKeepAlives: true}).RoundTrip(request)
	require.NoError(c.t, err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	require.NoError(c.t, err)
	require.Equal(c.t, http.StatusOK, answer.StatusCode, "%s", text)
}
