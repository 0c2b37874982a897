package access

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

// PodTokens verifies service-account tokens of pods. Errors wrap [podtoken.ErrRefused] or
// [podtoken.ErrUnavailable].
type PodTokens interface {
	// CheckClaims rejects a token whose claims show that it is not a valid pod token. It sends no
	// request to Kubernetes.
	CheckClaims(token string) error
	// Review asks Kubernetes to verify a token, and returns the pod that the token belongs to.
	Review(ctx context.Context, token string) (podtoken.Pod, error)
	// ReviewAgain asks Kubernetes to verify a token, even if an earlier successful review is still
	// cached.
	ReviewAgain(ctx context.Context, token string) (podtoken.Pod, error)
	// Recall returns the pod of a token that was reviewed before and has not expired.
	Recall(token string) (podtoken.Pod, bool)
	// Presume returns the pod of a token that was reviewed before, or whose signature is valid. It
	// is the fallback for when Kubernetes does not answer a review.
	Presume(token string) (podtoken.Pod, bool)
	// Refresh asks Kubernetes to verify a remembered token again, if it is time for another review.
	// It does not wait for the result.
	Refresh(ctx context.Context, token string)
}

// authenticatePod asks Kubernetes to verify a pod token. It refuses to ask if too many tokens from
// the caller's address have been rejected.
func (g *Gate) authenticatePod(ctx context.Context, token, remote string, rule Rule) (Caller, error) {
	if rule.signing && !rule.reviewAgain {
		if pod, known := g.cfg.PodTokens.Recall(token); known {
			g.cfg.PodTokens.Refresh(ctx, token)
			return g.callerOfPod(pod, remote)
		}
		if pod, accepted := g.authenticateWithoutReview(ctx, token, remote); accepted {
			return g.callerOfPod(pod, remote)
		}
	}
	if wait := g.logins.reviewWait(remote, token); wait > 0 {
		return Caller{}, g.tooManyLogins(remote, wait)
	}
	review := g.cfg.PodTokens.Review
	if rule.reviewAgain {
		review = g.cfg.PodTokens.ReviewAgain
	}
	pod, err := review(ctx, token)
	switch {
	case errors.Is(err, podtoken.ErrRefused):
		g.logins.failedReviews.record(remote)
		return Caller{}, g.Deny(remote, "pod-token", challengeProblem(`, error="invalid_token"`, err.Error()))
	case err != nil && rule.RecallPods && ctx.Err() == nil:
		if pod, known := g.cfg.PodTokens.Presume(token); known {
			return g.callerOfPod(pod, remote)
		}
	}
	if err != nil {
		p := problem.New(problem.KubernetesUnavailable, "%v", err)
		p.Retry = 2 * time.Second
		return Caller{}, g.Deny(remote, "kubernetes-unavailable", p)
	}
	g.logins.rememberVerified(token)
	return g.callerOfPod(pod, remote)
}

// signerReviewTimeout is how long a request to the signer waits for Kubernetes to review a pod
// token. After that time, the node checks the token's signature itself.
const signerReviewTimeout = 300 * time.Millisecond

// authenticateWithoutReview authenticates a pod while Kubernetes is unavailable, so that the pod
// can keep signing. It handles tokens that this node has not cached, as after a failover or a token
// rotation. It starts a TokenReview, and verifies the token's signature locally if Kubernetes does
// not answer in time. If it returns false, the caller must use the result of a normal review.
func (g *Gate) authenticateWithoutReview(ctx context.Context, token, remote string) (podtoken.Pod, bool) {
	if g.logins.reviewWait(remote, token) > 0 {
		return podtoken.Pod{}, false
	}
	reviewCtx, cancel := context.WithTimeout(ctx, signerReviewTimeout)
	defer cancel()
	_, err := g.cfg.PodTokens.Review(reviewCtx, token)
	// Fall back to the signature check only if Kubernetes is unavailable. If ctx has ended, the
	// review may have failed only because the client disconnected.
	if !errors.Is(err, podtoken.ErrUnavailable) || ctx.Err() != nil {
		return podtoken.Pod{}, false
	}
	return g.cfg.PodTokens.Presume(token)
}

// callerOfPod returns the caller for an authenticated pod. If the pod may not request keys, it
// denies the pod and calls Config.PodRefused.
func (g *Gate) callerOfPod(pod podtoken.Pod, remote string) (Caller, error) {
	var caller Caller
	var p *problem.Problem
	reason := "pod-not-listed"
	if allowed := g.cfg.AllowedNamespaces; len(allowed) > 0 && !slices.Contains(allowed, pod.Namespace) {
		reason = "namespace-not-allowed"
		p = problem.New(problem.Forbidden,
			"pod %s/%s may not request keys: namespace %s is not in the servers' --allowed-namespaces",
			pod.Namespace, pod.Name, pod.Namespace)
	} else {
		caller, p = g.cfg.Pods.podCaller(pod)
	}
	if p == nil {
		return caller, nil
	}
	if g.cfg.PodRefused != nil {
		g.cfg.PodRefused(pod, p.Detail)
	}
	refused := Caller{Name: pod.Namespace + "/" + pod.Name, Method: byPodToken, Credential: credentialOf(pod)}
	return Caller{}, g.denyCaller(refused, remote, reason, p)
}
