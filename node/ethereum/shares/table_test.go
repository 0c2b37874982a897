package shares

import (
	"crypto/sha512"
	"fmt"
	"math"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

func testKeys(n int) [][]byte {
	keys := make([][]byte, n)
	for i := range keys {
		sum := sha512.Sum384(fmt.Append(nil, i))
		keys[i] = sum[:]
	}
	return keys
}

func testPods(n, nodes int, limit uint32) (pods []*fsmpb.PoolPod) {
	for i := range n {
		name := fmt.Sprint("pod-", i)
		pods = append(pods, &fsmpb.PoolPod{
			Pod: &fsmpb.Pod{Namespace: "ns", Name: name, Uid: name}, Node: strconv.Itoa(i % nodes), MaxKeys: limit,
		})
	}
	return pods
}

func TestEveryKeyHasItsCopies(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		keys := testKeys(rapid.IntRange(0, 60).Draw(t, "keys"))
		copies := rapid.IntRange(1, fsm.MaxCopies).Draw(t, "copies")
		n := rapid.IntRange(0, 7).Draw(t, "pods")
		nodes := rapid.IntRange(1, 4).Draw(t, "nodes")
		limit := rapid.Uint32Range(0, 20).Draw(t, "limit")
		table := assignKeys(keys, testPods(n, nodes, limit), copies, nil)
		unserved := 0
		for _, key := range keys {
			pods := map[podID]bool{}
			nodeNames := map[string]bool{}
			for _, owner := range table.owners[validator.PublicKey(key)] {
				if owner > 0 {
					m := table.ready[owner-1]
					require.False(t, pods[podIDOf(m.GetPod())], "twice on one pod")
					require.Contains(t, table.shares[podIDOf(m.GetPod())], key)
					pods[podIDOf(m.GetPod())] = true
					nodeNames[m.GetNode()] = true
				}
			}
			if len(pods) == 0 {
				unserved++
			}
			if limit == 0 {
				require.Len(t, pods, min(copies, n))
				require.Len(t, nodeNames, min(copies, n, nodes))
			}
		}
		for _, share := range table.shares {
			require.True(t, limit == 0 || len(share) <= int(limit))
		}
		if limit > 0 {
			require.Equal(t, max(0, len(keys)-n*int(limit)), unserved, "first copies come before second ones")
		}
	})
}

func TestSharesAreEvenAndMoveLittle(t *testing.T) {
	t.Parallel()
	const pods = 100
	keys := testKeys(100_000)
	for copies := 1; copies <= 2; copies++ {
		all := testPods(pods+1, 10, 0)
		before := assignKeys(keys, all[:pods], copies, nil)
		after := assignKeys(keys, all, copies, nil)
		mean := float64(copies*len(keys)) / pods
		moved := 0
		farthest := 0.0
		for id, share := range after.shares {
			if old := before.shares[id]; old != nil {
				farthest = max(farthest, math.Abs(float64(len(old))/mean-1))
			}
			for _, key := range share {
				if !before.assigns(id, validator.PublicKey(key)) {
					moved++
				}
			}
		}
		necessary := float64(copies*len(keys)) / (pods + 1)
		t.Logf("%d copies: shares differ by up to %.1f %%, %.2f times the necessary keys move",
			copies, 100*farthest, float64(moved)/necessary)
		require.Less(t, farthest, 0.15)
		require.Less(t, float64(moved), 1.5*necessary)
	}
}

// The copies of a key are in as many groups as possible, with and without the pods that have
// failed.
func TestExtraCopiesAndGroups(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		keys := testKeys(30)
		copies := rapid.IntRange(1, fsm.MaxCopies).Draw(t, "copies")
		limit := rapid.Uint32Range(0, 1).Draw(t, "limited") * 12
		pods := testPods(rapid.IntRange(1, 7).Draw(t, "pods"), 3, limit)
		groups := []string{"a", "b", "c"}
		for _, m := range pods {
			m.Group = rapid.SampledFrom(groups).Draw(t, "group")
		}
		before := assignKeys(keys, pods, copies, groups)
		faultlessGroups := map[string]bool{}
		healthy := 0
		for _, m := range pods {
			if rapid.Bool().Draw(t, "failed") {
				m.Work = fsmpb.PoolPod_WORK_FAILED
				continue
			}
			faultlessGroups[m.GetGroup()] = true
			healthy++
		}
		after := assignKeys(keys, pods, copies, groups)
		for id, share := range after.shares {
			require.Equal(t, len(before.shares[id]), after.ownCount[id])
			require.Subset(t, share, before.shares[id], "a failure takes no key away")
			require.True(t, limit == 0 || len(share) <= int(limit))
		}
		for _, key := range keys {
			seats := after.responsiblePods(validator.PublicKey(key))
			inGroups := map[string]bool{}
			for _, position := range seats {
				inGroups[pods[position].GetGroup()] = true
			}
			if limit == 0 {
				require.Len(t, seats, min(copies, healthy))
				require.Len(t, inGroups, min(copies, len(faultlessGroups)))
			}
		}
	})
}

// Members of different versions must compute the same shares.
func TestSharesMatchTheReleasedAlgorithm(t *testing.T) {
	t.Parallel()
	keys := testKeys(12)
	table := assignKeys(keys, testPods(5, 3, 6), 2, nil)
	got := []byte(nil)
	for _, key := range keys {
		owners := table.owners[validator.PublicKey(key)]
		got = fmt.Appendf(got, "%d%d ", owners[0], owners[1])
	}
	require.Equal(t, "21 13 51 43 51 13 53 24 13 43 24 54 ", string(got))
}
