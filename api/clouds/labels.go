package clouds

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/keysteward/keysteward/api/httpserver"
	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// readLabels reads the labels of a cloud's namespace. stored is nil for a new cloud.
func readLabels(c *httpserver.Call, o *jsonbody.Object, stored *fsmpb.LogicalCloud) map[string]string {
	inner := o.Object("labels")
	requested := inner.TextMap()
	if getsDefaultLevel(c, stored) {
		requested[wire.PodSecurityDefault] = "restricted"
	}
	all := wire.KeepPodSecurity(requested, stored.GetLabels())
	own := maps.Clone(all)
	delete(own, wire.PodSecurityDefault)
	if len(own) > maxLabels {
		o.Fail("labels", "%d entries: expected at most %d", len(own), maxLabels)
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if err := checkLabel(name, all[name]); err != nil {
			inner.Fail(problem.QuoteName(name), "%v", err)
		}
	}
	return all
}

func checkLabel(name, value string) error {
	if wrong := validation.IsQualifiedName(name); len(wrong) > 0 {
		return fmt.Errorf("invalid label name: %s", wrong[0])
	}
	if wrong := validation.IsValidLabelValue(value); len(wrong) > 0 {
		return fmt.Errorf("invalid label value: %s", wrong[0])
	}
	if name == wire.PodSecurityDefault && value == "restricted" {
		return nil
	}
	if mode, isPodSecurity := strings.CutPrefix(name, wire.PodSecurityPrefix); isPodSecurity {
		return checkPodSecurity(mode, value)
	}
	prefix, _, _ := strings.Cut(name, "/")
	if !strings.Contains(name, "/") {
		return nil
	}
	for _, reserved := range []string{"kubernetes.io", "k8s.io", "keysteward.io"} {
		if prefix == reserved || strings.HasSuffix(prefix, "."+reserved) {
			return fmt.Errorf("labels in %s are reserved", reserved)
		}
	}
	return nil
}

var podSecurityVersion = regexp.MustCompile(`^(latest|v1\.(0|[1-9][0-9]*))$`)

func checkPodSecurity(mode, value string) error {
	mode, isVersion := strings.CutSuffix(mode, "-version")
	switch {
	case !slices.Contains([]string{"enforce", "warn", "audit"}, mode):
		return errors.New("the mode must be enforce, warn or audit")
	case isVersion && !podSecurityVersion.MatchString(value):
		return fmt.Errorf("invalid version %q: expected latest, or a version such as v1.34", value)
	case !isVersion && !slices.Contains([]string{"privileged", "baseline", "restricted"}, value):
		return fmt.Errorf("invalid level %q: expected privileged, baseline or restricted", value)
	}
	return nil
}

// maySetPodSecurity checks that the caller may change the Pod Security level that a cloud's
// namespace enforces. A caller with restricted access, for example to certain projects, may change
// it only to the strictest level. Any other level may be weaker than the Kubernetes cluster's
// default, and a privileged pod can take over its Kubernetes node.
func maySetPodSecurity(c *httpserver.Call, k *fsmpb.LogicalCloud) error {
	if !c.Caller.Limited() {
		return nil
	}
	deny := func(name, strictest string) error {
		return c.Deny("limits", problem.New(problem.Forbidden,
			"%s is limited %s and can change label %s only to %s", c.Caller.Name, c.Caller.Limits(), name, strictest))
	}
	old := c.Node().View().Cloud(k.GetProject(), k.GetMetadata().GetName())
	needsLevel := wire.HasPodSecurity(old.GetLabels()) || getsDefaultLevel(c, old)
	if needsLevel && !wire.HasPodSecurity(k.GetLabels()) {
		return deny(wire.PodSecurityEnforce, "restricted")
	}
	for name, strictest := range map[string]string{
		wire.PodSecurityEnforce:              "restricted",
		wire.PodSecurityEnforce + "-version": "latest",
	} {
		if value := k.GetLabels()[name]; value != old.GetLabels()[name] && value != strictest {
			return deny(name, strictest)
		}
	}
	return nil
}

// getsDefaultLevel reports whether a request creates a cloud that gets [wire.PodSecurityDefault]
// unless it names a level. A leader of a lower feature level would not apply that label.
func getsDefaultLevel(c *httpserver.Call, stored *fsmpb.LogicalCloud) bool {
	return stored == nil && c.Caller.Limited() && c.Node().View().Meta().GetFeatureLevel() >= fsm.ReturnLevel
}
