package transfer

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/keycheck"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/format"
)

// warnOfImported prints the warnings about imported keys. It runs after the import, because some
// files reveal their public keys only when they are decrypted. Imported keys start in quarantine,
// so the warnings still come before the keys are used.
func (r *importRun) warnOfImported(ctx context.Context, cmd *cobra.Command) {
	check := wire.KeyCheck{Operation: wire.KeyCheckOperationImport, Pool: r.flags.pool}
	for _, row := range r.rows {
		if row.Result == string(wire.ImportResultImported) || row.Result == resultWouldImport {
			check.Pubkeys = append(check.Pubkeys, row.Pubkey)
		}
	}
	if _, err := keycheck.Warn(ctx, cmd, r.client, check, false); err != nil {
		kit.Warn(cmd, keycheck.NotChecked+err.Error())
	}
	r.warnOfLeftPauses(ctx, cmd, check.Pubkeys)
}

// warnOfLeftPauses warns if keys that are imported again move out of a paused pool, whose pause
// then no longer covers them. The servers' check cannot find this, because after the import it sees
// only the new pool.
func (r *importRun) warnOfLeftPauses(ctx context.Context, cmd *cobra.Command, imported []string) {
	leaving := make(map[string]int)
	for _, text := range imported {
		public, err := validator.ParsePublicKey(text)
		if known := r.known[public]; err == nil && known.reimportable {
			leaving[kit.PoolName(known.pool)]++
		}
	}
	delete(leaving, r.flags.pool)
	if r.flags.pool == "" || len(leaving) == 0 {
		return
	}
	list, err := r.client.Pauses(ctx)
	if err != nil {
		kit.Warn(cmd, keycheck.NotChecked+err.Error())
	}
	for _, p := range list.Pauses {
		if n := leaving[p.Name]; p.Scope == "pool" && n > 0 {
			kit.Warn(cmd, "the pause of pool "+p.Name+" no longer covers "+format.Plural(n, "key")+
				" after the import: if a key must not sign, run keysteward pause with its public key")
		}
	}
}
