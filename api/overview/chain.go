package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
)

// Chain returns the newest summary of duties on the chain that any member has reported, or nil if
// there is none.
func (r *Reports) Chain() (newest *beacon.Summary) {
	for _, report := range r.all() {
		if s := report.Chain; s != nil && (newest == nil || s.IsNewerThan(newest)) {
			newest = s
		}
	}
	return newest
}

// summaryMaxAgeEpochs is the number of epochs after which a summary of validator duties counts as
// outdated. The count starts at the end of the summarized epoch. Normally the next summary arrives
// after two epochs.
const summaryMaxAgeEpochs = 4

// scansAfterOutage is the number of scans for silent keys in each epoch while pods recover from an
// outage.
const scansAfterOutage = 8

// silentKeyScan describes the keys for which the remote signer has signed no attestation in two
// epochs. Finding them needs a scan of all keys that use the remote signer, so it is done only once
// per epoch, except after an outage.
type silentKeyScan struct {
	epoch     uint64
	scannedAt time.Time
	keys      map[string]bool
	items     []item
	// dueEpochs says from which epoch on each silent key of a shared pool is reported.
	dueEpochs map[string]uint64
}

// SilentKeys returns the set of public keys, as raw bytes, that wire.Duties.SilentKeys counts. The
// caller must not change it.
func (s *Service) SilentKeys() map[string]bool { return s.currentOverview(time.Second).silentKeys }

// addChainSummary adds the newest summary of performed and missed validator duties to the overview.
// It returns warnings for the operator (attention items), including one if duties cannot be read
// from the beacon chain. Without a recent summary, it uses the remote signer's signing history
// instead, and warns about pods that have stopped attesting.
func (s *Service) addChainSummary(next *fullOverview, view *fsm.View) (items []item) {
	next.chain = s.cfg.Reports.Chain()
	if next.chain != nil {
		next.outlook = outlookAt(next.chain.Outlook, next.at, s.cfg.Epoch)
		next.standstill = next.chain.Standstill
	}
	if next.chain != nil && next.chain.Problem != "" {
		items = append(items, item{
			kind: attention.DutiesUnknown, title: "Duties cannot be read from the chain", grace: s.cfg.Epoch,
			text: withReason(
				"Missed duties and keys that run elsewhere can go unnoticed, and imported keys can stay in quarantine",
				next.chain.Problem),
			action: "Check that the beacon node serves blocks, committees and proposer duties.",
		})
	}
	if s.cfg.Epoch == 0 {
		return items
	}
	if next.chain != nil && next.at.Sub(next.chain.Ended) < summaryMaxAgeEpochs*s.cfg.Epoch {
		return items
	}
	if next.chain != nil {
		// The details of the last epoch are outdated, but the totals of the day are still correct.
		old := next.chain
		next.chain = &beacon.Summary{
			Epoch:          old.Epoch,
			Began:          old.Began,
			Ended:          old.Ended,
			Hours:          old.Hours,
			Missed:         old.Missed,
			Mispaid:        old.Mispaid,
			WithoutPayload: old.WithoutPayload,
			Streaks:        old.Streaks,
		}
	}
	epoch := uint64(max(0, next.at.Sub(s.cfg.Genesis)/s.cfg.Epoch))
	mayHaveEnded := len(s.silentScan.keys) > 0 && s.outage.isRecent(next.at, s.cfg.Epoch)
	rescanIsDue := mayHaveEnded && next.at.Sub(s.silentScan.scannedAt) >= s.cfg.Epoch/scansAfterOutage
	isOutdated := epoch != s.silentScan.epoch || rescanIsDue
	// A state that has not caught up lacks the latest signatures of working pods too.
	if isOutdated && epoch >= 2 && next.currentAt.Equal(next.at) {
		due := s.silentScan.dueEpochs
		since := s.cfg.Genesis.Add(time.Duration(epoch-2) * s.cfg.Epoch) //nolint:gosec // the present
		e := &healthEvaluator{fullOverview: next, service: s, view: view, epoch: s.cfg.Epoch, hasPauses: true}
		s.silentScan = e.findSilentKeys(epoch, since)
		s.silentScan.addShared(e, due)
		s.silentScan.scannedAt = next.at
	}
	next.silentKeys = s.silentScan.keys
	return append(items, s.silentScan.items...)
}

// findSilentKeys finds the keys for which the remote signer has signed no attestation in the given
// epoch or the two before it. The argument since is the start of that period. Pods that got their
// keys later are skipped, as are keys that were paused later.
//
// A new key that has never signed is counted, but raises no warning, because its validator may
// still wait for activation.
func (e *healthEvaluator) findSilentKeys(epoch uint64, since time.Time) silentKeyScan {
	view := e.view
	found := silentKeyScan{epoch: epoch, keys: make(map[string]bool)}
	for a := range view.Allocations() {
		heldSince := httpserver.Time(e.grants.SinceWallMs(a.GetPod(), a.GetSinceWallMs()))
		if !a.GetRemote() || !isHeld(a) || heldSince.After(since) {
			continue
		}
		var stopped stoppedKeys
		for _, pubkey := range a.GetKeys() {
			h := view.SigningHistory(pubkey)
			if h.GetAttestation().GetTarget() >= epoch-2 {
				continue
			}
			k := view.Key(pubkey)
			if e.lastPaused.lastPauseOf(view.TargetsOf(a.GetPod(), k)...).After(since) {
				continue
			}
			found.keys[string(pubkey)] = true
			if h.GetAttestation() != nil || fsm.IsFromOutside(k) {
				stopped.add(pubkey, laterOf(heldSince, e.firstMissOf(pubkey)))
			}
		}
		if stopped.count > 0 {
			found.items = append(found.items, stopped.describe(missedDutiesItem(a.GetPod(), ""), len(a.GetKeys())))
		}
	}
	return found
}

// addShared adds the keys of shared pools that have attested and then stopped. It applies the same
// rule as the evaluation of a key's health. It does not matter which pod signs, so moving a key
// between pods raises no item. A pool without a ready pod and an unconfirmed restore have items of
// their own.
func (s *silentKeyScan) addShared(e *healthEvaluator, dueBefore map[string]uint64) {
	s.dueEpochs = make(map[string]uint64)
	if e.view.RestoreOpen() {
		return
	}
	for pool := range e.view.Pools() {
		u, pause := e.sharedPoolUser(pool)
		if pause != nil || u.since.IsZero() {
			continue
		}
		var keys int
		var stopped stoppedKeys
		for pubkey := range e.view.SharedKeys(pool.GetId()) {
			k := e.view.Key(pubkey)
			if k.GetState() != fsmpb.KeyState_KEY_STATE_SHARED {
				continue
			}
			keys++
			if r := e.resultOf(k, u); r.count[outcomeMissing] > 0 && s.markSilent(e, k, r, dueBefore) {
				s.keys[string(pubkey)] = true
				stopped.add(pubkey, r.firstMiss)
			}
		}
		if stopped.count > 0 {
			s.items = append(s.items, stopped.describe(poolMissedDutiesItem(pool.GetName(), ""), keys))
		}
	}
}

// markSilent records from which epoch a silent key is reported, and returns whether that epoch has
// come. The state does not record when a key joined its pool, so a key that stopped long ago may
// have joined only just now. Such a key gets as much time as a new pod.
func (s *silentKeyScan) markSilent(e *healthEvaluator, k *fsmpb.Key, r keyResults, dueBefore map[string]uint64) bool {
	due := s.epoch + silentEpochs
	if e.isRecent(r.firstMiss) {
		due = s.epoch
	}
	due = cmp.Or(dueBefore[string(k.GetPubkey())], due)
	s.dueEpochs[string(k.GetPubkey())] = due
	return s.epoch >= due
}

// missReason returns why a group of keys missed duties. If the keys did not sign, it uses the
// members' reports to tell whether the remote signer refused the pod's requests or was never asked.
func (ov *fullOverview) missReason(g beacon.Group, refusals []wire.SigningRefusals) wire.MissReason {
	refusedInEpoch := func(r wire.SigningRefusals) bool {
		isOfPod := r.Namespace == g.Namespace && r.Pod == g.Pod
		return isOfPod && r.First.Before(ov.chain.Ended) && r.Last.After(ov.chain.Began)
	}
	switch {
	case g.Why != beacon.WhyNotSigned:
		return wire.MissReason(g.Why)
	case g.Pod == "":
		return wire.MissReasonNotSigned
	case slices.ContainsFunc(refusals, refusedInEpoch):
		return wire.MissReasonRefused
	}
	return wire.MissReasonNotAsked
}

func seesHolder(c *access.Caller, h beacon.Holder) bool {
	seesPod := h.Pod != "" && c.InPool(h.Pool) && c.Sees(h.Namespace, h.Pod)
	return c.HasPool(h.Pool) || seesPod
}

func (ov *fullOverview) chainDuties(view *fsm.View, c *access.Caller) (d wire.ChainDuties) {
	if ov.chain == nil || ov.chain.Epoch == 0 {
		return d
	}
	d.Epoch = httpserver.Int(ov.chain.Epoch)
	d.Ended = ov.chain.Ended
	refusals := ov.refusals()
	groups := func(all []beacon.Group) (list []wire.DutyGroup) {
		for _, g := range all {
			if seesHolder(c, g.Holder) {
				list = append(list, wire.DutyGroup{
					Pool:        g.Pool,
					Namespace:   g.Namespace,
					Pod:         g.Pod,
					Counts:      wire.DutyCounts(g.Counts),
					Failing:     g.Failing,
					FailingSync: g.FailingSync,
					Why:         ov.missReason(g, refusals),
				})
			}
		}
		return list
	}
	proposals := func(
		all []beacon.Proposal, after time.Time, convert func(beacon.Proposal) wire.Proposal,
	) (list []wire.Proposal) {
		for _, p := range all {
			if seesHolder(c, p.Holder) && p.At.After(after) {
				list = append(list, convert(p))
			}
		}
		return list
	}
	first := ov.at.UTC().Truncate(time.Hour).Add(-(hoursOfDay - 1) * time.Hour)
	d.Pools = groups(ov.chain.Pools)
	d.Pods = groups(ov.chain.Pods)
	d.Upcoming = proposals(ov.chain.Upcoming, ov.at, proposalOf)
	d.MissedProposals = proposals(ov.chain.Missed, first, func(p beacon.Proposal) wire.Proposal {
		return ov.explainProposal(view, p, noBlock)
	})
	d.LostPayloads = proposals(ov.chain.WithoutPayload, first, func(p beacon.Proposal) wire.Proposal {
		return ov.explainProposal(view, p, noPayload)
	})
	d.PaidElsewhere = proposals(ov.mispaidBlocks(), first, proposalOf)
	d.PoolDays = ov.poolDays(c, first)
	if !c.Limited() {
		ov.addDay(&d, first)
	}
	return d
}

const hoursOfDay = 24

// poolDays sums up the done and missed duties of each pool that the caller has access to. It covers
// 24 hours, starting at the time first.
func (ov *fullOverview) poolDays(c *access.Caller, first time.Time) []wire.PoolDay {
	days := map[string]wire.PoolDay{}
	for _, h := range ov.chain.Hours {
		i := int(h.Start.Sub(first) / time.Hour)
		for pool, counts := range h.Pools {
			if i < 0 || i >= hoursOfDay || !c.HasPool(pool) {
				continue
			}
			day, known := days[pool]
			if !known {
				day = wire.PoolDay{Pool: pool, MissedByHour: make([]int64, hoursOfDay)}
			}
			day.Done += counts.Done
			day.Missed += counts.Missed
			day.MissedByHour[i] = counts.Missed
			days[pool] = day
		}
	}
	return slices.SortedFunc(maps.Values(days), func(a, b wire.PoolDay) int { return cmp.Compare(a.Pool, b.Pool) })
}

// addDay adds the duty counts of 24 hours to d, starting at the time first. It also records when
// the data begins, and how many epochs since then were not read from the chain.
func (ov *fullOverview) addDay(d *wire.ChainDuties, first time.Time) {
	for i := range hoursOfDay {
		d.Hours = append(d.Hours, wire.ChainHour{Start: first.Add(time.Duration(i) * time.Hour)})
	}
	var day beacon.Counts
	read := 0
	// exact becomes false if an hour does not say which epochs it includes, as in reports from
	// version 0.3.0. The unread epochs cannot be counted then.
	exact := true
	for _, h := range ov.chain.Hours {
		i := int(h.Start.Sub(first) / time.Hour)
		if i < 0 || i >= hoursOfDay {
			continue
		}
		d.Hours[i].Counts = wire.DutyCounts(h.Counts)
		day = day.Plus(h.Counts)
		d.Since = cmp.Or(d.Since, h.First, h.Start)
		read += h.Epochs
		exact = exact && !h.First.IsZero()
	}
	d.Day = wire.DutyCounts(day)
	if epoch := ov.chain.Ended.Sub(ov.chain.Began); exact && read > 0 && epoch > 0 {
		d.UnreadEpochs = max(0, int(ov.chain.Ended.Sub(d.Since)/epoch)-read)
	}
}
