// Package emptyvalue refuses empty fields that would widen access, remove a safeguard or delete
// data. It has the rules for request bodies that are decoded into the types of package wire. The
// code that decodes logical clouds has its own rules.
package emptyvalue

import (
	"math"
	"reflect"

	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/wire"
)

// rules must refuse nothing that a released client sends.
var rules = map[reflect.Type]func(*jsonbody.Object){
	reflect.TypeFor[wire.AllocationRequest](): checkPoolName,
	reflect.TypeFor[wire.SealedKeys]():        checkPoolName,
	reflect.TypeFor[wire.PQPlanRequest]():     checkPlanRequest,
	reflect.TypeFor[wire.PoolSpec]():          checkPool,
	reflect.TypeFor[wire.NewToken]():          checkToken,
	reflect.TypeFor[wire.Network]():           checkNetwork,
	reflect.TypeFor[wire.SeenStop]():          checkSeenStop,
}

// Check refuses the unsafe empty fields in a body that has been decoded into a struct of type t.
// The rules of embedded types apply too.
func Check(t reflect.Type, body *jsonbody.Object) error {
	if check := rules[t]; check != nil {
		check(body)
	}
	for field := range t.Fields() {
		if check := rules[field.Type]; check != nil && field.Anonymous {
			check(body)
		}
	}
	return body.Finish(false)
}

func checkPoolName(body *jsonbody.Object) {
	body.RefuseEmpty("pool", "the keys could come from the default pool, and belong to its owner")
}

func checkPlanRequest(body *jsonbody.Object) {
	body.RefuseEmpty("pool", "the keys could be in any pool")
	body.RefuseEmpty("pubkeys", "the whole pool would be planned")
}

func checkPool(spec *jsonbody.Object) {
	const notShared = "the pool would not be shared, and its pods' requests would cause deposits"
	spec.RefuseEmpty("feeRecipient", "the signer would not check the fee recipient")
	spec.RefuseEmpty("maxKeys", "the number of keys would have no limit")
	spec.RefuseEmpty("keystores", "secrets could leave the cluster")
	spec.RefuseEmpty("pauseOnSlashing", "a slashing would not pause the pool")
	spec.RefuseEmpty("amountGwei", "each deposit would be 32 ETH")
	spec.RefuseEmpty("shared", notShared)
	spec.Object("shared").RefuseEmpty("copies", notShared)
	for _, builder := range spec.List("builders", math.MaxInt) {
		builder.RefuseEmpty("pubkeys", "bids from any builder would be accepted")
	}
}

func checkToken(token *jsonbody.Object) {
	token.RefuseEmpty("expires", "the token would never expire")
	if token.Text("role") == string(wire.TokenRoleUser) {
		token.RefuseEmpty("cloud", "the token's first request would choose the cloud")
		token.RefuseEmpty("user", "the token would be for the cloud's first user")
		return
	}
	for _, limit := range wire.UnsafeLimits(token.HasValue) {
		token.RefuseEmpty(limit, "the token would have access to all "+limit)
	}
}

func checkSeenStop(seen *jsonbody.Object) {
	seen.RefuseEmpty("reason", "deposit stops that you have not reviewed would also be lifted")
}

func checkNetwork(network *jsonbody.Object) {
	network.RefuseEmpty("chainId", "the recorded chain ID would be deleted")
	network.RefuseEmpty("genesisTime", "the recorded time would not be corrected")
	network.RefuseEmpty("genesisValidatorsRoot", "the recorded root would be deleted")
}
