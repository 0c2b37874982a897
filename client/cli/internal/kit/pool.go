package kit

import (
	"cmp"
	"errors"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
)

// poolFlag is never set to an empty name: an unset shell variable must not select another owner's keys.
type poolFlag struct{ name *string }

func (p poolFlag) String() string { return *p.name }

func (poolFlag) Type() string { return "string" }

func (p poolFlag) Set(name string) error {
	if name == "" {
		return errors.New("expected the name of a pool")
	}
	*p.name = name
	return nil
}

// AddPoolFlag adds --pool without a variable: KEYSTEWARD_POOL is set for a pod's commands.
func AddPoolFlag(cmd *cobra.Command, name *string, usage string) {
	AddPodsPoolFlag(cmd, name, usage)
	WithoutVariable(cmd, "pool")
}

// AddPodsPoolFlag adds --pool with its variable.
func AddPodsPoolFlag(cmd *cobra.Command, name *string, usage string) {
	cmd.Flags().Var(poolFlag{name}, "pool", usage)
}

func (l *Listing) ByPool(cmd *cobra.Command) *cobra.Command {
	AddPoolFlag(cmd, &l.OnlyPool, "show only this pool")
	return cmd
}

// HeaderWithPool adds a last column for [PoolName], which is shown only if a named pool appears.
func (g *Grid) HeaderWithPool(titles ...any) {
	g.Header(append(titles, "POOL")...)
	g.OmitIfAll("POOL", client.DefaultPool)
}

// PoolName names the pool of an answer's field.
func PoolName(field string) string { return cmp.Or(field, client.DefaultPool) }
