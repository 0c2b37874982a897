package podtoken

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/keysteward/keysteward/node/failpoint"
	"github.com/keysteward/keysteward/node/sleep"
)

const (
	// keysInterval is the time between two fetches of the public keys. After a failed fetch,
	// keysRetry applies instead.
	keysInterval = 5 * time.Minute
	keysRetry    = 15 * time.Second
)

// algorithms lists the algorithms with which Kubernetes signs tokens.
var algorithms = []jose.SignatureAlgorithm{jose.RS256, jose.ES256, jose.ES384, jose.ES512}

// KeySource returns the public keys with which Kubernetes signs tokens, as a JWK Set (RFC 7517).
type KeySource func(ctx context.Context) ([]byte, error)

// FollowKeys polls Kubernetes to keep the public keys for [Cache.Presume] up to date, until the
// context ends. After a failure, the previous keys stay in use.
func (c *Cache) FollowKeys(ctx context.Context, source KeySource, log *slog.Logger) {
	logged := false
	for {
		pause := keysInterval
		err := c.fetchKeys(ctx, source)
		if err != nil {
			pause = keysRetry
		}
		if err != nil && !logged && ctx.Err() == nil {
			log.Warn("cannot fetch the public keys that verify pod tokens: new tokens may need a TokenReview",
				"error", err)
		}
		logged = err != nil
		if sleep.For(ctx, pause) != nil {
			return
		}
	}
}

func (c *Cache) fetchKeys(ctx context.Context, source KeySource) error {
	text, err := source(ctx)
	if err != nil {
		return err
	}
	keys := new(jose.JSONWebKeySet)
	if err := json.Unmarshal(text, keys); err != nil {
		return fmt.Errorf("expected a JWK Set: %w", err)
	}
	c.keys.Store(keys)
	return nil
}

// Presume is the fallback for when Kubernetes does not answer a TokenReview. It verifies the token
// locally: the token must be signed by Kubernetes, unexpired, and not rejected by an earlier
// review. From then on, [Cache.Recall] also accepts the token.
//
// A signature does not show that the pod still exists. So call Presume only after a review got no
// answer, and only for requests that let a pod keep what it already has.
func (c *Cache) Presume(token string) (Pod, bool) {
	expires, err := CheckClaims(token, c.audience, failpoint.Now())
	if err != nil {
		return Pod{}, false
	}
	if pod, signed := c.verify(token); signed {
		key := sha256.Sum256([]byte(token))
		c.mu.Lock()
		if _, known := c.accepted[key]; !known {
			c.remember(key, acceptedPod{pod: pod, expires: expires, refresh: failpoint.Now().Add(reviewTimeout)})
		}
		c.mu.Unlock()
	}
	return c.Recall(token)
}

// verify returns the pod that a token names, if one of Kubernetes' keys has signed the token.
func (c *Cache) verify(token string) (Pod, bool) {
	keys := c.keys.Load()
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if keys == nil || err != nil {
		return Pod{}, false
	}
	for _, key := range keys.Key(signed.Signatures[0].Header.KeyID) {
		payload, err := signed.Verify(key)
		var verified claims
		if err != nil || json.Unmarshal(payload, &verified) != nil {
			continue
		}
		k := verified.Kubernetes
		pod := Pod{Namespace: k.Namespace, Name: k.Pod.Name, UID: k.Pod.UID, ServiceAccount: k.ServiceAccount.Name}
		return pod, pod.Namespace != "" && pod.ServiceAccount != ""
	}
	return Pod{}, false
}
