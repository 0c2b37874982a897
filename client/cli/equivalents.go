package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// kubectlEquivalents maps the commands of kubectl and similar programs to ours.
var kubectlEquivalents = map[string]string{
	"logs": "get events", "log": "get events", "activity": "get events",
	"top": "status", "health": "status", "watch": "status --watch", "ps": "get pods",
	"validators": "get keys", "validator": "get keys",
	"cordon": "pause", "uncordon": "resume", "create": "apply", "edit": "apply", "patch": "apply",
	"config": "context", "auth": "whoami", "cluster-info": "cluster status",
	"api-resources": "get --help", "explain": "get --help",
}

// suggestEquivalents registers what to suggest when the user types a kind without its verb, such as
// "keysteward pods", or a command of another program. A suggestion by spelling alone would name an
// unrelated command, such as "pools" for "pods".
func suggestEquivalents(root *cobra.Command) {
	get := mustFindCommand(root, "get")
	describe := mustFindCommand(root, "describe")
	for _, kind := range get.Commands() {
		if kind.Hidden {
			continue
		}
		for _, word := range slices.Concat([]string{kind.Name(), strings.TrimSuffix(kind.Name(), "s")}, kind.Aliases) {
			// "key import" is a misspelling of "keys import".
			if group, _, _ := root.Find([]string{word + "s"}); group != root {
				continue
			}
			plural := kind.Name()
			if kind.HasAlias(word) && len(word) > len("po") {
				plural = word
			}
			kit.Suggest(root, word, "get "+plural)
		}
	}
	for word, command := range kubectlEquivalents {
		kit.Suggest(root, word, command)
		if kind, isKind := strings.CutPrefix(command, "get "); isKind {
			kit.Suggest(get, word, kind)
			kit.Suggest(describe, word, kind)
		}
	}
}
