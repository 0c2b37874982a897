package outside

import (
	"encoding/base64"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"unicode"
)

const (
	// pieceLength is the length in bytes of the shortest fragment of a longer secret that is
	// redacted. Services truncate and escape the values that they echo, so looking for whole
	// secrets is not enough.
	pieceLength = 8
	// minPart is the length of the shortest path segment or query value that counts as a secret.
	// Shorter parts, such as "v3" and "eth", stay readable.
	minPart = 4
	// maxQuote limits a quoted text in bytes, because it goes into logs and the replicated state.
	maxQuote = 400
	// maxSearched limits the text that Quote searches for secrets. The rest is dropped.
	maxSearched = 16 << 10
)

// Secrets are credentials that must not appear in a message.
type Secrets []string

// secretsOf lists everything in the headers and URLs that can be a credential. It skips URLs that
// are nil.
func secretsOf(header http.Header, urls ...*url.URL) Secrets {
	var secrets Secrets
	var parts []string
	for _, values := range header {
		secrets = append(secrets, values...)
		for _, value := range values {
			_, token, _ := strings.Cut(value, " ") // The token follows a scheme such as Bearer.
			parts = append(parts, token)
		}
	}
	for _, u := range urls {
		if u == nil {
			continue
		}
		if u.User != nil {
			user := u.User.Username()
			password, _ := u.User.Password()
			secrets = append(secrets, user, password, base64.StdEncoding.EncodeToString([]byte(user+":"+password)))
		}
		parts = append(parts, partsOf(u)...)
	}
	for _, part := range parts {
		if len(part) >= minPart {
			secrets = append(secrets, part)
		}
	}
	return secrets
}

// partsOf returns the path segments and query values of a URL, both as they are sent and decoded.
func partsOf(u *url.URL) []string {
	parts := strings.Split(u.EscapedPath()+u.Path, "/")
	for parameter := range strings.SplitSeq(u.RawQuery, "&") {
		_, value, _ := strings.Cut(parameter, "=")
		if strings.Trim(value, "=") == "" {
			value = parameter // This is a key without a name, perhaps with the padding of base64.
		}
		decoded, _ := url.QueryUnescape(value)
		parts = append(parts, value, decoded)
	}
	return parts
}

// Quote turns a text from a service into one short line without the secrets.
func (s Secrets) Quote(text string) string {
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	text = strings.Join(words, " ")
	text = s.redact(text[:min(len(text), maxSearched)])
	if len(text) > maxQuote {
		text = text[:maxQuote] + "…"
	}
	return strings.ToValidUTF8(text, "")
}

// Hide removes the secrets from an error's text. It also removes the URL that net/http adds. It
// returns nil for nil.
func (s Secrets) Hide(err error) error {
	if withURL, ok := errors.AsType[*url.Error](err); ok {
		err = withURL.Err
	}
	// A refusal is already redacted. A network error contains only addresses, and redacting it
	// would garble an address that resembles a user name or a path.
	if err == nil || errors.As(err, new(*Refusal)) || errors.As(err, new(*net.OpError)) {
		return err
	}
	return &hiddenError{text: s.Quote(err.Error()), cause: err}
}

type hiddenError struct {
	text  string
	cause error
}

func (e *hiddenError) Error() string { return e.text }

func (e *hiddenError) Unwrap() error { return e.cause }

func (s Secrets) redact(text string) string {
	hidden := make([]bool, len(text))
	folded := lowerASCII(text)
	for _, secret := range s {
		for _, spelling := range []string{secret, url.QueryEscape(secret), url.PathEscape(secret)} {
			markSecretBytes(hidden, folded, lowerASCII(spelling))
		}
	}
	var result strings.Builder
	for i := range len(text) {
		switch {
		case !hidden[i]:
			result.WriteByte(text[i])
		case i == 0 || !hidden[i-1]:
			result.WriteString("[redacted]")
		}
	}
	return result.String()
}

// markSecretBytes sets hidden for all bytes of the text that belong to a piece of the secret. A
// very short secret is marked only as a whole word, because otherwise no text would stay readable.
func markSecretBytes(hidden []bool, text, secret string) {
	length := min(len(secret), pieceLength)
	for start := range len(text) - length + 1 {
		end := start + length
		insideWord := isWordByte(text, start-1) || isWordByte(text, end)
		if (length < minPart && insideWord) || !strings.Contains(secret, text[start:end]) {
			continue
		}
		for i := start; i < end; i++ {
			hidden[i] = true
		}
	}
}

func isWordByte(text string, i int) bool {
	if i < 0 || i >= len(text) {
		return false
	}
	return unicode.In(rune(text[i]), unicode.Letter, unicode.Digit)
}

// lowerASCII keeps the position of every byte, unlike strings.ToLower.
func lowerASCII(text string) string {
	lower := []byte(text)
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] = c - 'A' + 'a'
		}
	}
	return string(lower)
}
