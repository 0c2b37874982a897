package overview

import (
	"slices"

	"github.com/keysteward/keysteward/api/attention"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/node/ethereum/beacon"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

// blsDepositItems warns if the cluster creates validators with BLS credentials on a chain that will
// burn such deposits. A custom network may never get that fork, so on a custom network the item
// appears only if there is evidence of a coming fork.
func (ov *fullOverview) blsDepositItems(view *fsm.View, cfg Config) []item {
	isUnknown := func(f beacon.Fork) bool { return f.Name != "" && !f.IsKnown() }
	held := waiting.Code(view.DepositStatus().GetCode()) == waiting.BLSCredentials
	forkExpected := held || isUnknown(ov.outlook.Fork) || slices.ContainsFunc(ov.outlook.Scheduled, isUnknown)
	atRisk := forkExpected || slices.Contains(validator.NetworkNames(), cfg.Network)
	if !cfg.BLSDeposits || !atRisk {
		return nil
	}
	return []item{{
		kind: attention.BLSDeposits, title: "New validators get BLS withdrawal credentials (0x00)",
		text: "From the Heze fork on, such a deposit is burned, " +
			"even if it was made earlier and still waits in the queue. " +
			"None is paid once a beacon node knows of a fork after Gloas.",
		action: "Replace --bls-withdrawal by --withdrawal-address on all servers.",
	}}
}
