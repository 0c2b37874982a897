package chain

import (
	"time"

	"github.com/ethereum/go-ethereum/params"
)

// GloasTime returns when a public network forks to Gloas, which go-ethereum calls Amsterdam. It is
// zero for other networks.
func GloasTime(network string) time.Time {
	configs := map[string]*params.ChainConfig{
		"mainnet": params.MainnetChainConfig, "hoodi": params.HoodiChainConfig, "sepolia": params.SepoliaChainConfig,
	}
	config := configs[network]
	if config == nil || config.AmsterdamTime == nil {
		return time.Time{}
	}
	return time.Unix(int64(*config.AmsterdamTime), 0).UTC() //nolint:gosec // a date
}
