package overview

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/epochs"
)

// chainEpochs has what the leaders' latest summaries say about each pool and pod, by epoch. A value
// is never modified; an update creates a new one.
type chainEpochs map[int64]map[epochs.Holder]chainResult

// chainResult is what the chain has recorded for a group of keys in one epoch.
type chainResult struct {
	attested, missed, blocks, lostBlocks int32
	// unlisted counts a pool's attestations by the pods for which the summary had no room. It is 0
	// if one of these pods missed an attestation.
	unlisted int32
	// failingFor is the number of epochs in a row, up to this one, that a failing key has missed.
	failingFor int32
}

// rememberChain keeps the summaries of all members, since a former leader can have the summary of
// an epoch that this node has not seen.
func (r *Reports) rememberChain(reports map[string]receivedReport) {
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

func (r *Reports) chainEpochs() chainEpochs {
	if r == nil || r.chain.Load() == nil {
		return nil
	}
	return *r.chain.Load()
}

func (c chainEpochs) withSummary(epoch int64, s *beacon.Summary) chainEpochs {
	results := make(map[epochs.Holder]chainResult)
	listed := make(map[string]beacon.Counts)
	failingFor := make(map[string]int32)
	for _, g := range s.Pods {
		listed[g.Pool] = listed[g.Pool].Plus(g.Counts)
		failingFor[g.Pool] = max(failingFor[g.Pool], resultOfGroup(g).failingFor)
		if g.Pod != "" {
			results[epochs.Holder(g.Holder)] = resultOfGroup(g)
		}
	}
	for _, g := range s.Pools {
		r := resultOfGroup(g)
		r.failingFor = max(r.failingFor, failingFor[g.Pool])
		if g.MissedAttestations == listed[g.Pool].MissedAttestations {
			r.unlisted = int32(g.Attested - listed[g.Pool].Attested) //nolint:gosec // they count keys
		}
		results[epochs.Holder{Pool: g.Pool}] = r
	}
	next := chainEpochs{epoch: results}
	maps.Copy(next, c)
	maps.DeleteFunc(next, func(e int64, _ map[epochs.Holder]chainResult) bool {
		return e <= epoch-epochs.Kept
	})
	return next
}

//nolint:gosec // they count keys
func resultOfGroup(g beacon.Group) chainResult {
	failingFor := min(g.Failing, 1)
	for _, k := range cmp.Or(g.Missing, &beacon.Missing{}).Keys {
		if k.IsFailing {
			failingFor = max(failingFor, k.Epochs)
		}
	}
	return chainResult{
		attested: int32(g.Attested), missed: int32(g.MissedAttestations),
		blocks: int32(g.Proposed), lostBlocks: int32(g.MissedProposals), failingFor: int32(failingFor),
	}
}

// perKey derives the result of a single key from its pod's result. That is possible only if all
// keys attested or all missed. Otherwise it returns the zero value.
func (r chainResult) perKey(keys int) chainResult {
	switch {
	case r.missed == 0 && int(r.attested) >= keys:
		return chainResult{attested: 1}
	case r.attested == 0 && int(r.missed) >= keys:
		return chainResult{missed: 1}
	}
	return chainResult{}
}

// override replaces a cell that shows what was signed with the chain's result. A paused cell stays
// paused if nothing was attested, because the chain does not know about pauses.
func (r chainResult) override(cell *wire.EpochCell) {
	attested := int(r.attested)
	expected := attested + int(r.missed)
	if expected == 0 {
		return
	}
	state := wire.EpochState(epochs.Judge(attested, expected))
	if r.failingFor == 0 && wire.IsNormalLoss(attested, expected) {
		state = wire.EpochStateDone
	}
	if attested == 0 && cell.State == wire.EpochStatePaused {
		state = wire.EpochStatePaused
	}
	*cell = wire.EpochCell{
		State: state, Source: wire.EpochSourceChain, Attested: attested, Expected: expected,
		Blocks: int(r.blocks), LostBlocks: int(r.lostBlocks),
	}
}

// KeyEpochsPath is the URL path on the Raft port at which the leader serves a validator's results.
const KeyEpochsPath = "/peer/v1/key-epochs"

const (
	// keyEpochsTimeout is short, because a web page is waiting for the answer and can be shown
	// without it.
	keyEpochsTimeout  = 500 * time.Millisecond
	maxKeyEpochsBytes = 1 << 10
)

// KeyEpochs returns the latest results of the validator with the given index, as this node has read
// them from the chain.
type KeyEpochs func(index uint64) beacon.RecentDuties

// ServeHTTP answers another member.
func (f KeyEpochs) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	index, err := strconv.ParseUint(r.URL.Query().Get("index"), 10, 64)
	if err != nil {
		http.Error(w, "expected the index of a validator", http.StatusBadRequest)
		return
	}
	_ = json.NewEncoder(w).Encode(f(index)) //nolint:errchkjson // the member disconnected
}

// keyOnChain asks the leader for the key's recent results on the chain. It returns no results if
// the request fails, for example because the leader runs version 0.9.0.
func (s *Service) keyOnChain(k *fsmpb.Key) beacon.RecentDuties {
	if len(s.cfg.Reports.chainEpochs()) == 0 || k.GetValidatorStatus() == "" {
		return beacon.RecentDuties{}
	}
	status := s.node.Status()
	if status.IsLeader && s.cfg.KeyEpochs != nil {
		return s.cfg.KeyEpochs(k.GetValidatorIndex())
	}
	for _, p := range status.Peers {
		if p.ID == status.LeaderID && !status.IsLeader {
			return s.cfg.Reports.fetchKeyDuties(p.Raft, k.GetValidatorIndex())
		}
	}
	return beacon.RecentDuties{}
}

func (r *Reports) fetchKeyDuties(address string, index uint64) (d beacon.RecentDuties) {
	ctx, cancel := context.WithTimeout(context.Background(), keyEpochsTimeout)
	defer cancel()
	url := "http://" + address + KeyEpochsPath + "?index=" + strconv.FormatUint(index, 10)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	if err != nil {
		return d
	}
	answer, err := r.members.RoundTrip(request)
	if err != nil {
		return d
	}
	defer answer.Body.Close()
	body := io.LimitReader(answer.Body, maxKeyEpochsBytes)
	if answer.StatusCode != http.StatusOK || json.NewDecoder(body).Decode(&d) != nil {
		return beacon.RecentDuties{}
	}
	return d
}

func resultOfKey(d beacon.RecentDuties, epoch int64) chainResult {
	ago := httpserver.Int(d.Epoch) - epoch
	if ago < 0 {
		return chainResult{}
	}
	in := func(set uint64) int32 { return int32(set >> ago & 1) }
	return chainResult{
		attested: in(d.Attested), missed: in(d.Missed),
		blocks: in(d.Proposed), lostBlocks: in(d.MissedBlocks),
	}
}
