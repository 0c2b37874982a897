package scope

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/keysteward/keysteward/api/access"
	"github.com/keysteward/keysteward/api/overview/facts/factstest"
	"github.com/keysteward/keysteward/node/ethereum/duty"
)

func TestScopeDecidesWhoSeesAnItem(t *testing.T) {
	t.Parallel()
	c := factstest.New()
	callers := map[string]*access.Caller{
		"namespace":       factstest.ViewerOfNamespace("ns"),
		"other namespace": factstest.ViewerOfNamespace("team"),
		"pool":            c.ViewerOfPool(t, "default"),
		"other pool":      c.ViewerOfPool(t, "lido"),
		"pod":             c.TokenOfPod(t, "ns", "files", "default"),
		"pod elsewhere":   c.TokenOfPod(t, "ns", "files", "lido"),
		"project":         {Role: access.RoleViewer, Projects: []string{"p"}},
	}
	key := c.View().Key(c.View().Allocation("ns", "files").GetKeys()[0])
	files := duty.Holder{Pool: "default", Namespace: "ns", Pod: "files"}
	left := duty.Holder{Pool: "default", Namespace: "team", Pod: "left"}
	for name, tc := range map[string]struct {
		scope  Scope
		seenBy []string
	}{
		"zero value":         {},
		"everyone":           {Everyone(), slices.Collect(maps.Keys(callers))},
		"project":            {Project("p"), []string{"project"}},
		"pods in a pool":     {PodsInPool("ns", "default"), []string{"namespace", "pool"}},
		"pool":               {Pool("default"), []string{"pool"}},
		"keys of a pool":     {KeysOfPool("default"), []string{"pool"}},
		"pod":                {Pod("ns", "files"), []string{"namespace", "pool", "pod", "pod elsewhere"}},
		"pod without a name": {PodWithUID("", "uid"), nil},
		"pod in a pool":      {PodInPool("ns", "files", "lido"), []string{"namespace", "other pool", "pod elsewhere"}},
		"pod that left":      {Pod("team", "left"), []string{"other namespace"}},
		"holder":             {Holder(files), []string{"namespace", "pool", "pod"}},
		"holder that left":   {Holder(left), []string{"other namespace", "pool"}},
		"key":                {Key(key), []string{"namespace", "pool", "pod"}},
		"hidden key":         {HiddenKey("0x01"), nil},
		"credential":         {Credential(*callers["pod"]), []string{"pod"}},
		"also for":           {Pool("lido").AlsoFor(Project("p"), Cluster()), []string{"other pool", "project"}},
		"also for all":       {Cluster().AlsoForAllOf(Holder(files), Holder(left)), []string{"pool"}},
		"also for no parts":  {Cluster().AlsoForAllOf(), nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var seenBy []string
			for who, caller := range callers {
				if tc.scope.IsVisibleTo(caller) {
					seenBy = append(seenBy, who)
				}
			}
			require.ElementsMatch(t, tc.seenBy, seenBy)
			require.True(t, tc.scope.IsVisibleTo(&access.Caller{Role: access.RoleViewer}), "a caller without limits")
		})
	}
}
