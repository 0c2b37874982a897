package pq

import (
	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node/ethereum/leanxmss"
)

// PathOf returns where a key with an account is derived from the cluster's seed.
func PathOf(k *fsmpb.PQKey) leanxmss.Path {
	return leanxmss.Path{
		ChainID: k.GetChainId(), Role: leanxmss.Validator,
		Account: k.GetAccount().GetNumber(), Generation: k.GetAccount().GetGeneration(),
	}
}
