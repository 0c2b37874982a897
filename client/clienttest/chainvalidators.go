package clienttest

import (
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/node/ethereum/validator"
)

// ChainValidator is a validator as the beacon chain shows it.
type ChainValidator = apitest.ChainValidator

// AdoptValidators adds validators with made-up public keys, and returns these. Their seed and
// validator indexes are the next seed indexes.
func (c *Cluster) AdoptValidators(list []ChainValidator) []validator.PublicKey {
	c.ensureSeed()
	return c.state.AdoptValidators(list)
}
