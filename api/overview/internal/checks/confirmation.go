package checks

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node/ethereum/beacon/confirm"
	"github.com/keysteward/keysteward/node/format"
)

var (
	AttestationUnconfirmed = &Kind{
		Code: "attestation-unconfirmed", Severity: warning, Area: wire.AreaKeys,
		Alert: "KeystewardAttestationsUnconfirmed", Runbook: "attestations-are-not-confirmed",
		When: "a member has signed attestations for 30 seconds while too few beacon nodes answered, has signed " +
			"disputed attestations with `--confirm-mode warn`, or refuses attestations because its beacon " +
			"nodes do not answer or repeatedly lack the block",
	}
	BeaconNodeDiffers = &Kind{
		Code: "beacon-node-differs", Severity: warning, Area: wire.AreaKeys,
		Alert: generalAlert, Runbook: "attestations-are-not-confirmed",
		When: "for 30 seconds, a beacon node's source or target has differed from that of the others",
	}
	ConfirmationDiffers = &Kind{
		Code: "confirmation-differs", Severity: warning, Area: wire.AreaCluster,
		Alert: generalAlert, Runbook: remedyTable,
		When: "members have had different settings for confirming attestations for 5 minutes",
	}
)

// settingsGrace is how long members may have different settings for confirming attestations before
// an attention item appears. It leaves time for a rolling update.
const settingsGrace = 5 * time.Minute

var voteConfirmation = Check{
	Kinds: []*Kind{AttestationUnconfirmed, BeaconNodeDiffers, ConfirmationDiffers},
	Find:  confirmationItems,
}

// confirmationItems returns the problems with attestation confirmation that need an operator's
// attention. Confirmation means that the remote signer checks an attestation against beacon nodes
// before signing it. Attestations that this check refused are reported by
// [refusalItems] instead.
func confirmationItems(f *facts.Facts) (items []Item) {
	differing := make(map[string]confirm.View)
	bySettings := make(map[string][]string)
	for member, r := range f.Signers() {
		items = append(items, unconfirmedVoteItems(member, r)...)
		for _, v := range r.Views {
			if v.State == confirm.ViewDiffers {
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
		items = append(items, Item{
			Kind:   BeaconNodeDiffers,
			Object: host,
			Title:  "Beacon node " + host + " sees another chain",
			Grace:  beaconGrace,
			Text: fmt.Sprintf(
				"It reports source %s and target %s, which differs from another beacon node.",
				v.Source,
				v.Target,
			),
			Action: "Find out which chain is right, and repair the beacon node or execution client that is wrong.",
		})
	}
	if len(bySettings) > 1 {
		var parts []string
		for _, settings := range slices.Sorted(maps.Keys(bySettings)) {
			parts = append(parts, strings.Join(bySettings[settings], ", ")+": "+settings)
		}
		items = append(items, Item{
			Kind:  ConfirmationDiffers,
			Title: "Members confirm attestations differently",
			Grace: settingsGrace,
			Text:  withReason("A vote that one member refuses can be signed by another", strings.Join(parts, "; ")),
			Action: "Give all members the same --confirm-attestations and --confirm-mode, " +
				"and the same number of beacon nodes.",
		})
	}
	return items
}

func unconfirmedVoteItems(member string, r confirm.Report) (items []Item) {
	if d := r.Unconfirmed; d.Count > 0 {
		items = append(items, Item{
			Kind:   AttestationUnconfirmed,
			Object: member,
			Title:  member + " signs attestations without confirmation",
			Since:  d.First,
			Grace:  beaconGrace,
			Text:   withReason("Too few beacon nodes answered for "+format.Plural(d.Count, "attestation"), d.Detail),
			Action: "Repair the beacon nodes. " +
				"Until then, nothing keeps the validators from voting for an invalid chain.",
		})
	}
	if d := r.Disputed; d.Count > 0 {
		items = append(items, Item{
			Kind:   AttestationUnconfirmed,
			Object: member,
			Title:  member + " signs attestations that beacon nodes dispute",
			Since:  d.First,
			Text: withReason("--confirm-mode enforce would have refused "+format.Plural(d.Count, "attestation"),
				d.Detail),
			Action: "Find out which chain is right, and pause signing if the validators are on the wrong one.",
		})
	}
	return items
}

var unverifiedVotes = Check{Kinds: []*Kind{AttestationUnconfirmed}, Find: unverifiedItems}

// unverifiedItems returns an item for each member that refuses attestations because its beacon
// nodes neither confirm nor dispute them.
func unverifiedItems(f *facts.Facts) (items []Item) {
	isSignificant := func(r wire.SigningRefusals) bool {
		isOneLateBlock := r.Reason == string(signerreason.Unavailable) && r.Last.Sub(r.First) < conflictGrace
		return 2*r.Unverified > r.Count && !isOneLateBlock && !refusalsEnded(f, r)
	}
	for _, m := range f.Cluster.Members {
		refusals := f.Reports[m.ID].Refusals
		i := slices.IndexFunc(refusals, isSignificant)
		if i < 0 || m.State == wire.MemberStateUnreachable {
			continue
		}
		items = append(items, Item{
			Kind:   AttestationUnconfirmed,
			Object: m.Name,
			Title:  m.Name + " cannot confirm attestations",
			Since:  refusals[i].First,
			Text: withReason("Its beacon nodes do not answer, or lack the blocks that pods vote for",
				refusals[i].Detail),
			Action: "Repair its beacon nodes. If they lack blocks, first find out whether those blocks are valid.",
		})
	}
	return items
}
