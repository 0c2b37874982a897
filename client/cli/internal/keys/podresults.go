package keys

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

const unknownResult = "unknown"

// resultRows shows what the pods of a shared pool have achieved.
func resultRows(g *kit.Grid, pods []wire.PoolPod) {
	if len(pods) == 0 {
		return
	}
	g.Note("")
	pods = slices.DeleteFunc(slices.Clone(pods), func(p wire.PoolPod) bool { return p.Results == nil })
	if len(pods) == 0 {
		g.Note("The pods' results are unknown: the leader is new, or runs an older version.")
		return
	}
	g.Header("POD", "FAULTS", "SOLE KEYS", "KEYS IN USE", "BLOCKS ASKED", "LANDED", "SYNC ASKED", "RIGHT VOTES")
	knowsChain := slices.ContainsFunc(pods, hasChainResults)
	if !knowsChain {
		for _, title := range []string{"KEYS IN USE", "BLOCKS ASKED", "LANDED", "SYNC ASKED", "RIGHT VOTES"} {
			g.OmitIfAll(title, unknownResult)
		}
	}
	for _, pod := range pods {
		r := pod.Results
		inUse := unknownResult
		if r.KeysInUse != nil {
			inUse = strconv.FormatInt(*r.KeysInUse, 10)
		}
		g.Row(pod.Namespace+"/"+pod.Pod, faultsOf(r), r.SoleKeys, inUse, partOf(r.BlocksAsked, r.BlocksDue),
			partOf(r.BlocksLanded, r.BlocksSigned), partOf(r.SyncAsked, r.SyncDue), partOf(r.Votes-r.WrongHead-r.WrongTarget, r.Votes))
	}
	if knowsChain {
		g.Note("Results begin again when the leader changes. A pod without a landed block may be losing them.")
	} else {
		g.Note("No results from the chain yet. With the servers' --beacon-api, this table shows whether blocks land and votes are right.")
	}
	if slices.ContainsFunc(pods, func(p wire.PoolPod) bool { return p.Results.SoleKeys > 0 }) {
		g.Note("No other pod serves a pod's sole keys as well. Before you stop it, make sure that a pod without faults can take them.")
	}
}

func hasChainResults(p wire.PoolPod) bool {
	return p.Results.BlocksDue+p.Results.SyncDue+p.Results.Votes > 0
}

func faultsOf(r *wire.PodResults) string {
	none := "not known yet"
	if r.BlocksLanded > 0 {
		none = "none known"
	}
	faults := cmp.Or(strings.Join(r.Faults, ", "), none)
	if r.GoesLast {
		faults += "; goes last"
	}
	return faults
}

func partOf(part, all int64) string {
	if all == 0 {
		return unknownResult
	}
	return fmt.Sprintf("%d of %d", part, all)
}
