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
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// readLabels reads the labels of a cloud's namespace.
func readLabels(o *jsonbody.Object, stored *fsmpb.LogicalCloud) map[string]string {
	level := stored.GetLabels()[podSecurity+"enforce"]
	if level != "" && o.Has("labels") && !o.HasValue("labels") {
		// Clients of EMCO send null for a cloud without labels.
		o.Fail("labels", "empty, so the cloud's Pod Security level would be removed: "+
			"send all labels that the cloud should keep, such as %q: %q. "+
			"A request without the field removes all labels", podSecurity+"enforce", level)
	}
	inner := o.Object("labels")
	all := inner.TextMap()
	if len(all) > maxLabels {
		o.Fail("labels", "%d entries: expected at most %d", len(all), maxLabels)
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
	if mode, isPodSecurity := strings.CutPrefix(name, podSecurity); isPodSecurity {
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

// podSecurity is the prefix of the labels of Kubernetes' Pod Security Admission.
const podSecurity = "pod-security.kubernetes.io/"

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
	old := c.Node().View().Cloud(k.GetProject(), k.GetMetadata().GetName())
	for name, strictest := range map[string]string{
		podSecurity + "enforce":         "restricted",
		podSecurity + "enforce-version": "latest",
	} {
		if value := k.GetLabels()[name]; value != old.GetLabels()[name] && value != strictest {
			return c.Deny("limits", problem.New(problem.Forbidden,
				"%s is limited %s and can change label %s only to %s",
				c.Caller.Name, c.Caller.Limits(), name, strictest))
		}
	}
	return nil
}
