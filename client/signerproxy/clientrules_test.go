package signerproxy

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// clientRules has the rules about what the proxy may ask of a keymanager API. Every stand-in for a
// validator client reports its requests here, under its own lock, and a broken rule fails the test.
// The limits are not taken from the proxy's code, so that a change there cannot change a rule.
type clientRules struct {
	failf func(format string, args ...any)
	// posted has the settings that the client has accepted since their key was last imported.
	posted map[keySetting]bool
}

func newClientRules(failf func(format string, args ...any)) *clientRules {
	return &clientRules{failf: failf, posted: map[keySetting]bool{}}
}

// imports checks an import. The function has reports whether the client lists a key.
func (r *clientRules) imports(keys []string, has func(key string) bool) {
	if i := slices.IndexFunc(keys, has); i >= 0 {
		r.failf("key %.8s is imported although the client has it: Lighthouse rewrites the file of all keys "+
			"for each import, and Nimbus answers duplicate", keys[i])
	}
	r.allowPosts(keys...)
}

// allowPosts lets the proxy post the settings of the keys once more. Besides an import, there are
// two reasons to doubt what a client returns: it has registered a key with other values, or the
// proxy has restarted, and may have stopped between an import and the fee recipient.
func (r *clientRules) allowPosts(keys ...string) {
	maps.DeleteFunc(r.posted, func(s keySetting, _ bool) bool { return slices.Contains(keys, s.key) })
}

func (r *clientRules) deletes(keys []string) {
	const most = 10
	if len(keys) > most {
		r.failf("one request deletes %d keys, and not at most %d: Lighthouse cannot sign meanwhile", len(keys), most)
	}
}

// posts checks a setting that the client accepts. unchanged means that the client already stores,
// uses and returns the value. The first post after an import is always allowed, because Vero can
// return other values than it uses.
func (r *clientRules) posts(key string, s setting, unchanged bool) {
	if unchanged && r.posted[keySetting{key, s}] {
		r.failf("the unchanged %s of key %.8s is posted again: Teku, Lighthouse and Prysm "+
			"save the settings of all keys each time", s, key)
	}
	r.posted[keySetting{key, s}] = true
}

func TestFakeClientsEnforceTheRules(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(*testing.T, *clientRules) keymanager{
		"in memory": func(_ *testing.T, rules *clientRules) keymanager { return newMemoryClient(rules) },
		"Prysm": func(t *testing.T, rules *clientRules) keymanager {
			t.Helper()
			return openKeymanager(t, start(t, newPrysm(rules).ServeHTTP).URL, "")
		},
		"simulation": func(_ *testing.T, rules *clientRules) keymanager {
			pod := &simPod{imports: map[string]int{}, paused: true}
			pod.client = newSimClient(new(simulation), pod, simLighthouse, rules)
			return pod.client
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			failures := make(chan string, 1)
			k := open(t, newClientRules(func(format string, args ...any) { failures <- fmt.Sprintf(format, args...) }))
			failure := func(err error) string {
				require.NoError(t, err)
				if len(failures) == 0 {
					return ""
				}
				return <-failures
			}
			ctx := t.Context()
			keys := numberedKeys(21)
			post := func(address string) string { return failure(k.setSetting(ctx, keys[0], feeRecipient, address)) }

			require.Empty(t, failure(k.add(ctx, keys)))
			require.Empty(t, post("0xa"))
			require.Empty(t, post("0xb"))
			require.Contains(t, post("0xb"), "posted again")
			require.Contains(t, failure(k.add(ctx, keys[20:])), "although the client has it")
			require.Empty(t, failure(k.remove(ctx, keys[:10])))
			require.Contains(t, failure(k.remove(ctx, keys[10:])), "deletes 11 keys")
			require.Empty(t, failure(k.add(ctx, keys)))
			require.Empty(t, post("0xb"), "an imported key gets its settings once")
		})
	}
}
