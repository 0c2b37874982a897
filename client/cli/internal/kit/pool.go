package kit

import (
	"cmp"
	"errors"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
)

// poolFlag is the value of --pool. It rejects an empty name, so that an unset shell variable cannot
// select another owner's keys.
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

// AddPoolFlag adds a flag --pool that ignores KEYSTEWARD_POOL. That variable is meant for the
// commands that a validator pod runs (see [AddPodsPoolFlag]), and must not silently select a pool
// for other commands.
func AddPoolFlag(cmd *cobra.Command, name *string, usage string) {
	AddPodsPoolFlag(cmd, name, usage)
	WithoutVariable(cmd, "pool")
}

// AddPodsPoolFlag adds a flag --pool that KEYSTEWARD_POOL can set.
func AddPodsPoolFlag(cmd *cobra.Command, name *string, usage string) {
	cmd.Flags().Var(poolFlag{name}, "pool", usage)
}

func (l *Listing) ByPool(cmd *cobra.Command) *cobra.Command {
	AddPoolFlag(cmd, &l.OnlyPool, "show only this pool")
	return cmd
}

// HeaderWithPool sets the column titles, and appends the title POOL. Each row must then end with a
// [PoolName]. The column is omitted if all rows are in the default pool.
func (g *Grid) HeaderWithPool(titles ...any) {
	g.Header(append(titles, "POOL")...)
	g.OmitIfAll("POOL", client.DefaultPool)
}

// PoolName returns the name to show for the pool field of a server's answer. Servers leave that
// field empty for the default pool.
func PoolName(field string) string { return cmp.Or(field, client.DefaultPool) }

// NoPool is the pool name that the servers report for a key without a pool. Only adopted keys
// (derived from the seed, with a deposit found on the chain) can lack one.
const NoPool = "(none)"

// RequirePool fails if --pool is missing. It does not use [RequireFlags], whose error suggests
// an environment variable that --pool ignores.
func RequirePool(name string) error {
	if name == "" {
		return Usagef("--pool is required: see keysteward pools list")
	}
	return nil
}
