package checks

import (
	"strings"
	"time"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/overview/internal/scope"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm/signerreason"
	"github.com/keysteward/keysteward/node/format"
)

var TokenReviewsFail = &Kind{
	Code: "token-reviews-fail", Severity: critical, Area: wire.AreaCluster,
	Alert: "KeystewardTokenReviewsFail", Runbook: "kubernetes-does-not-review-tokens",
	When: "most of a member's requests " +
		"to Kubernetes to review [pod tokens](../operate/access.md#pods) have failed for 45 seconds",
}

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

var tokenReviews = Check{Kinds: []*Kind{TokenReviewsFail}, Find: reviewItems}

// reviewItems returns the item about failing token reviews. It names no pod, because all callers
// see the item.
func reviewItems(f *facts.Facts) []Item {
	o := reviewOutageOf(f)
	if o.lasted < reviewGrace {
		return nil
	}
	text := o.consequence(f.At) + " New pods get no keys from " + strings.Join(o.failures, ", ") + "."
	if len(o.withoutKeys) > 0 {
		text += " Pods whose tokens were not reviewed earlier already get no signatures from " +
			strings.Join(o.withoutKeys, ", ") +
			", because Kubernetes' public keys are not available there."
	}
	if len(o.failures) < o.reachable {
		text += " The other members report no failure."
	}
	return []Item{{
		Kind:  TokenReviewsFail,
		Title: "Kubernetes does not review the tokens of pods",
		Scope: scope.Everyone(),
		Age:   o.lasted,
		Text:  text,
		Brief: briefly(o.brief(f.At), adviceTellOperator+" Do not restart pods until this is fixed."),
		Action: "Check that the Kubernetes API server is up, and that the members can reach it, authenticate and " +
			"create tokenreviews. Do not restart members or pods until this is fixed.",
	}}
}

func reviewsFail(r facts.MemberReport) bool {
	return r.TokenReviews != nil && r.TokenReviews.Lasted >= reviewGrace
}

func reviewOutageOf(f *facts.Facts) (o reviewOutage) {
	for _, m := range f.Cluster.Members {
		r := f.Reports[m.ID]
		if r.Unreachable {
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

// brief is the item's text without the members and their errors.
func (o reviewOutage) brief(now time.Time) string {
	members := func(n int) string {
		if n < o.reachable {
			return "some members."
		}
		return "the cluster."
	}
	text := o.consequence(now) + " New pods get no keys from " + members(len(o.failures))
	if len(o.withoutKeys) > 0 {
		text += " Pods whose tokens were not reviewed earlier already get no signatures from " +
			members(len(o.withoutKeys))
	}
	return text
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
		return condition + "pods that use the remote signer or leases stop signing when their tokens expire."
	case o.hasExpired(now):
		return condition + "pods already miss their duties: the first token expired at " +
			format.Time(o.firstExpiry) + "."
	}
	return condition + "the first pod stops signing at " + format.Time(o.firstExpiry) + ", when its token expires."
}

// findFailingReviews finds an outage of Kubernetes that locks pods out. The outage's item hides no
// other item, because pods with other credentials or newer tokens still sign.
func findFailingReviews(f *causeFacts) explainer {
	o := reviewOutageOf(f.Facts)
	locksOut := o.hasExpired(f.At) || len(o.withoutKeys) == o.reachable
	if o.lasted < reviewGrace || !locksOut {
		return nil
	}
	explain := f.exceptKeystores(explanation{
		sentence: "Repair Kubernetes first: " +
			"it does not review the tokens of pods, so working validator clients are refused too.",
		// A member refuses pods before it reports the outage.
		began: f.At.Add(-o.lasted - reviewGrace),
	})
	return func(it *Item) explanation {
		if it.Kind == SigningFailed && it.Reason != string(signerreason.Unauthenticated) {
			return explanation{}
		}
		return explain(it)
	}
}
