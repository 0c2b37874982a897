package deposits

import (
	"time"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/node/format"
)

// printFunds prints the balance and needs of the funding account.
func printFunds(g *kit.Grid, f wire.Funds) {
	if f.Account == "" {
		return
	}
	g.Note("funding account %s: %s ETH (block %d, %s); gas price %s gwei",
		f.Account, kit.InETH(f.BalanceWei), f.Block, f.At.Format(time.RFC3339),
		kit.Decimal(f.GasPriceWei, format.GweiDigits))
	g.Note("pending deposits need up to %s ETH; waiting deposits (%d) need up to %s ETH",
		kit.InETH(f.InFlightWei), f.Waiting, kit.InETH(f.WaitingWei))
	if kit.InETH(f.MissingWei) != "0" {
		g.Note("missing: %s ETH on account %s", kit.InETH(f.MissingWei), f.Account)
	}
}

// printDepositLimits prints the limits on new deposits.
func printDepositLimits(g *kit.Grid, p wire.Pace) {
	if p.Off {
		g.Note("deposits are disabled: pods get only free keys")
	}
	if p.MaxPerDay > 0 {
		g.Note("deposits signed within 24 hours: %d of at most %d", p.SignedToday, p.MaxPerDay)
	}
}

func printSpareKeys(g *kit.Grid, s wire.Spares) {
	if s.Wanted > 0 {
		g.Note("spare keys: %d wanted, %d free, %d pending, %d planned", s.Wanted, s.Free, s.OnTheirWay, s.Planned)
	}
}
