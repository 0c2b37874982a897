package apiresources

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"
)

// verbs lists the verbs that Kubernetes itself checks.
var verbs = []string{
	"get", "list", "watch", "create", "update", "patch", "delete", "deletecollection", "*",
	"use", "bind", "escalate", "impersonate", "approve", "sign", "attest", "proxy",
}

// commonVerbs is how many of the first entries in verbs an error message suggests.
const commonVerbs = 9

// CheckGroup returns an error if the name cannot be an API group in any cluster.
func CheckGroup(group string) error {
	name, _, versioned := strings.Cut(group, "/")
	switch {
	case group == "", group == "*":
	case name == "core", name == "v1":
		return fmt.Errorf("invalid API group %q: the core group is the empty string", group)
	case versioned:
		return fmt.Errorf("invalid API group %q: use %q, without a version", group, name)
	case len(validation.IsDNS1123Subdomain(group)) > 0:
		return fmt.Errorf("invalid API group %q: expected a lower-case name such as apps, or *", group)
	}
	return nil
}

// CheckResource returns an error if the name cannot be a resource in any cluster.
func CheckResource(name string) error {
	base, sub, _ := strings.Cut(name, "/")
	invalidBase := base != "*" && len(validation.IsDNS1123Subdomain(base)) > 0
	if invalidBase || strings.Contains(sub, "*") {
		return fmt.Errorf("invalid resource %q: expected a lower-case plural such as pods or pods/log, or *", name)
	}
	return nil
}

// CheckVerb returns an error if Kubernetes never checks the verb in these API groups. It accepts
// any lower-case verb if one of the groups can contain custom resources. It also accepts a
// lower-case verb with a hyphen or a colon, because some features of Kubernetes use such verbs.
func CheckVerb(verb string, groups []string) error {
	custom := slices.ContainsFunc(groups, isExtensible) || strings.ContainsAny(verb, "-:")
	validCustomVerb := custom && verb == strings.ToLower(verb) && !strings.ContainsAny(verb, "*,")
	if slices.Contains(verbs, verb) || validCustomVerb {
		return nil
	}
	return fmt.Errorf("invalid verb %q: expected one of %s", verb, strings.Join(verbs[:commonVerbs], ", "))
}

// standardQuota matches the quota names without a slash that Kubernetes accepts.
var standardQuota = regexp.MustCompile(`^((requests\.|limits\.)?(cpu|memory|ephemeral-storage)|requests\.storage|` +
	`(requests\.)?hugepages-.+|` +
	`pods|services(\.nodeports|\.loadbalancers)?|` +
	`replicationcontrollers|resourcequotas|secrets|configmaps|persistentvolumeclaims)$`)

// IsCount reports whether the quota limit with this name is a count, as opposed to an amount of
// CPU, memory or storage. Kubernetes requires a whole number for a count.
func IsCount(name string) bool {
	if strings.Contains(name, "/") {
		return !strings.HasPrefix(name, "requests.") && !strings.Contains(name, "kubernetes.io/")
	}
	amounts := []string{"cpu", "memory", "storage", "hugepages-"}
	return !slices.ContainsFunc(amounts, func(part string) bool { return strings.Contains(name, part) })
}

// CheckQuota validates a resource name for a ResourceQuota. It rejects names that no Kubernetes
// cluster would enforce.
func CheckQuota(name string) error {
	prefix, _, qualified := strings.Cut(name, "/")
	switch {
	case !qualified && !standardQuota.MatchString(name):
		return errors.New("unknown quota resource: expected a name such as pods, limits.cpu, " +
			"requests.storage or count/deployments.apps")
	case qualified && strings.HasPrefix(prefix, "limits."):
		return fmt.Errorf("extended resources have no quota for limits: use requests.%s",
			strings.TrimPrefix(name, "limits."))
	}
	return nil
}
