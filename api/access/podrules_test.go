package access

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/node/kubernetes/podtoken"
)

func TestParsePodRules(t *testing.T) {
	t.Parallel()
	rules, err := ParsePodRules(
		[]string{"team-a/validator=3", "team-a/*", "*/sa.b", "team-c/v=1", "team-d/v=2:remote", "team-d/*:remote"}, 10)
	require.NoError(t, err)
	for pod, want := range map[string]int{
		"team-a/validator": 3, "team-a/other": 10, "team-b/sa.b": 10, "team-c/v": 1, "team-d/v": 2, "team-d/w": 10,
		"team-b/validator": 0, "team-aa/validator": 0, "team-a/": 10, "team-b/": 0, "/": 0,
	} {
		namespace, account, _ := strings.Cut(pod, "/")
		rule, allowed := rules.ruleFor(podtoken.Pod{Namespace: namespace, ServiceAccount: account})
		require.Equal(t, want, rule.maxKeys, pod)
		require.Equal(t, strings.HasPrefix(pod, "team-d/"), rule.remoteOnly, pod)
		require.Equal(t, want > 0, allowed, pod)
	}
	_, allowed := PodRules(nil).ruleFor(podtoken.Pod{Namespace: "a", ServiceAccount: "b"})
	require.False(t, allowed)
}

func TestInvalidPodRulesAreRejected(t *testing.T) {
	t.Parallel()
	for _, entry := range []string{
		"", "a", "/", "a/", "/b", "a/b/c", "*", "a*/b", "a/b*", "A/b", "a/B", "a/b=", "a/b=0",
		"a/b=-1", "a/b=11", "a/b=x",
		"a/b=1=2", "a,b", "a.b/c", "a/b:", "a/b:local", "a/b:remote=1", "a/b:remote:remote",
		"a/b:pool", "a/b:pool=", "a/b:pool=A", "a/b:pool=x+y", "a/b:pools=x",
	} {
		_, err := ParsePodRules([]string{entry}, 10)
		require.ErrorIs(t, err, ErrPodRules, entry)
	}
	_, err := ParsePodRules([]string{"a/b", "a/b=3"}, 10)
	require.ErrorContains(t, err, "duplicate")
}
