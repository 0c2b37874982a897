package kit

import (
	"context"

	"github.com/keysteward/keysteward/client"
)

// Candidates are names for completion, with their descriptions.
type Candidates map[string]string

// CommandLine is what the user has typed before the Tab key.
type CommandLine struct {
	// Word is the incomplete word that is being completed.
	Word string
	// Names maps a kind of object, such as "NAMESPACE", to the name that the user has already typed
	// for it.
	Names map[string]string
}

type Completer func(context.Context, *client.Client, CommandLine) (Candidates, error)

// Allows reports whether the user has typed either this name or no name for a kind of object.
func (l CommandLine) Allows(subject, name string) bool {
	return l.Names[subject] == "" || l.Names[subject] == name
}

func CandidatesOf[T any](list []T, of func(T) (name, description string)) Candidates {
	found := make(Candidates, len(list))
	for _, one := range list {
		name, description := of(one)
		found[name] = description
	}
	return found
}
