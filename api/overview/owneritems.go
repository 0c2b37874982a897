package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/format"
)

// keystoresNotice is how long the attention list reports that a pool has been changed to allow
// keystores again.
const keystoresNotice = 24 * time.Hour

// ownerItems returns warnings about the safeguards that protect pool owners. It reports pools that
// have reached their daily limit of validator exits, pools whose ban on keystores was recently
// lifted, and credentials that can take keys from several pools.
func (s *Service) ownerItems(view *fsm.View, now time.Time) (items []item) {
	for _, pool := range slices.AppendSeq([]*fsmpb.Pool{nil}, view.Pools()) {
		name := view.PoolName(pool.GetId())
		if limit := s.cfg.MaxExitsPerDay; limit > 0 && view.ExitsToday(pool.GetId()) >= int(limit) {
			items = append(items, exitLimitItem(name, limit))
		}
	}
	// Deleting a pool brings back no secret that has left it, so its warning stays.
	for pool := range view.AllPools() {
		if at := pool.GetKeystoresAllowedWallMs(); at > 0 && now.Sub(httpserver.Time(at)) < keystoresNotice {
			items = append(items, keystoresAllowedItem(pool))
		}
	}
	for _, grant := range s.cfg.Gate.BroadGrants(view, now) {
		items = append(items, broadGrantItem(grant))
	}
	return items
}

func exitLimitItem(pool string, limit uint32) item {
	return item{
		kind:             attention.ExitLimit,
		object:           pool,
		visibleToLimited: hasPool(pool),
		title:            "Pool " + pool + " has reached its daily limit of exits",
		text: fmt.Sprintf("Exits were signed or requested for %s within 24 hours. Further ones are refused.",
			format.Plural(int(limit), "validator")),
		action: "If you did not expect them, revoke the token that the audit log names. " +
			"Otherwise wait, or raise --max-exits-per-day.",
		command: "keysteward audit list",
	}
}

func keystoresAllowedItem(pool *fsmpb.Pool) item {
	it := item{
		kind:             attention.KeystoresAllowed,
		object:           pool.GetName(),
		visibleToLimited: hasPool(pool.GetName()),
		since:            httpserver.Time(pool.GetKeystoresAllowedWallMs()),
		title:            "The ban on keystores of pool " + pool.GetName() + " was lifted",
		text: pool.GetKeystoresAllowedBy() +
			" changed spec.keystores from false, so secrets can leave the cluster.",
		action: "If that was not intended, apply the pool with keystores: false, and check the audit log. " +
			"This item ends after a day.",
		command: "keysteward audit list",
	}
	switch {
	case pool.GetDeleted():
		it.text = pool.GetKeystoresAllowedBy() + " changed spec.keystores from false. The pool was then deleted."
	case pool.GetSettings().GetNoKeystores():
		it.text = pool.GetKeystoresAllowedBy() + " changed spec.keystores from false. It is false again."
	default:
		return it
	}
	it.action = "Check the audit log for secrets that left the cluster in between. This item ends after a day."
	return it
}

func broadGrantItem(g access.BroadGrant) item {
	const maxNamed = 5
	pools := strings.Join(g.Pools[:min(len(g.Pools), maxNamed)], ", ")
	if len(g.Pools) > maxNamed {
		pools += fmt.Sprintf(" and %d more", len(g.Pools)-maxNamed)
	}
	it := item{
		kind: attention.AccessSpansPools, object: cmp.Or(g.Rule, g.Namespace),
		title:  "The rule " + g.Rule + " of --pods reaches several pools",
		text:   "Its pods can take keys of the pools " + pools + ", and have stakes paid where the cluster pays.",
		action: "Add :pool=NAME to the rule, and restart the servers one by one.",
	}
	if g.Rule == "" {
		it.title = "Tokens of namespace " + g.Namespace + " reach several pools"
		it.text = fmt.Sprintf(
			"%s, such as %s, can take keys of the pools %s, and have stakes paid where the cluster pays.",
			format.Plural(len(g.Tokens), "token"), g.Tokens[0], pools)
		it.action = "Replace them by tokens from keysteward tokens create --pool NAME, and revoke them."
		it.command = "keysteward tokens list"
	}
	return it
}

// refusedExitItems returns one item for each validator whose exit was refused, even if several
// members refused it.
func (ov *fullOverview) refusedExitItems() (items []item) {
	latest := make(map[[2]string]RefusedExit)
	for _, m := range ov.cluster.Members {
		// Skip an unreachable member. Its last report is never replaced, so the refusals in it
		// would never expire.
		if m.State == wire.MemberStateUnreachable {
			continue
		}
		for _, r := range ov.reports[m.ID].RefusedExits {
			if key := [2]string{r.Pool, r.Key}; r.Last.After(latest[key].Last) {
				latest[key] = r
			}
		}
	}
	for _, r := range latest {
		it := item{
			kind:   attention.ExitRefused,
			object: cmp.Or(r.Key, r.Pool),
			since:  r.First,
			title:  "An exit request was refused",
			text:   withReason("The ejector's webhook refused "+format.Plural(r.Count, "request"), r.Detail),
			action: "Remove the cause: the ejector repeats its request. Lido fines an exit that is late.",
		}
		if r.Key != "" {
			it.text = withReason("The ejector's webhook refused the exit of key "+r.Key, r.Detail)
			it.command = "keysteward keys exit " + r.Key
		}
		if r.Pool != "" {
			it.visibleToLimited = hasPool(r.Pool)
		}
		items = append(items, it)
	}
	return items
}
