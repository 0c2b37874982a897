package servertest

import (
	"encoding/json"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/wire"
)

// unsetFields names the fields that are zero. Of a list, it examines the first element.
func unsetFields(v reflect.Value, name string) (unset []string) {
	switch {
	case v.IsZero(), v.Kind() == reflect.Slice && v.Len() == 0:
		return []string{name}
	case v.Kind() == reflect.Pointer && v.Elem().Kind() == reflect.Slice:
		return unsetFields(v.Elem(), name)
	case v.Kind() == reflect.Slice:
		return unsetFields(v.Index(0), name)
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			unset = append(unset, unsetFields(value, name+"."+field.Name)...)
		}
	}
	return unset
}

// unsetSettings is [unsetFields] for a message of fsm.proto.
func unsetSettings(m protoreflect.Message) (unset []string) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch field := fields.Get(i); {
		case !m.Has(field):
			unset = append(unset, string(field.FullName().Parent().Name()+"."+field.Name()))
		case field.Message() != nil && field.IsList():
			unset = append(unset, unsetSettings(m.Get(field).List().Get(0).Message())...)
		case field.Message() != nil:
			unset = append(unset, unsetSettings(m.Get(field).Message())...)
		}
	}
	return unset
}

// auditedAs says how the audit log shows each setting of [apitest.FullPool].
var auditedAs = map[protoreflect.Name]string{
	"namespaces":         "namespaces=default",
	"external":           "external=false",
	"withdrawal_address": "0000" + strings.ToLower(poolOwner[2:]),
	"compounding":        "credentials=02",
	"amount_gwei":        "gwei=33000000000",
	"fee_recipient":      "fee-recipient=1111",
	"gas_limit":          "gas-limit=200000000",
	"max_keys":           "max-keys=100",
	"copies":             "copies=2",
	"shared_keys":        " keys=4",
	"pause_on_slashing":  "pause-on-slashing=true",
	"no_keystores":       "keystores=false",
	"groups":             "groups=east,west",
	"graffiti":           "graffiti=Grüße vom Pool",
	"bidding":            "builders: 2; boost: 90; minimum bid: 1000 gwei; http://127.0.0.1:1/a may promise 7",
}

// This test fails for a field that is added to the API or to the state, and forgotten on its way
// between them. CONTRIBUTING.md has the recipe, and client/cli continues the round trip.
func TestFullPoolSetsEveryFieldAndIsStoredWhole(t *testing.T) {
	t.Parallel()
	spec := apitest.FullPool(poolOwner, "0x1111111111111111111111111111111111111111")
	require.Empty(t, unsetFields(reflect.ValueOf(spec), "spec"),
		"set these in apitest.FullPool, so that real clients run with them")
	h := withPools(t)
	roundTrip := func(name string) protoreflect.Message {
		body, err := json.Marshal(spec)
		require.NoError(t, err)
		h.admin(http.MethodPut, "/v1/pools/"+name, string(body), http.StatusOK)
		require.Equal(t, spec, read[wire.Pool](t, h.get("/v1/pools/"+name)).Spec,
			"convert every field in settingsOf and specOf")
		return h.node.View().Pool(name).GetSettings().ProtoReflect()
	}
	stored := roundTrip("full")
	require.Equal(t, []string{"PoolSettings.external"}, unsetSettings(stored),
		"give every other setting a field in the API")

	require.Contains(t, h.pageText("/ui/pools", withBearer(h.tokens[access.RoleOperator])),
		"bids from http://127.0.0.1:1/a, http://localhost:1")
	audit := h.admin(http.MethodGet, "/v1/audit", "", http.StatusOK).Body.String()
	fields := stored.Descriptor().Fields()
	for i := range fields.Len() {
		name := fields.Get(i).Name()
		require.NotEmpty(t, auditedAs[name], "record %s in putPool, and add it to auditedAs", name)
		require.Contains(t, audit, auditedAs[name])
	}

	// The cluster pays for no shared keys of an external payer, so one pool cannot set both.
	spec.Payer = wire.PoolSpecPayerPayerExternal
	spec.Shared.Keys = 0
	require.Equal(t, []string{"PoolSettings.shared_keys"}, unsetSettings(roundTrip("external")))
}
