package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/keysteward/keysteward/node/textfile"
)

// Token is a bearer token. It prints as "[redacted]".
type Token string

const redaction = "[redacted]"

// String returns "[redacted]".
func (Token) String() string { return redaction }

// GoString returns "[redacted]" for the verb %#v.
func (Token) GoString() string { return redaction }

// Format writes "[redacted]" whatever the verb.
func (Token) Format(state fmt.State, _ rune) { _, _ = io.WriteString(state, redaction) }

// LogValue returns "[redacted]" to log/slog.
func (Token) LogValue() slog.Value { return slog.StringValue(redaction) }

// MarshalText returns "[redacted]" to text encoders, JSON among them.
func (Token) MarshalText() ([]byte, error) { return []byte(redaction), nil }

// maxTokenFile bounds a token file in bytes. A service-account token takes about a kilobyte.
const maxTokenFile = 64 << 10

// ErrToken is wrapped by errors about a token or its file. They never contain the token.
var ErrToken = errors.New("unusable token")

// withToken returns the request with its token. It is called before a server's time to answer
// begins, so that a slow TokenFunc does not make the server seem silent.
func (c *Client) withToken(ctx context.Context, q call) (call, error) {
	var err error
	switch {
	case q.token != "":
	case c.config.TokenFunc != nil:
		q.token, err = c.callTokenFunc(ctx)
	case c.config.TokenFile != "":
		q.token, err = ReadToken(c.config.TokenFile)
	default:
		q.token = c.config.Token
	}
	if err != nil {
		return q, fatalError{err}
	}
	return q, nil
}

func (c *Client) callTokenFunc(ctx context.Context) (Token, error) {
	ctx, cancel := context.WithTimeout(ctx, c.config.RequestTimeout)
	defer cancel()
	token, err := c.config.TokenFunc(ctx)
	if err != nil {
		return "", fmt.Errorf("%w: TokenFunc failed: %w", ErrToken, err)
	}
	if token == "" {
		return "", fmt.Errorf("%w: TokenFunc returned an empty token", ErrToken)
	}
	if err := token.check(); err != nil {
		return "", fmt.Errorf("%w, in the result of TokenFunc", err)
	}
	return token, nil
}

// ReadToken reads a token file and trims white space. Errors wrap ErrToken.
func ReadToken(file string) (Token, error) {
	raw, err := textfile.ReadUpTo(file, maxTokenFile)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrToken, err)
	}
	defer clear(raw)
	text, err := textfile.Document(raw)
	if err != nil {
		return "", fmt.Errorf("%w: %s: %w", ErrToken, file, err)
	}
	defer clear(text)
	token := Token(bytes.TrimSpace(text))
	if token == "" {
		return "", fmt.Errorf("%w: %s is empty", ErrToken, file)
	}
	if err := token.check(); err != nil {
		return "", fmt.Errorf("%w, in %s", err, file)
	}
	return token, nil
}

// check rejects spaces and all characters that are not printable ASCII. The syntax of RFC 6750 is
// stricter.
func (t Token) check() error {
	for i := range len(t) {
		if t[i] <= ' ' || t[i] > '~' {
			return fmt.Errorf("%w: character %d is a space or not printable ASCII", ErrToken, i+1)
		}
	}
	return nil
}
