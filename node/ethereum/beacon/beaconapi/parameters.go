package beaconapi

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
)

// Parameters describe a beacon node's network, in the notation of the Beacon API. A parameter that
// the beacon node does not report is empty.
type Parameters struct {
	ChainID, DepositContract                               string
	GenesisTime, GenesisValidatorsRoot, GenesisForkVersion string
	SecondsPerSlot, SlotsPerEpoch, MaxCommitteesPerSlot    string
}

// AskParameters asks a beacon node which network it is on. It needs no Network in cfg.
func AskParameters(ctx context.Context, cfg Config) (Parameters, error) {
	c, err := NewClient(cfg)
	if err != nil {
		return Parameters{}, err
	}
	defer c.Config.HTTP.CloseIdleConnections()
	var p Parameters
	for path, fields := range map[string]map[string]*string{
		"/eth/v1/config/deposit_contract": {"chain_id": &p.ChainID, "address": &p.DepositContract},
		"/eth/v1/beacon/genesis": {
			"genesis_time":            &p.GenesisTime,
			"genesis_validators_root": &p.GenesisValidatorsRoot,
			"genesis_fork_version":    &p.GenesisForkVersion,
		},
		"/eth/v1/config/spec": {
			"SECONDS_PER_SLOT":        &p.SecondsPerSlot,
			"SLOTS_PER_EPOCH":         &p.SlotsPerEpoch,
			"MAX_COMMITTEES_PER_SLOT": &p.MaxCommitteesPerSlot,
		},
	} {
		answer, err := Ask[struct{ Data map[string]any }](ctx, c, http.MethodGet, path, nil)
		if err != nil {
			return Parameters{}, err
		}
		for name, field := range fields {
			*field, _ = answer.Data[name].(string)
		}
		// Newer specifications replace SECONDS_PER_SLOT with SLOT_DURATION_MS.
		text, _ := answer.Data["SLOT_DURATION_MS"].(string)
		if ms, err := strconv.ParseFloat(text, 64); err == nil {
			p.SecondsPerSlot = cmp.Or(p.SecondsPerSlot, strconv.FormatFloat(ms/1000, 'f', -1, 64))
		}
	}
	return p, nil
}
