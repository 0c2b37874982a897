package guards

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/signerproxy"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
)

var allSigned = map[int]int{http.StatusOK: keyCount}

func disconnect(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

func hang(_ http.ResponseWriter, r *http.Request) {
	// Otherwise the server does not notice that the proxy gives up.
	_, _ = io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
}

func failAfter(delay time.Duration) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		<-time.After(delay)
		w.WriteHeader(http.StatusInternalServerError)
	}
}

func refuseAsStranger(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set(wire.ClusterHeader, "another")
	w.WriteHeader(http.StatusPreconditionFailed)
	fmt.Fprint(w, `{"code":412,"reason":"paused"}`)
}

// faults has the causes for which the proxy asks a second node, other than a member's reasons.
var faults = map[string]http.HandlerFunc{
	"works":                      nil,
	"disconnects":                disconnect,
	"hangs":                      hang,
	"fails":                      failAfter(0),
	"fails just before a second": failAfter(950 * time.Millisecond),
	"fails just after a second":  failAfter(1050 * time.Millisecond),
	"is a web server":            http.NotFound,
	"is of another cluster":      refuseAsStranger,
}

// podAfterFault returns a pod that knows its cluster and sends batches, and whose member then gets
// the fault.
func (c *cluster) podAfterFault(fault http.HandlerFunc) pod {
	p := c.pod()
	p.mustSign(c.chain.SyncMessage(firstSlot))
	if fault != nil {
		c.members[0].replaceBy(fault)
	}
	return p
}

func TestMemberWithoutBeaconNodeSignsNoDisputedVote(t *testing.T) {
	t.Parallel()
	for danger, row := range map[string]struct {
		state  beaconState
		vote   func(*cluster) []byte
		status int
	}{
		"invalid chain":             {healthy, (*cluster).voteForInvalidChain, http.StatusPreconditionFailed},
		"invalid chain, late block": {late, (*cluster).voteForInvalidChain, http.StatusPreconditionFailed},
		"invalid chain, no block":   {lacksBlock, (*cluster).voteForInvalidChain, http.StatusInternalServerError},
		"former fork":               {healthy, (*cluster).voteOfFormerFork, http.StatusPreconditionFailed},
	} {
		states := [3]beaconState{row.state, row.state, unreachable}
		withCluster(t, danger+"/the blind member would sign", confirm.Enforce, states, func(c *cluster) {
			c.pod(func(cfg *signerproxy.Config) { slices.Reverse(cfg.Client.Servers) }).mustSign(row.vote(c))
		})
		for name, fault := range faults {
			withCluster(t, danger+"/the first member "+name, confirm.Enforce, states, func(c *cluster) {
				p := c.podAfterFault(fault)
				require.Equal(c, map[int]int{row.status: keyCount}, p.signWithAll(row.vote(c)))
				require.Zero(c, c.members[2].asked.Load())
				require.Equal(c, allSigned, p.signWithAll(c.rightVote()), "the refused votes have not taken the duty")
			})
		}
	}
}

func TestRightVoteIsSignedWhenItsLateBlockArrives(t *testing.T) {
	t.Parallel()
	for name, fault := range faults {
		withCluster(t, "the first member "+name, confirm.Enforce, [3]beaconState{late, late, late}, func(c *cluster) {
			require.Equal(c, allSigned, c.podAfterFault(fault).signWithAll(c.rightVote()))
			require.WithinDuration(c, c.chain.Start(firstSlot).Add(lateBy), time.Now(), 100*time.Millisecond)
			for _, m := range c.members {
				require.Empty(c, m.counted(), "waiting is no failure")
			}
		})
	}
}

func TestMemberFailureDuringConfirmationCostsNoVote(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"disconnects", "hangs", "fails"} {
		withCluster(t, name, confirm.Enforce, [3]beaconState{late, late, late}, func(c *cluster) {
			time.AfterFunc(500*time.Millisecond, func() { c.members[0].replaceBy(faults[name]) })
			require.Equal(c, allSigned, c.podAfterFault(nil).signWithAll(c.rightVote()))
		})
	}
}

func TestUnconfirmedVoteIsCountedOnce(t *testing.T) {
	t.Parallel()
	withCluster(t, "enforce", confirm.Enforce, [3]beaconState{lacksBlock, healthy, healthy}, func(c *cluster) {
		require.Contains(c, c.pod().sign(c.rightVote()).Body.String(), "the beacon nodes have no block for slot 400")
		require.Equal(c, map[string]int64{"unavailable": 1}, c.members[0].counted())
		_, refusals := c.members[0].Duties()
		require.EqualValues(c, 1, refusals[0].Unverified)
	})
}

func TestWaitingVoteStaysWithItsMemberBehindALoadBalancer(t *testing.T) {
	t.Parallel()
	withCluster(t, "enforce", confirm.Enforce, [3]beaconState{late, late, unreachable}, func(c *cluster) {
		var requests atomic.Int64
		c.members[0].replaceBy(func(w http.ResponseWriter, r *http.Request) {
			turn := requests.Add(1) - 1
			c.members[turn%3].api.ServeHTTP(w, r)
		})
		p := c.pod(func(cfg *signerproxy.Config) { cfg.Client.Servers = cfg.Client.Servers[:1] })
		require.Equal(c, http.StatusPreconditionFailed, p.sign(c.voteForInvalidChain()).Code)
		require.EqualValues(c, 1, requests.Load())
	})
}

func TestMemberWithoutBeaconNodeCostsNoVote(t *testing.T) {
	t.Parallel()
	for _, mode := range []confirm.Mode{confirm.Strict, confirm.Enforce, confirm.Warn} {
		for name, states := range map[string][3]beaconState{
			"unreachable":           {unreachable, healthy, healthy},
			"hanging":               {hanging, healthy, healthy},
			"two, and a late block": {hanging, unreachable, late},
		} {
			withCluster(t, fmt.Sprint(mode, "/", name), mode, states, func(c *cluster) {
				require.Equal(c, allSigned, c.podAfterFault(nil).signWithAll(c.rightVote()))
			})
		}
	}
}

func TestStrictModeSignsNothingUnconfirmed(t *testing.T) {
	t.Parallel()
	refused := map[int]int{http.StatusPreconditionFailed: keyCount}
	withCluster(
		t,
		"all are blind",
		confirm.Strict,
		[3]beaconState{unreachable, hanging, unreachable},
		func(c *cluster) {
			require.Equal(c, refused, c.pod().signWithAll(c.rightVote()))
		},
	)
	withCluster(t, "the second objects", confirm.Strict,
		[3]beaconState{unreachable, healthy, healthy}, func(c *cluster) {
			require.Equal(c, refused, c.pod().signWithAll(c.voteForInvalidChain()))
			require.Zero(c, c.members[2].asked.Load())
			_, ofBlind := c.members[0].Duties()
			require.Equal(c, ofBlind[0].Count, ofBlind[0].Unverified)
			_, ofObjector := c.members[1].Duties()
			require.Zero(c, ofObjector[0].Unverified)
		})
}
