package facts

import (
	"cmp"
	"maps"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

// ChainEpochs has what the leaders' latest summaries say about each pool and pod, by epoch. A value
// is never modified; an update creates a new one.
type ChainEpochs map[int64]map[duty.Holder]ChainResult

// ChainResult is what the chain has recorded for a group of keys in one epoch.
type ChainResult struct {
	Attested, Missed, Blocks, LostBlocks, LostPayloads int32
	// Unlisted counts a pool's attestations by the pods for which the summary had no room. It is 0
	// if one of these pods missed an attestation.
	Unlisted int32
	// FailingFor is the number of epochs in a row, up to this one, that a failing key has missed.
	FailingFor int32
}

// rememberChain keeps the summaries of all members, since a former leader can have the summary of
// an epoch that this node has not seen.
func (r *Reports) rememberChain(reports map[string]MemberReport) {
	for _, report := range reports {
		s := report.Chain
		if s == nil || s.Epoch == 0 {
			continue
		}
		epoch := httpserver.Int(s.Epoch)
		if known := r.chainEpochs(); known[epoch] == nil {
			r.chain.Store(new(known.withSummary(epoch, s)))
		}
	}
}

func (r *Reports) chainEpochs() ChainEpochs {
	if r == nil || r.chain.Load() == nil {
		return nil
	}
	return *r.chain.Load()
}

func (c ChainEpochs) withSummary(epoch int64, s *watcher.Summary) ChainEpochs {
	results := make(map[duty.Holder]ChainResult)
	listed := make(map[string]duty.Counts)
	failingFor := make(map[string]int32)
	for _, g := range s.Pods {
		listed[g.Pool] = listed[g.Pool].Plus(g.Counts)
		failingFor[g.Pool] = max(failingFor[g.Pool], resultOfGroup(g).FailingFor)
		if g.Pod != "" {
			results[g.Holder] = resultOfGroup(g)
		}
	}
	for _, g := range s.Pools {
		r := resultOfGroup(g)
		r.FailingFor = max(r.FailingFor, failingFor[g.Pool])
		if g.MissedAttestations == listed[g.Pool].MissedAttestations {
			r.Unlisted = int32(g.Attested - listed[g.Pool].Attested) //nolint:gosec // they count keys
		}
		results[duty.Holder{Pool: g.Pool}] = r
	}
	next := ChainEpochs{epoch: results}
	maps.Copy(next, c)
	maps.DeleteFunc(next, func(e int64, _ map[duty.Holder]ChainResult) bool {
		return e <= epoch-duty.Kept
	})
	return next
}

//nolint:gosec // they count keys
func resultOfGroup(g duty.Group) ChainResult {
	failingFor := min(g.Failing, 1)
	for _, k := range cmp.Or(g.Missing, &duty.Missing{}).Keys {
		if k.IsFailing {
			failingFor = max(failingFor, k.Epochs)
		}
	}
	return ChainResult{
		Attested: int32(g.Attested), Missed: int32(g.MissedAttestations),
		Blocks: int32(g.Proposed), LostBlocks: int32(g.MissedProposals), LostPayloads: int32(g.LostPayloads),
		FailingFor: int32(failingFor),
	}
}
