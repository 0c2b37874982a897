// Package pq has the commands that get validators through the Izar fork.
package pq

import (
	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// Command returns the group of commands, in the order in which an operator needs them.
func Command(a *kit.App) *cobra.Command {
	return kit.Group(
		"pq",
		"Register post-quantum keys for the Izar fork",
		planCommand(a),
		buildCommand(a),
		registerCommand(a),
		listCommand(a),
	)
}
