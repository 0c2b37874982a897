package kubeconfig

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"
)

// lastSecond is the end of the year 9999, the latest time that RFC 3339 can express.
const lastSecond = 253402300799

// TokenValidity returns the claims iat and exp of a JWT (RFC 7519) in UTC, without verifying it.
// A time is zero if the claim is missing, or if the token is not a JWT.
func TokenValidity(token string) (issued, expires time.Time) {
	claims := claimsOf(token)
	return claimTime(claims.Issued), claimTime(claims.Expires)
}

type tokenClaims struct {
	Issued  float64 `json:"iat"`
	Expires float64 `json:"exp"`
}

func claimsOf(token string) (claims tokenClaims) {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return tokenClaims{}
	}
	payload, err := fromBase64([]byte(parts[1]))
	if err != nil || json.Unmarshal(payload, &claims) != nil {
		return tokenClaims{}
	}
	return claims
}

func claimTime(seconds float64) time.Time {
	if seconds < 1 || seconds > lastSecond {
		return time.Time{}
	}
	return time.Unix(int64(seconds), 0).UTC()
}

// checkToken rejects tokens that no API server would accept.
func checkToken(token string) error {
	const field = "user.token"
	decoded, _ := base64.StdEncoding.DecodeString(token)
	defer clear(decoded)
	switch {
	case strings.HasPrefix(strings.ToLower(token), "bearer "):
		return refuse(field, `remove "Bearer " before the token`)
	case strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }):
		return refuse(field, "contains characters that are invalid in a token")
	case strings.HasPrefix(string(decoded), "eyJ") && strings.Count(string(decoded), ".") == 2:
		return refuse(field, "the token is still in base64, as in a Secret: decode it (base64 -d)")
	}
	return nil
}
