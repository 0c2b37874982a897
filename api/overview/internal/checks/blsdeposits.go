package checks

import (
	"slices"

	"github.com/keysteward/keysteward/api/overview/facts"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/node/ethereum/beacon/beaconapi"
	"github.com/keysteward/keysteward/node/ethereum/beacon/watcher"
	"github.com/keysteward/keysteward/node/ethereum/validator"
	"github.com/keysteward/keysteward/node/ethereum/waiting"
)

var BLSDeposits = &Kind{
	Code: "bls-deposits", Severity: warning, Area: wire.AreaDeposits,
	Alert: generalAlert, Runbook: remedyTable,
	When: "the servers pay with [`--bls-withdrawal`](../validators/stakes.md#bls-credentials) " +
		"on a public network, or before a fork after Gloas",
}

var blsCredentials = Check{Kinds: []*Kind{BLSDeposits}, Find: blsDepositItems}

// blsDepositItems warns if the cluster creates validators with BLS credentials on a chain that will
// burn such deposits. A custom network may never get that fork, so on a custom network the item
// appears only if there is evidence of a coming fork.
func blsDepositItems(f *facts.Facts) []Item {
	followsGloas := func(fork watcher.Fork) bool { return beaconapi.FollowsGloas(fork.Name) }
	held := waiting.Code(f.View.DepositStatus().GetCode()) == waiting.BLSCredentials
	forkExpected := held || slices.ContainsFunc(f.Outlook.Forks(), followsGloas)
	atRisk := forkExpected || slices.Contains(validator.NetworkNames(), f.Network)
	if !f.BLSDeposits || !atRisk {
		return nil
	}
	return []Item{{
		Kind: BLSDeposits, Title: "New validators get BLS withdrawal credentials (0x00)",
		Text: "Starting with the Heze fork, such a deposit is burned, and the Izar fork locks the stake of " +
			"earlier ones. The cluster stops paying such deposits once a beacon node reports a fork " +
			"after Gloas.",
		Action: "Replace --bls-withdrawal with --withdrawal-address on all servers.",
	}}
}
