package outside

import (
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"regexp"
	"strings"
	"time"
)

// maxRefusal is how many bytes of a refusal are read.
const maxRefusal = 1 << 20

// Refusal is the answer of a service, or of a proxy in front of it, that did not carry out a
// request.
type Refusal struct {
	// Status is the HTTP status. It is 200 if only the body reports the refusal.
	Status int
	// Reason is the service's own text: one short line without credentials. It can be empty.
	Reason      string
	RateLimited bool
	// Pause is how long no request is sent to the service after this refusal.
	Pause time.Duration
	// Unsent means that the request was not sent because of such a pause. The other fields then
	// describe the earlier refusal that began the pause.
	Unsent bool

	proxyNote string
}

// Error implements error.
func (r *Refusal) Error() string {
	text := "refused"
	if r.Status != http.StatusOK {
		text = strings.TrimSpace(fmt.Sprintf("HTTP status %d %s", r.Status, http.StatusText(r.Status)))
	}
	if r.RateLimited {
		text = "rate limit reached: " + text
	}
	if r.Reason != "" {
		text += fmt.Sprintf(": %q", r.Reason)
	}
	if r.Pause > BriefPause {
		text += fmt.Sprintf(" (requests pause for %v)", r.Pause)
	}
	return text + r.proxyNote
}

// Refusal describes a response to a request that a library has sent to the service.
func (s *Service) Refusal(status int, body []byte) *Refusal {
	return s.refusal(status, body, secretsOf(nil, s.url, s.proxy))
}

func (s *Service) refusal(status int, body []byte, secrets Secrets) *Refusal {
	r := &Refusal{Status: status, Reason: secrets.Reason(body)}
	r.RateLimited = status == http.StatusTooManyRequests || MentionsRateLimit(r.Reason)
	if s.url.Scheme == "http" { // A proxy cannot answer inside a TLS connection.
		r.proxyNote = proxyNote(s.proxy)
	}
	return r
}

var rateLimitWords = regexp.MustCompile(
	`(?i)\brate.?limit|request rate|too many requests|request (count|limit) (exceeded|reached)|units per second`)

// MentionsRateLimit recognizes the rate limit of a provider that does not use status 429.
func MentionsRateLimit(reason string) bool { return rateLimitWords.MatchString(reason) }

// Advice says what an operator can do about a failed call. The argument flag is the flag that has
// the service's URL.
func Advice(err error, flag string) string {
	r, answered := errors.AsType[*Refusal](err)
	switch {
	case !answered:
		return "check that it is running and that " + flag + " is correct"
	case r.RateLimited:
		return "raise the provider's limit, or use another " + flag
	case strings.Contains(r.Reason, "invalid host specified"):
		return "add the host name of " + flag + " to geth's --http.vhosts"
	case r.Status == http.StatusUnauthorized, r.Status == http.StatusForbidden:
		return "check the credentials for " + flag + ", and that this machine is allowed to connect"
	}
	return "check its log and that " + flag + " is correct"
}

var markup = regexp.MustCompile(`(?is)<style.*?</style>|<script.*?</script>|<[^>]*>`)

// Reason extracts the message from the body of a refusal, which is JSON, HTML or plain text, and
// passes it to [Secrets.Quote].
func (s Secrets) Reason(body []byte) string {
	text := strings.TrimSpace(string(body))
	var document any
	if json.Unmarshal(body, &document) == nil && messageIn(document) != "" {
		text = messageIn(document)
	} else if strings.HasPrefix(text, "<") {
		text = html.UnescapeString(markup.ReplaceAllString(text, " "))
	}
	return s.Quote(text)
}

func messageIn(value any) string {
	var candidates []any
	switch v := value.(type) {
	case string:
		return v
	case []any:
		candidates = v
	case map[string]any:
		candidates = []any{v["message"], v["detail"], v["error"], v["errors"]}
	}
	for _, candidate := range candidates {
		if message := messageIn(candidate); message != "" {
			return message
		}
	}
	return ""
}
