// Package izar keeps a cluster from buying stake that may not reach the Izar fork, or that comes
// after it.
package izar

import (
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// Explain says why payments wait, and before the fork how to pay anyway.
func Explain(view *fsm.View) string {
	if view.IsAfterIzar() {
		return validator.IzarEnd
	}
	return validator.IzarWarning + "; to pay anyway, start the servers with --deposits-before-izar"
}

// Hold reports whether new validators and top-ups wait. It must not block.
type Hold func() bool

// Applies reports whether new validators and top-ups wait now. A nil Hold never applies.
func (h Hold) Applies() bool { return h != nil && h() }
