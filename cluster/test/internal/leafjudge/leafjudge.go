// Package leafjudge signs with post-quantum keys as validator clients do, and finds leaves that have
// signed twice.
package leafjudge

import (
	"crypto/rand"
	"fmt"
	"slices"
	"sync"

	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

// Counter is a client's key. Like Lighthouse and Prysm, it signs at one leaf after the other.
type Counter struct {
	Key    leanxmss.PublicKey
	Signer *leanxmss.Signer
	Next   uint32
}

// Signed is a signature that the judge has seen.
type Signed struct {
	Key       leanxmss.PublicKey
	Message   leanxmss.Message
	Signature *leanxmss.Signature
}

type leaf struct {
	key    leanxmss.PublicKey
	number uint32
}

// Judge sees every signature. Its zero value is ready for concurrent use.
type Judge struct {
	mu         sync.Mutex
	all        []Signed
	used       map[leaf]bool
	violations []string
}

// Sign signs a new message at the counter's next leaf.
func (j *Judge) Sign(c *Counter) {
	var message leanxmss.Message
	_, _ = rand.Read(message[:])
	signature, err := c.Signer.Sign(message, c.Next)
	c.Next++
	j.mu.Lock()
	defer j.mu.Unlock()
	if err != nil || !c.Key.Verify(message, signature) {
		j.violations = append(j.violations, fmt.Sprintf("key %s cannot sign at leaf %d: %v", c.Key, c.Next-1, err))
		return
	}
	at := leaf{c.Key, signature.Leaf()}
	if j.used[at] {
		j.violations = append(j.violations, fmt.Sprintf("leaf %d of key %s has signed two messages", at.number, c.Key))
	}
	if j.used == nil {
		j.used = make(map[leaf]bool)
	}
	j.used[at] = true
	j.all = append(j.all, Signed{c.Key, message, signature})
}

// Signatures returns all valid signatures, oldest first.
func (j *Judge) Signatures() []Signed {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.all)
}

// Violations returns the leaves that have signed twice, or could not sign.
func (j *Judge) Violations() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.violations)
}
