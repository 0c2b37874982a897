package access

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
)

// tokenPrefix lets secret scanners recognize leaked tokens.
const tokenPrefix = "kst_"

// NewToken generates a bearer token from 32 random bytes. It also returns the token's SHA-256 hash,
// which is what a token file stores.
func NewToken() (token, sha256hex string) {
	var secret [32]byte
	_, _ = rand.Read(secret[:]) // rand.Read never fails.
	token = tokenPrefix + hex.EncodeToString(secret[:])
	clear(secret[:])
	hash := sha256.Sum256([]byte(token))
	return token, hex.EncodeToString(hash[:])
}

// TokenFile returns the text of a token file with one token.
func TokenFile(name string, role Role, sha256hex string) ([]byte, error) {
	file := tokenFile{Tokens: []tokenEntry{{Name: name, Role: role, SHA256: sha256hex}}}
	text, err := json.MarshalIndent(file, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode token file: %w", err)
	}
	text = append(text, '\n')
	if _, err := parseTokens(text); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrTokens, err)
	}
	return text, nil
}
