package validators

import (
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/keysteward/keysteward/api/jsonbody"
	"github.com/keysteward/keysteward/api/wire"
)

// fill draws a value of any type, so that it covers members that the API gets later. Each part can
// stay zero.
func fill(t *rapid.T, v reflect.Value) {
	if rapid.IntRange(0, 2).Draw(t, "zero") == 0 {
		return
	}
	switch to := v.Addr().Interface().(type) {
	case *time.Time:
		*to = time.UnixMilli(rapid.Int64Range(0, 1<<42).Draw(t, "time")).UTC()
		return
	case *map[string]int64:
		*to = rapid.MapOfN(rapid.String(), rapid.Int64(), 0, 2).Draw(t, "map")
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString(rapid.OneOf(rapid.String(), rapid.StringMatching(`[a-z<"\\]+`), rapid.Just("\xff")).Draw(t, "text"))
	case reflect.Int, reflect.Int64:
		v.SetInt(rapid.Int64().Draw(t, "number"))
	case reflect.Uint8:
		v.SetUint(uint64(rapid.Byte().Draw(t, "byte")))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(t, v.Elem())
	case reflect.Slice:
		n := rapid.IntRange(0, 3).Draw(t, "length")
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			fill(t, v.Index(i))
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			fill(t, field)
		}
	default:
		t.Fatalf("no values for %s", v.Type())
	}
}

func TestAnswersAreTheJSONOfTheirTypes(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var status wire.PodStatus
		var lease wire.Lease
		for _, part := range []any{&status.Allocation, &status.Pending, &lease} {
			fill(t, reflect.ValueOf(part).Elem())
		}
		for own, general := range map[jsonbody.Encodable]any{
			(*allocationAnswer)(&status.Allocation): status.Allocation, (*podAnswer)(&status): status, (*leaseAnswer)(&lease): lease,
		} {
			want, err := json.Marshal(general)
			require.NoError(t, err)
			got, err := jsonbody.Marshal(own)
			require.NoError(t, err)
			require.Equal(t, string(want), string(got))
		}
	})
}

func TestRequestIsReadAsItsTypeDefines(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.StringMatching(`[a-z]{0,4}`)
		want := wire.AllocationRequest{
			Namespace: name.Draw(t, "namespace"), Pod: name.Draw(t, "pod"), PodUID: name.Draw(t, "UID"), Keys: rapid.Int64Min(0).Draw(t, "keys"),
			RemoteSigner: rapid.Bool().Draw(t, "remote"), SlashingProtection: rapid.Bool().Draw(t, "protection"),
		}
		data, err := json.Marshal(want)
		require.NoError(t, err)
		got, err := jsonbody.Decode[allocationBody](data)
		require.NoError(t, err)
		require.Equal(t, allocationBody{AllocationRequest: want}, *got)
	})
}
