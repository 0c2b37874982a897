package cli

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/client/clienttest"
)

func TestCommandsNameTheFormerPodOfAKey(t *testing.T) {
	t.Parallel()
	cluster := clienttest.Start(t, 1)
	sh := at(cluster)
	giveKeys(t, cluster, "former", 1)
	giveKeys(t, cluster, "unrelated", 1)
	released := sh.run(t, "release", "--pod", "former", "--pod-uid", "uid")
	require.Zero(t, released.code, released.err)
	key := cluster.Key(0).PublicKey().String()
	for _, args := range [][]string{{"keys", "show", key}, {"audit", "list", "--key", key[:12]}} {
		got := sh.run(t, args...)
		require.Zero(t, got.code, got.err)
		require.Regexp(t, `default/former.* 1 key, UID uid`, got.out)
		require.NotContains(t, got.out, "unrelated")
	}
	require.NotZero(t, sh.run(t, "audit", "list", "--key", "").code,
		"an empty variable must not list the pods of all keys")
}

func TestKeyIsShownWhenItsEventsFail(t *testing.T) {
	t.Parallel()
	cluster := clusterWithKeys(t)
	cluster.Intercept = func(node int, w http.ResponseWriter, r *http.Request) bool {
		return strings.HasSuffix(r.URL.Path, "/events") &&
			refuse(http.StatusNotFound, "not-found", "no such path")(node, w, r)
	}
	got := at(cluster).run(t, "keys", "show", cluster.Key(1).PublicKey().String())
	require.Zero(t, got.code, got.err)
	require.Regexp(t, `(?s)default/validator-1.*Events are unknown: .*no such path`, got.out)
}
