package kit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
)

// Listing contains the flags of commands that print objects.
type Listing struct {
	Connection
	Output

	State                  string
	states                 []string
	OnlyNamespace, OnlyPod string
	OnlyPool               string
	allNamespaces          bool

	Watching bool
	// perKey means that the list grows with the number of keys, so that reading it can be slow.
	perKey bool
	// Appends is true if each update of --watch prints only new rows, instead of the whole list.
	Appends bool
	// OnEvent, if set, receives the events during --watch. It runs concurrently with the command.
	OnEvent func(wire.Event)
}

func (l *Listing) Command(a *App, use, short string, args cobra.PositionalArgs, run clientFunc) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: args, RunE: l.Checked(l.With(a, run))}
	l.Connection.AddTo(cmd, DefaultTimeout)
	l.Output.AddTo(cmd)
	return cmd
}

// List returns a command that prints a list of objects. Each row must begin with the object's name,
// for --output name. The command also has the flag --watch, which calls run repeatedly.
func (l *Listing) List(a *App, use, short string, args cobra.PositionalArgs, run clientFunc) *cobra.Command {
	cmd := l.Watchable(a, l.Command(a, use, short, args, run), run)
	cmd.PreRunE = func(*cobra.Command, []string) error { return cmp.Or(l.checkState(), l.checkNamespace()) }
	l.AddListFlags(cmd)
	return cmd
}

func (l *Listing) ByState(cmd *cobra.Command, states []string) *cobra.Command {
	l.states = states
	cmd.Flags().StringVar(&l.State, "state", "", "show only this state: "+strings.Join(states, ", "))
	Complete(cmd, "state", states...)
	// Scripts set KEYSTEWARD_STATE for the lists of keys and deposits. The variable must not filter
	// any other list.
	if !slices.Equal(states, KeyStates) && !slices.Equal(states, DepositStates) {
		WithoutVariable(cmd, "state")
	}
	return cmd
}

func (l *Listing) ByNamespace(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVarP(&l.OnlyNamespace, "namespace", "n", "", "show only this namespace")
	WithoutVariable(cmd, "namespace")
	cmd.Flags().BoolVarP(&l.allNamespaces, FlagAllNamespaces, "A", false, "show all namespaces, as without --namespace")
	WithoutVariable(cmd, FlagAllNamespaces)
	return cmd
}

// FlagAllNamespaces is a flag without effect. It exists because users of kubectl type it by habit.
const FlagAllNamespaces = "all-namespaces"

func (l *Listing) checkNamespace() error {
	if l.allNamespaces && l.OnlyNamespace != "" {
		return Usagef("--all-namespaces contradicts the namespace %q: omit one of them", l.OnlyNamespace)
	}
	return nil
}

// GrowsWithKeys makes --watch read the list less often.
func (l *Listing) GrowsWithKeys(cmd *cobra.Command) *cobra.Command {
	l.perKey = true
	return cmd
}

func (l *Listing) ByPod(cmd *cobra.Command) *cobra.Command {
	l.perKey = true
	cmd.Flags().StringVar(&l.OnlyPod, "pod", "", "show only this pod: NAME or NAMESPACE/NAME")
	WithoutVariable(cmd, "pod")
	return l.ByNamespace(cmd)
}

func (l *Listing) checkState() error {
	if l.State == "" {
		return nil
	}
	i := slices.IndexFunc(l.states, func(state string) bool {
		return strings.EqualFold(state, l.State) || strings.EqualFold(StateWords[state], l.State)
	})
	if i < 0 {
		return Usagef("--state %q: choose one of %s", l.State, strings.Join(l.states, ", "))
	}
	l.State = l.states[i]
	return nil
}

// StateWords maps the API's names of states to the words that the documentation uses, where the two
// differ.
var StateWords = map[string]string{
	string(wire.KeyStateResting):   "quarantined",
	string(wire.DepositStateMined): "included",
}

func (l *Listing) HasState(state string) bool { return l.State == "" || l.State == state }

func (l *Listing) InNamespace(namespace string) bool {
	return l.OnlyNamespace == "" || l.OnlyNamespace == namespace
}

func (l *Listing) HasPod(namespace, pod string) bool {
	return l.InNamespace(namespace) && (l.OnlyPod == "" || l.OnlyPod == pod)
}

// PodsOf returns the pods that serve a key. If the server sent no such list, it returns the key's
// holder. That happens for a key in quarantine.
func PodsOf(key wire.Key) []wire.Pod {
	switch {
	case key.Pods != nil:
		return *key.Pods
	case key.Holder.Pod != "":
		return []wire.Pod{key.Holder}
	}
	return nil
}

var (
	KeyStates = []string{
		string(wire.KeyStateGenerated), string(wire.KeyStateOffered),
		string(wire.KeyStateDepositing), string(wire.KeyStateFree),
		string(wire.KeyStateHeld), string(wire.KeyStateShared), string(wire.KeyStateResting),
		string(wire.KeyStateRetired),
	}
	DepositStates = []string{
		string(wire.DepositStatePlanned), string(wire.DepositStateSigned), string(wire.DepositStateSent),
		string(wire.DepositStateMined), string(wire.DepositStateFinal),
	}
)

// ForEachPage calls page repeatedly, each time with the cursor that the previous call returned,
// until that cursor is empty.
func ForEachPage(page func(cursor string) (next string, err error)) error {
	seen := map[string]bool{"": true}
	for cursor := ""; ; {
		next, err := page(cursor)
		if err != nil || next == "" {
			return err
		}
		if seen[next] {
			return fmt.Errorf("%w: the server repeated a page", client.ErrAnswer)
		}
		seen[next] = true
		cursor = next
	}
}
