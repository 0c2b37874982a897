package overview

import (
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node/format"
)

// reviewGrace lets an API server restart without raising an item.
const reviewGrace = 45 * time.Second

// reviewOutage sums up the members whose TokenReview requests for pod tokens fail.
type reviewOutage struct {
	// failures has one text for each such member.
	failures    []string
	withoutKeys []string
	reachable   int
	lasted      time.Duration
	firstExpiry time.Time
}

func (r receivedReport) reviewsFail() bool {
	return r.TokenReviews != nil && r.TokenReviews.Lasted >= reviewGrace
}

func (ov *fullOverview) reviewOutage() (o reviewOutage) {
	for _, m := range ov.cluster.Members {
		r := ov.reports[m.ID]
		if r.unreachable {
			continue
		}
		o.reachable++
		own := r.TokenReviews
		if own == nil {
			continue
		}
		o.failures = append(o.failures, m.Name+" ("+own.Reason+")")
		o.lasted = max(o.lasted, own.Lasted)
		if own.NoKeys {
			o.withoutKeys = append(o.withoutKeys, m.Name)
		}
		if !own.FirstExpiry.IsZero() && (o.firstExpiry.IsZero() || own.FirstExpiry.Before(o.firstExpiry)) {
			o.firstExpiry = own.FirstExpiry
		}
	}
	return o
}

func (o reviewOutage) hasExpired(now time.Time) bool {
	return !o.firstExpiry.IsZero() && !now.Before(o.firstExpiry)
}

// consequence says what the outage means for pods. The sentence begins with "If", because a member
// cannot see whether kubelets still reach the API server.
func (o reviewOutage) consequence(now time.Time) string {
	const condition = "If Kubernetes cannot renew tokens either, "
	switch {
	case o.firstExpiry.IsZero():
		return condition + "pods that use the remote signer or leases stop signing when theirs expire."
	case o.hasExpired(now):
		return condition + "pods already miss their duties: the first token expired at " +
			format.Time(o.firstExpiry) + "."
	}
	return condition + "the first pod stops signing at " + format.Time(o.firstExpiry) + ", when its token expires."
}

// reviewItems returns the item about failing token reviews. It names no pod, because all callers
// see the item.
func (ov *fullOverview) reviewItems() []item {
	o := ov.reviewOutage()
	if o.lasted < reviewGrace {
		return nil
	}
	text := o.consequence(ov.at) + " New pods get no keys from " + strings.Join(o.failures, ", ") + "."
	if len(o.withoutKeys) > 0 {
		text += " Tokens that were not reviewed earlier already get no signatures from " +
			strings.Join(o.withoutKeys, ", ") +
			", for lack of the public keys of Kubernetes."
	}
	if len(o.failures) < o.reachable {
		text += " The other members report no failure."
	}
	return []item{{
		kind:             attention.TokenReviewsFail,
		title:            "Kubernetes does not review the tokens of pods",
		visibleToLimited: allCallers,
		age:              o.lasted,
		text:             text,
		action: "Repair the Kubernetes API server, or the members' connection, credential " +
			"and permission to create tokenreviews. Until then, restart no member and no pod.",
	}}
}

// findFailingReviews finds an outage of Kubernetes that locks pods out. The outage's item hides no
// other item, because pods with other credentials or newer tokens still sign.
func findFailingReviews(f *causeFacts) explainer {
	o := f.reviewOutage()
	locksOut := o.hasExpired(f.at) || len(o.withoutKeys) == o.reachable
	if o.lasted < reviewGrace || !locksOut {
		return nil
	}
	explain := f.exceptKeystores(explanation{
		sentence: "Repair Kubernetes first: " +
			"it does not review the tokens of pods, so working validator clients are refused too.",
		// A member refuses pods before it reports the outage.
		began: f.at.Add(-o.lasted - reviewGrace),
	})
	return func(it *item) explanation {
		if it.kind == attention.SigningFailed && it.reason != string(signerreason.Unauthenticated) {
			return explanation{}
		}
		return explain(it)
	}
}
