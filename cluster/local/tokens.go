package local

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"github.com/keysteward/keysteward/api/access"
)

var roles = []access.Role{access.RoleAdmin, access.RoleOperator, access.RoleViewer}

// tokens has the paths of the token files. Hashes is the path of the file with the tokens' hashes,
// which the nodes read.
type tokens struct {
	Admin, Operator, Viewer string
	Hashes                  string
}

type tokenHash struct {
	Name   string      `json:"name"`
	Role   access.Role `json:"role"`
	SHA256 string      `json:"sha256"`
}

// openTokens creates the tokens that are missing. If none is missing, it keeps the file of hashes,
// because operators may have added tokens to it.
func openTokens(f *dataFolder) (tokens, error) {
	t := tokens{
		Admin:    f.pathTo("tokens", "admin"),
		Operator: f.pathTo("tokens", "operator"),
		Viewer:   f.pathTo("tokens", "viewer"),
		Hashes:   f.pathTo("tokens", "hashes.json"),
	}
	created := !exists(t.Hashes)
	var list []tokenHash
	for i, path := range []string{t.Admin, t.Operator, t.Viewer} {
		token, err := readOrCreateFile(path, func() (string, error) {
			created = true
			token, _ := access.NewToken()
			return token, nil
		})
		if err != nil {
			return t, fmt.Errorf("token of the %s: %w", roles[i], err)
		}
		hash := sha256.Sum256([]byte(token))
		list = append(list, tokenHash{Name: string(roles[i]), Role: roles[i], SHA256: hex.EncodeToString(hash[:])})
	}
	if !created {
		return t, nil
	}
	raw, err := json.MarshalIndent(map[string]any{"tokens": list}, "", "  ")
	if err != nil {
		return t, fmt.Errorf("hashes of tokens: %w", err)
	}
	return t, writeFile(t.Hashes, append(raw, '\n'))
}
