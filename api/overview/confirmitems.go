package overview

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/format"
)

// settingsGrace is how long members may have different settings for confirming attestations before
// an attention item appears. It leaves time for a rolling update.
const settingsGrace = 5 * time.Minute

// signers iterates over the names and reports of the reachable members that have a remote signer.
func (ov *fullOverview) signers() iter.Seq2[string, beacon.ConfirmReport] {
	return func(yield func(string, beacon.ConfirmReport) bool) {
		for _, m := range ov.cluster.Members {
			r := ov.reports[m.ID]
			if r.Signer && m.State != wire.MemberStateUnreachable && !yield(m.Name, r.Confirmation) {
				return
			}
		}
	}
}

func (ov *fullOverview) confirmations() (list []wire.Confirmation) {
	for member, r := range ov.signers() {
		if r.Needed == 0 {
			continue
		}
		c := wire.Confirmation{Member: member, Needed: r.Needed, Mode: string(r.Mode)}
		for _, v := range r.Views {
			c.BeaconNodes = append(c.BeaconNodes, wire.BeaconNodeView{
				Host: v.Host, State: v.State, Source: v.Source, Target: v.Target, Detail: v.Detail,
			})
		}
		list = append(list, c)
	}
	return list
}

// confirmationItems returns the problems with attestation confirmation that need an operator's
// attention. Confirmation means that the remote signer checks an attestation against beacon nodes
// before signing it. Attestations that this check refused are reported by
// [fullOverview.refusalItems] instead.
func (ov *fullOverview) confirmationItems() (items []item) {
	differing := make(map[string]beacon.View)
	bySettings := make(map[string][]string)
	for member, r := range ov.signers() {
		items = append(items, unconfirmedVoteItems(member, r)...)
		for _, v := range r.Views {
			if v.State == beacon.ViewDiffers {
				differing[v.Host] = v
			}
		}
		settings := "no confirmation"
		if r.Needed > 0 {
			settings = fmt.Sprintf("%d of %d, %s", r.Needed, len(r.Views), r.Mode)
		}
		bySettings[settings] = append(bySettings[settings], member)
	}
	for host, v := range differing {
		items = append(items, item{
			kind:   attention.BeaconNodeDiffers,
			object: host,
			title:  "Beacon node " + host + " sees another chain",
			grace:  beaconGrace,
			text:   fmt.Sprintf("It has source %s and target %s, unlike another beacon node.", v.Source, v.Target),
			action: "Find out which chain is right, and repair the beacon node or execution client that is wrong.",
		})
	}
	if len(bySettings) > 1 {
		var parts []string
		for _, settings := range slices.Sorted(maps.Keys(bySettings)) {
			parts = append(parts, strings.Join(bySettings[settings], ", ")+": "+settings)
		}
		items = append(items, item{
			kind:   attention.ConfirmationDiffers,
			title:  "Members confirm attestations differently",
			grace:  settingsGrace,
			text:   withReason("A vote that one member refuses can be signed by another", strings.Join(parts, "; ")),
			action: "Give all members the same --confirm-attestations and --confirm-mode, and as many beacon nodes.",
		})
	}
	return items
}

// adviceOnSyncing continues the action of an item about refused attestations. It is empty unless a
// beacon node is syncing, or stopped answering while it disputed the attestations. Both count as
// votes against signing.
func (ov *fullOverview) adviceOnSyncing() string {
	for _, r := range ov.signers() {
		for _, v := range r.Views {
			if v.Against {
				return " Beacon node " + v.Host + " was against before it fell silent, " +
					"and stays so until it agrees again. " +
					"Start it and its execution client, and wait until they have caught up. " +
					"If its logs show that it rejected no block, you " +
					"can instead replace it in --beacon-api, and restart the members one by one."
			}
			if v.State == beacon.ViewSyncing {
				return " Beacon node " + v.Host + " counts as against while it or its execution " +
					"client catches up, because one that rejects an invalid chain looks the same. " +
					"Wait until it has caught up. If its logs show that it rejects no block, you " +
					"can instead replace it in --beacon-api, and restart the members one by one."
			}
		}
	}
	return ""
}

func unconfirmedVoteItems(member string, r beacon.ConfirmReport) (items []item) {
	if d := r.Unconfirmed; d.Count > 0 {
		items = append(items, item{
			kind:   attention.AttestationUnconfirmed,
			object: member,
			title:  member + " signs attestations without confirmation",
			since:  d.First,
			grace:  beaconGrace,
			text:   withReason("Too few beacon nodes answered for "+format.Plural(d.Count, "attestation"), d.Detail),
			action: "Repair the beacon nodes. " +
				"Until then, nothing keeps the validators from voting for an invalid chain.",
		})
	}
	if d := r.Disputed; d.Count > 0 {
		items = append(items, item{
			kind:   attention.AttestationUnconfirmed,
			object: member,
			title:  member + " signs attestations that beacon nodes dispute",
			since:  d.First,
			text: withReason("--confirm-mode enforce would have refused "+format.Plural(d.Count, "attestation"),
				d.Detail),
			action: "Find out which chain is right, and pause signing if the validators are on the wrong one.",
		})
	}
	return items
}

// unverifiedItems returns an item for each member that refuses attestations because its beacon
// nodes neither confirm nor dispute them.
func (ov *fullOverview) unverifiedItems(view *fsm.View, epoch time.Duration) (items []item) {
	isSignificant := func(r wire.SigningRefusals) bool {
		isOneLateBlock := r.Reason == string(signerreason.Unavailable) && r.Last.Sub(r.First) < conflictGrace
		return 2*r.Unverified > r.Count && !isOneLateBlock && !ov.refusalsEnded(view, r, epoch)
	}
	for _, m := range ov.cluster.Members {
		refusals := ov.reports[m.ID].Refusals
		i := slices.IndexFunc(refusals, isSignificant)
		if i < 0 || m.State == wire.MemberStateUnreachable {
			continue
		}
		items = append(items, item{
			kind:   attention.AttestationUnconfirmed,
			object: m.Name,
			title:  m.Name + " cannot confirm attestations",
			since:  refusals[i].First,
			text: withReason("Its beacon nodes are silent, or lack the blocks that pods vote for",
				refusals[i].Detail),
			action: "Repair its beacon nodes. If they lack blocks, first find out whether those blocks are valid.",
		})
	}
	return items
}

// wentToAnotherMember reports whether only members without beacon nodes have refused a pod's votes,
// and only briefly, while another member can confirm them. The pod's signer proxy then sends the
// votes to that other member.
func (ov *fullOverview) wentToAnotherMember(r wire.SigningRefusals) bool {
	if !allUnverified(r) || r.Last.Sub(r.First) >= conflictGrace {
		return false
	}
	for _, report := range ov.signers() {
		agreeing := 0
		for _, v := range report.Views {
			if v.State == beacon.ViewAgrees {
				agreeing++
			}
		}
		if report.Needed > 0 && agreeing >= report.Needed {
			return true
		}
	}
	return false
}

func allUnverified(r wire.SigningRefusals) bool { return r.Unverified > 0 && r.Unverified == r.Count }
