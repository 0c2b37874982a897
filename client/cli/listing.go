package cli

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
)

// listing contains the flags of commands that print objects.
type listing struct {
	connection
	output

	state                  string
	states                 []string
	onlyNamespace, onlyPod string

	watching bool
	perKey   bool             // the list grows with the number of keys
	appends  bool             // with --watch, each run prints only what is new
	onEvent  func(wire.Event) // with --watch; it may be nil, and runs concurrently with the command
}

func (l *listing) command(a *app, use, short string, args cobra.PositionalArgs, run clientFunc) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short, Args: args, RunE: l.checked(l.with(a, run))}
	l.connection.addTo(cmd, defaultTimeout)
	l.output.addTo(cmd)
	return cmd
}

// list is command for a table whose rows begin with a name. With --watch, run is called repeatedly.
func (l *listing) list(a *app, use, short string, args cobra.PositionalArgs, run clientFunc) *cobra.Command {
	cmd := l.watchable(a, l.command(a, use, short, args, run), run)
	cmd.PreRunE = func(*cobra.Command, []string) error { return cmp.Or(l.checkState(), l.checkPod()) }
	l.addListFlags(cmd)
	return cmd
}

func (l *listing) byState(cmd *cobra.Command, states []string) *cobra.Command {
	l.states = states
	cmd.Flags().StringVar(&l.state, "state", "", "show only this state: "+strings.Join(states, ", "))
	complete(cmd, "state", states...)
	// Scripts set KEYSTEWARD_STATE for these two lists; their other lists must stay complete.
	if !slices.Equal(states, keyStates) && !slices.Equal(states, depositStates) {
		withoutVariable(cmd, "state")
	}
	return cmd
}

func (l *listing) byNamespace(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringVarP(&l.onlyNamespace, "namespace", "n", "", "show only this namespace")
	withoutVariable(cmd, "namespace")
	return cmd
}

func (l *listing) byPod(cmd *cobra.Command) *cobra.Command {
	l.perKey = true
	cmd.Flags().StringVar(&l.onlyPod, "pod", "", "show only this pod: NAME or NAMESPACE/NAME")
	withoutVariable(cmd, "pod")
	return l.byNamespace(cmd)
}

func (l *listing) checkState() error {
	if l.state == "" {
		return nil
	}
	i := slices.IndexFunc(l.states, func(state string) bool {
		return strings.EqualFold(state, l.state) || strings.EqualFold(stateWords[state], l.state)
	})
	if i < 0 {
		return usagef("--state %q: choose one of %s", l.state, strings.Join(l.states, ", "))
	}
	l.state = l.states[i]
	return nil
}

// stateWords are the words of the documentation for states that the API names otherwise.
var stateWords = map[string]string{string(wire.KeyStateResting): "quarantined", string(wire.DepositStateMined): "included"}

func (l *listing) checkPod() error {
	namespace, pod, both := strings.Cut(l.onlyPod, "/")
	switch {
	case !both:
	case namespace == "" || pod == "":
		return usagef("--pod %q: expected NAME or NAMESPACE/NAME", l.onlyPod)
	case !l.inNamespace(namespace):
		return usagef("--pod %s is not in --namespace %s", l.onlyPod, l.onlyNamespace)
	default:
		l.onlyNamespace, l.onlyPod = namespace, pod
	}
	return nil
}

func (l *listing) hasState(state string) bool { return l.state == "" || l.state == state }

func (l *listing) inNamespace(namespace string) bool {
	return l.onlyNamespace == "" || l.onlyNamespace == namespace
}

func (l *listing) hasPod(namespace, pod string) bool {
	return l.inNamespace(namespace) && (l.onlyPod == "" || l.onlyPod == pod)
}

// hasKey reports whether a pod that the flags select holds the key, or waits for it.
func (l *listing) hasKey(key wire.Key) bool {
	namespace, pod, _ := strings.Cut(key.ReservedBy, "/")
	return l.hasPod(key.Holder.Namespace, key.Holder.Pod) || l.hasPod(namespace, pod)
}
