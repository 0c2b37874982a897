// Package izar keeps a cluster from buying stake that may not reach the Izar fork.
package izar

import "github.com/keysteward/keysteward/node/ethereum/validator"

// Explanation says why payments wait, and how to pay anyway.
const Explanation = validator.IzarWarning + "; to pay anyway, start the servers with --deposits-before-izar"

// Hold reports whether new validators and top-ups wait. It must not block.
type Hold func() bool

// Applies reports whether new validators and top-ups wait now. A nil Hold never applies.
func (h Hold) Applies() bool { return h != nil && h() }
