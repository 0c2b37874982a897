package guards

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/keysteward/keysteward/client/signerproxy"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/ethereum/shares"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	lostSlot = firstSlot + slotsPerEpoch
	nextSlot = lostSlot + slotsPerEpoch
	twinWait = 500 * time.Millisecond
)

// joinPool starts a pod that signs through one member. The leader takes it for a pod that attests
// with all its keys.
func (c *cluster) joinPool(name string, m *member) pod {
	id := &fsmpb.Pod{Namespace: "ns", Name: name, Uid: name}
	var reporting sync.WaitGroup
	c.Cleanup(reporting.Wait)
	reporting.Go(func() {
		var share shares.Share
		for sleep.For(c.Context(), time.Second) == nil {
			r := &shares.Report{
				Pool:          "own",
				Pod:           id,
				State:         shares.Up,
				Loaded:        share.Keys,
				LoadedVersion: share.ShareVersion,
			}
			share, _ = m.Share(c.Context(), r)
			epoch := uint64(time.Since(c.chain.Start(0)) / slotTime / slotsPerEpoch)
			_ = c.members[2].Shares().RecordAnswers([]shares.Answers{
				{Pod: id, Kind: shares.Attestation, Epoch: epoch, Keys: share.Keys},
			})
		}
	})
	return c.pod(func(cfg *signerproxy.Config) {
		cfg.Pod = name
		cfg.PodUID = name
		cfg.Client.Servers = []string{"http://" + m.address}
	})
}

// callWithJSON calls a function whose parameter has an internal type.
func callWithJSON[T any](c *cluster, call func(*T), text string) {
	value := new(T)
	require.NoError(c, json.Unmarshal([]byte(text), value))
	call(value)
}

// afterLostBlock returns at the start of nextSlot.
func (c *cluster) afterLostBlock(through *member) (loser, twin pod) {
	settings := proto.CloneOf(c.leader().View().Pool("own").GetSettings())
	settings.Copies = 2
	c.must(fsmpb.NewCommand(&fsmpb.PutPool{Name: "own", Settings: settings}))
	loser = c.joinPool("loser", through)
	twin = c.joinPool("twin", c.members[1])
	c.goTo(lostSlot, 0)
	require.Less(c, loser.timeToSign(c.chain.Block(lostSlot, 1)), twinWait/2)
	c.goTo(nextSlot, 0)
	const lost = `{"Number": %d, "Proposals": [{"Slot": %d, "Key": %q, "Outcome": 2}]}`
	callWithJSON(c, c.members[2].Shares().RecordChain, fmt.Sprintf(lost, lostSlot/slotsPerEpoch, lostSlot, c.keys[0]))
	return loser, twin
}

// timeToSign returns the simulated time until the signature.
func (p pod) timeToSign(request []byte) time.Duration {
	p.Helper()
	began := time.Now()
	p.mustSign(request)
	return time.Since(began)
}

func TestBlockWaitsForATwinAndIsStillSigned(t *testing.T) {
	t.Parallel()
	for name, index := range map[string]int{"at a follower": 0, "at the leader": 2} {
		withCluster(t, name, confirm.Warn, [3]beaconState{}, func(c *cluster) {
			loser, twin := c.afterLostBlock(c.members[index])
			answered := make(chan *httptest.ResponseRecorder, 1)
			go func() { answered <- loser.sign(c.chain.Block(nextSlot, 1)) }()
			c.goTo(nextSlot, twinWait/2)
			require.Equal(c, http.StatusOK,
				loser.signWith(c.keys[1], c.chain.Block(nextSlot, 1)).Code, "other requests pass")
			twin.mustSign(c.chain.Block(nextSlot, 2))
			require.Equal(c, http.StatusPreconditionFailed, (<-answered).Code)

			c.goTo(nextSlot+1, 0)
			alone := loser.timeToSign(c.chain.Block(nextSlot+1, 1))
			require.Equal(c, twinWait, alone.Truncate(twinWait/2))

			c.goTo(nextSlot+2, 2*time.Second)
			require.Less(c, loser.timeToSign(c.chain.Block(nextSlot+2, 1)), twinWait/2,
				"a late block has no time to spare")
		})
	}
}
