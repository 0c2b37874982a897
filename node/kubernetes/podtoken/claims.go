package podtoken

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// maxToken is the maximum length of a token in bytes. A typical Kubernetes token has about
	// 1,200 bytes.
	maxToken = 8 << 10
	// skew is how far our clock may be ahead of the clock of Kubernetes.
	skew = time.Minute
)

// claims are the unverified claims of a token (RFC 7519; kubernetes.io is defined by Kubernetes).
type claims struct {
	Audience   audiences `json:"aud"`
	Expires    int64     `json:"exp"`
	Kubernetes struct {
		Namespace string `json:"namespace"`
		Pod       struct {
			Name string `json:"name"`
			UID  string `json:"uid"`
		} `json:"pod"`
		ServiceAccount struct {
			Name string `json:"name"`
		} `json:"serviceaccount"`
	} `json:"kubernetes.io"`
}

// audiences is a string or a list of strings.
type audiences []string

// UnmarshalJSON implements json.Unmarshaler.
func (a *audiences) UnmarshalJSON(data []byte) error {
	if bytes.HasPrefix(data, []byte(`"`)) {
		*a = []string{""}
		return json.Unmarshal(data, &(*a)[0])
	}
	return json.Unmarshal(data, (*[]string)(a))
}

// IsJWT reports whether a bearer token looks like a Kubernetes token: a signed JWT in compact form
// (RFC 7515) of limited length. It decodes nothing.
func IsJWT(token string) bool {
	return len(token) <= maxToken && strings.Count(token, ".") == 2 && strings.HasPrefix(token, "eyJ")
}

// CheckClaims reads a token's claims without verifying its signature, and returns its expiry. It
// rejects tokens for other audiences, expired tokens, and tokens that are not bound to a pod.
// Kubernetes' TokenReview would reject these tokens anyway. Rejecting them here keeps a flood of
// them from causing requests to Kubernetes. Errors wrap [ErrRefused].
func CheckClaims(token, audience string, now time.Time) (expires time.Time, err error) {
	if !IsJWT(token) {
		return expires, fmt.Errorf("%w: not a JWT", ErrRefused)
	}
	_, rest, _ := strings.Cut(token, ".")
	payload, signature, _ := strings.Cut(rest, ".")
	if signature == "" {
		return expires, fmt.Errorf("%w: not signed", ErrRefused)
	}
	text, err := base64.RawURLEncoding.DecodeString(payload)
	if err != nil {
		return expires, fmt.Errorf("%w: claims are not base64url", ErrRefused)
	}
	var c claims
	if err := json.Unmarshal(text, &c); err != nil {
		return expires, fmt.Errorf("%w: invalid claims", ErrRefused)
	}
	expires = time.Unix(c.Expires, 0)
	switch {
	case !slices.Contains(c.Audience, audience):
		return expires, fmt.Errorf("%w: the audience is not %q", ErrRefused, audience)
	case c.Expires <= 0 || now.After(expires.Add(skew)):
		return expires, fmt.Errorf("%w: expired", ErrRefused)
	case c.Kubernetes.Pod.Name == "" || c.Kubernetes.Pod.UID == "":
		return expires, fmt.Errorf("%w: not bound to a pod", ErrRefused)
	}
	return expires, nil
}
