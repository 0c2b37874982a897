package cli

import (
	"encoding/json"
	"math"
	"net/http"
	"reflect"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/apitest"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client/clienttest"
)

// A test in api/servertest makes sure that apitest.FullPool sets every field, and that the server
// keeps each. So the server here only repeats what it was sent.
func TestEveryPoolFieldIsAppliedAndShown(t *testing.T) {
	t.Parallel()
	var stored atomic.Pointer[wire.PoolSpec]
	cluster := clienttest.Start(t, 1)
	cluster.Intercept = func(_ int, w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/v1/pools/full" {
			return false
		}
		spec := stored.Load()
		if r.Method == http.MethodPut {
			spec = &wire.PoolSpec{}
			_ = json.NewDecoder(r.Body).Decode(spec) // The comparison below fails then.
		}
		if !r.URL.Query().Has("dryRun") {
			stored.Store(spec)
		}
		clienttest.Answer(w, wire.Pool{Name: "full", Spec: *spec})
		return true
	}
	sh := at(cluster)
	full := apitest.FullPool(owner, fees)
	(*full.Builders)[0].MaxExecutionPaymentGwei = math.MaxInt64

	for _, form := range []string{"yaml", "json"} {
		stored.Store(&full)
		file := writeFile(t, sh.prints(t, "pools get full -o "+form))
		stored.Store(&wire.PoolSpec{})
		sh.prints(t, "apply -f "+file)
		require.Equal(t, full, *stored.Load(), "package poolfile must read every field")
		require.Regexp(t, "caution: pool full: .* is missing for localhost", sh.run(t, "apply", "-f", file).err)
	}

	table := sh.prints(t, "pools get full")
	require.Contains(t, table, "without a limit")
	for _, field := range reflect.VisibleFields(reflect.TypeOf(full)) {
		without := full
		reflect.ValueOf(&without).Elem().FieldByIndex(field.Index).SetZero()
		stored.Store(&without)
		require.NotEqual(t, table, sh.prints(t, "pools get full"), "pools get must show %s", field.Name)
	}
}
