package consensus

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/fsm/fsmtest/brokenbuild"
	"github.com/keysteward/keysteward/node/test/rafttest"
)

// script is a history that needs one rule. The judge sees all its phases, and want sees the last.
type script struct {
	size   int
	before change
	faults []change
	want   func(*phase) error
	// without takes the rule out of the source; see sim_broken_test.go.
	without edit
}

type edit struct{ file, from, to string }

// servesTwo cuts two followers off from the leader, and leaves them too few to replace it alone.
var servesTwo = firewall(follower1|follower2, theLeader, rafttest.Drops)

var unchanged = together()

var scripts = map[string]script{
	"followers probe the leader": {
		3, repair,
		[]change{firewall(followers, theLeader, rafttest.Drops)},
		replacedWithin(1300 * ms),
		edit{"verdict.go", "min(d.leader.answers.last, d.leader.heartbeats.last)", "d.leader.heartbeats.last"},
	},
	"followers need heartbeats too": {
		3, pause(followers, mildLimit),
		[]change{firewall(theLeader, followers, rafttest.Drops)},
		replacedWithin(2000 * ms),
		edit{"verdict.go", "min(d.leader.answers.last, d.leader.heartbeats.last)", "d.leader.answers.last"},
	},
	"probes need new connections": {
		3, repair,
		[]change{firewall(followers, theLeader, rafttest.DropsNew)},
		replacedWithin(5500 * ms),
		edit{"probe.go", "2*renewAfter*d.timeout", "time.Hour"},
	},
	"a refusal needs no timeout": {
		5, repair,
		[]change{crash(theLeader)},
		replacedWithin(askEvery + 100*ms),
		edit{"probe.go", "d.noteFailure(p, refused)", "_ = refused"},
	},
	"a voter that has just started needs no timeout either": {
		3, crash(follower1),
		[]change{together(repair, crash(theLeader))},
		replacedWithin(askEvery + 100*ms),
		edit{"grant.go", "d.inferRefusal(asker)", ""},
	},
	"late answers count": {
		3, repair,
		[]change{pause(theLeader, rhythm{runs: 120 * ms, paused: 300 * ms})},
		replacedWithin(2000 * ms),
		edit{"verdict.go", "d.leaderDelays() >= 2", "false"},
	},
	"one late answer does not count": {
		3, repair,
		[]change{pause(theLeader, rhythm{runs: 2500 * ms, paused: 300 * ms})},
		termsAtMost(0),
		edit{"verdict.go", "d.leaderDelays() >= 2", "d.leaderDelays() >= 1"},
	},
	"a write that hangs counts": {
		3, repair,
		[]change{syncs(theLeader, forever)},
		replacedWithin(1300 * ms),
		edit{"diskwaits.go", "max(d.pending/2, d.steady)", "d.steady"},
	},
	"slow writes count": {
		3, repair,
		[]change{syncs(theLeader, 300*ms)},
		replacedWithin(1500 * ms),
		edit{"diskwaits.go", "max(d.pending/2, d.steady)", "d.pending / 2"},
	},
	"slowness counts only with a fast write": {
		3, repair,
		[]change{syncs(everyone, 400*ms)},
		termsAtMost(0),
		edit{"verdict.go", "!d.raft.waits.provedFaster(d.fastWriteThreshold())", "false"},
	},
	"a leader must commit": {
		3, repair,
		[]change{loseLarge(theLeader, followers)},
		replacedWithin(2200 * ms),
		edit{"verdict.go", "d.withoutProgress() >= d.stalledAfter():", "false:"},
	},
	"an entry that still arrives is progress": {
		3, repair,
		[]change{narrow(theLeader, followers, 3*time.Second)},
		termsAtMost(0),
		edit{"progress.go", "bytes > max(f.longest, smallRequest)", "false"},
	},
	"an entry that arrives too late is no progress": {
		3, repair,
		[]change{narrow(theLeader, followers, 8*time.Second)},
		replacedWithin(6 * time.Second),
		edit{"progress.go", "age >= f.timeout", "false"},
	},
	"a stall counts only with a fast write": {
		3, syncs(followers, 400*ms),
		[]change{loseLarge(theLeader, followers)},
		termsAtMost(0),
		edit{"verdict.go", "seen == slow || seen == stalled", "seen == slow"},
	},
	"starved followers wait two timeouts at most": {
		3, pause(followers, mildLimit),
		[]change{freeze(theLeader)},
		replacedWithin(2000 * ms),
		edit{"verdict.go", "2*d.timeout", "4*d.timeout"},
	},
	"starved followers ignore late answers": {
		3, pause(followers, mildLimit),
		[]change{pause(theLeader, rhythm{runs: 400 * ms, paused: 350 * ms})},
		termsAtMost(0),
		edit{"processorwaits.go", "return r.processor.starved()", "return false"},
	},
	"starved followers replace a leader that hardly runs": {
		3, pause(followers, mildLimit),
		[]change{pause(theLeader, rhythm{runs: 40 * ms, paused: 700 * ms})},
		replacedWithin(3000 * ms),
		edit{"verdict.go", "g.length-g.ownStalls >= d.scaleByPatience(d.timeout)", "false"},
	},
	"starved followers deduct their own stalls": {
		3, pause(followers, rhythm{runs: 300 * ms, paused: 220 * ms}),
		[]change{pause(theLeader, rhythm{runs: 350 * ms, paused: 320 * ms})},
		termsAtMost(0),
		edit{"verdict.go", "g.length-g.ownStalls", "g.length"},
	},
	"a verdict needs a majority": {
		5, repair,
		[]change{firewall(follower1|follower2, theLeader, rafttest.Rejects)},
		termsAtMost(0),
		edit{"prevote.go", "n >= quorum", "n >= quorum-1"},
	},
	"a leader must serve a majority": {
		5, crash(follower4),
		[]change{servesTwo},
		replacedWithin(2500 * ms),
		edit{"probe.go", "served >= quorum", "served >= quorum-1"},
	},
	"a candidate must answer probes": {
		5, firewall(everyone, follower1, rafttest.DropsNew),
		[]change{crash(theLeader)},
		replacedWithin(askEvery + 100*ms),
		edit{"grant.go", "!d.isFitSuccessor(d.leader.voters[asker])", "false"},
	},
	"an abandoned leader is rejected": {
		3, syncs(follower1, 100*ms),
		[]change{firewall(followers, theLeader, rafttest.Drops)},
		replacedWithin(2500 * ms),
		edit{"failuredetector.go", "!d.accepts(q)", "!d.accepts(q) && false"},
	},
	"a voter takes no entries that its candidate lacks": {
		3, together(syncs(everyone, 100*ms), roundTrips(30*ms)),
		[]change{firewall(followers, theLeader, rafttest.Rejects)},
		replacedWithin(3500 * ms),
		edit{"failuredetector.go", " || d.awaitsSuccessor()", ""},
	},
	"a deposed leader does not win next": {
		3, repair,
		[]change{syncs(theLeader, forever), repair, crash(theLeader)},
		ledBy(2),
		edit{"prevote.go", "wait += suspectRanks * rankDelay", ""},
	},
	"a sealed node does not win": {
		3, seal(follower1),
		[]change{crash(theLeader)},
		replacedWithin(askEvery + 100*ms),
		edit{"prevote.go", "wait += d.timeout / 2", ""},
	},
	"voters wait for their candidate": {
		5, together(syncs(everyone, 100*ms), seal(follower1)),
		[]change{freeze(theLeader)},
		oneCandidate,
		edit{"grant.go", "p.yieldedAt = time.Now()", ""},
	},
	"a candidate supports no rival while its voters write": {
		5, together(syncs(followers, 100*ms), roundTrips(30*ms)),
		[]change{lose(theLeader, followers&^follower3, 1)},
		termsAtMost(1),
		edit{"grant.go", "+d.raft.electionDiskTime()/2", ""},
	},
	"a candidate without a majority gives up": {
		5, pause(followers, mildLimit),
		[]change{together(crash(theLeader), lose(follower1, follower3|follower4, 1))},
		replacedWithin(2200 * ms),
		edit{"prevote.go", "|| d.majorityAgrees()", "|| true"},
	},
	"terms without a leader lengthen the timeouts": {
		3, lose(theLeader, follower2, 1), // The slow voter lacks entries, so it cannot win itself.
		[]change{together(crash(theLeader), syncs(follower2, 250*ms)), unchanged, unchanged, unchanged},
		servedAtLast,
		edit{"backoff.go", "min(2*b.factor, maxBackoff)", "1"},
	},
	"an unreachable leader does not reset the timeouts": {
		5, syncs(follower1|follower3, 400*ms),
		[]change{firewall(followers, theLeader, rafttest.Drops)},
		termsAtMost(6),
		edit{"backoff.go", "r.hasReachableLeader(term))", `r.Leader() != "")`},
	},
	"a vote is stored in time": {
		3, syncs(followers, 100*ms),
		[]change{freeze(theLeader)},
		replacedWithin(3000 * ms),
		edit{"stable.go", "s.voteTerm = v\n\t\treturn nil", "s.voteTerm = v"},
	},
	"a candidate waits for slow disks": {
		3, syncs(everyone, 200*ms),
		[]change{crash(theLeader)},
		replacedWithin(anyFaultsWait),
		edit{"backoff.go", "min(storing, 3*r.cfg.HeartbeatTimeout)", "0 * storing"},
	},
	"successive slow leaders add patience": {
		3, repair,
		[]change{loadOnLeader(rhythm{runs: 300 * ms, paused: 300 * ms})},
		termsAtMost(3),
		edit{"backoff.go", "min(2*s.patience, maxPatience)", "1"},
	},
	"patience does not excuse a disk that is too slow for duties": {
		3, loadOnLeader(rhythm{runs: 300 * ms, paused: 1200 * ms}),
		[]change{unchanged, unchanged, repair, syncs(theLeader, 900*ms)},
		replacedWithin(askTimeout),
		edit{"verdict.go", "return d.timeout / 2", "return d.scaleByPatience(d.timeout) / 2"},
	},
	"a second leader with a slow disk is replaced like the first": {
		3, repair,
		[]change{syncs(theLeader, 450*ms), together(repair, syncs(theLeader, 450*ms))},
		replacedWithin(askTimeout),
		edit{"verdict.go", "return d.timeout / 2", "return min(d.scaleByPatience(d.timeout)/2, d.timeout)"},
	},
	"after two slow leaders, one that commits nothing is still replaced in time": {
		3, repair,
		[]change{
			loadOnLeader(rhythm{runs: 120 * ms, paused: 300 * ms}), unchanged, repair, loseLarge(theLeader, followers),
		},
		replacedWithin(2500 * ms),
		edit{"progress.go", "max(2*d.timeout, d.scaleByPatience(d.timeout))", "d.scaleByPatience(2*d.timeout)"},
	},
	"a patient leader extends its lease": {
		3, repair,
		[]change{pause(followers, rhythm{runs: 40 * ms, paused: 1440 * ms})},
		termsAtMost(5),
		edit{"lease.go", "!t.mayExtendLease(id)", "true"},
	},
	"a transfer to a member that stalls ends after a timeout": {
		3, repair,
		[]change{together(freeze(follower1), transferTo(follower1))},
		keptWithin(simTimeout + 3*askEvery),
		edit{"transport.go", "time.After(t.heartbeatTimeout)", "time.After(t.timeout)"},
	},
}

func keptWithin(limit time.Duration) func(*phase) error {
	return func(p *phase) error {
		if p.newTerms() != 0 || p.longestWait() > limit {
			return fmt.Errorf("%d new terms and a wait of %v, instead of none and at most %v",
				p.newTerms(), p.longestWait(), limit)
		}
		return nil
	}
}

func replacedWithin(limit time.Duration) func(*phase) error {
	return func(p *phase) error {
		if p.newTerms() != 1 || p.longestWait() > limit {
			return fmt.Errorf("%d new terms and a wait of %v, instead of one and at most %v",
				p.newTerms(), p.longestWait(), limit)
		}
		return nil
	}
}

func termsAtMost(limit uint64) func(*phase) error {
	return func(p *phase) error {
		if p.newTerms() > limit {
			return fmt.Errorf("%d new terms, instead of at most %d", p.newTerms(), limit)
		}
		return nil
	}
}

func oneCandidate(p *phase) error {
	if n := p.candidates.Load(); n != 1 {
		return fmt.Errorf("%d members have stood against the leader", n)
	}
	return nil
}

func ledBy(member int) func(*phase) error {
	return func(p *phase) error {
		if leader := p.lastSample().leader; leader != member {
			return fmt.Errorf("n%d leads, instead of n%d", leader, member)
		}
		return nil
	}
}

func servedAtLast(p *phase) error {
	if p.lastSample().leader < 0 {
		return errors.New("no leader")
	}
	return nil
}

func TestElectionScripts(t *testing.T) {
	t.Parallel()
	for name, s := range scripts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := history{size: s.size, steps: []step{{s.before, calmLength}}, want: s.want}
			for _, fault := range s.faults {
				h.steps = append(h.steps, step{fault, 3 * time.Second})
			}
			h.steps[len(s.faults)].length = faultLength
			play(t, h)
		})
	}
}

// Two followers lack the last entries. They keep granting each other pre-votes, which never reach a
// majority.
func TestElectionNeedsSealedNodeWithNewestLog(t *testing.T) {
	t.Parallel()
	play(t, history{size: 5, want: servedAtLast, steps: []step{
		{together(seal(follower1), crash(follower4), roundTrips(30*ms)), calmLength},
		{lose(theLeader, follower2|follower3, 1), askEvery},
		{freeze(theLeader), faultLength},
	}})
}

// A member that has just returned has seen the leader work only for a moment.
func TestElectionsAfterSeveralLostMachinesCostTheSame(t *testing.T) {
	t.Parallel()
	h := history{size: 3, want: replacedWithin(1200 * ms), steps: []step{{repair, calmLength}}}
	for range 8 {
		h.steps = append(h.steps, step{repair, askEvery}, step{freeze(theLeader), 7 * askEvery})
		play(t, h)
	}
}

func brokenBuilds() brokenbuild.Set {
	set := brokenbuild.Set{}
	for name, s := range scripts {
		set[name] = []brokenbuild.Edit{brokenbuild.Replace(s.without.file, s.without.from, s.without.to)}
	}
	for name, g := range logGuards {
		set[name] = []brokenbuild.Edit{brokenbuild.Replace(g.without.file, g.without.from, g.without.to)}
	}
	return set
}

func TestBrokenRulesFitTheSources(t *testing.T) {
	t.Parallel()
	require.NoError(t, brokenBuilds().Check())
}

// Whether two pre-votes cross depends on the library's random timeouts, so the history is repeated.
func TestElectionBetweenDistantSitesSplitsNoVote(t *testing.T) {
	t.Parallel()
	for range 25 {
		play(t, history{
			size:  3,
			want:  termsAtMost(1),
			steps: []step{{roundTrips(90 * ms), calmLength}, {freeze(theLeader), 4 * time.Second}},
		})
	}
}
