package clouds

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/keysteward/keysteward/api/internal/jsonbody"
	"github.com/keysteward/keysteward/api/internal/problem"
	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/fsm"
	"github.com/keysteward/keysteward/fsm/fsmpb"
)

// readDefaults reads the default resource requests and limits, which apply to containers that do
// not specify their own.
func readDefaults(spec *jsonbody.Object, k *fsmpb.LogicalCloud) {
	read := func(field string) map[string]string {
		o := spec.Object(field)
		all := o.TextMap()
		for _, name := range slices.Sorted(maps.Keys(all)) {
			if !slices.Contains([]string{"cpu", "memory", "ephemeral-storage"}, name) {
				o.Fail(problem.QuoteName(name), "expected cpu, memory or ephemeral-storage")
			}
			// Reject amounts that Kubernetes would round up to a multiple of 1m. The rounded value
			// would differ from the stored value and look like drift.
			if amount := readQuantity(o, name, all[name]); !amount.RoundUp(resource.Milli) {
				o.Fail(name, "%s is more precise than 1m", problem.Quote(all[name]))
			}
		}
		return all
	}
	k.DefaultRequests = read("defaultRequests")
	spec.RefuseEmpty("defaultLimits", "containers would get no limits")
	k.DefaultLimits = read("defaultLimits")
	for _, name := range slices.Sorted(maps.Keys(k.GetDefaultRequests())) {
		request := k.GetDefaultRequests()[name]
		limit := k.GetDefaultLimits()[name]
		if exceeds(request, limit) {
			spec.Fail("defaultRequests", "%s %s exceeds its default limit %s",
				problem.QuoteName(name), problem.Quote(request), problem.Quote(limit))
		}
	}
}

func readQuantity(o *jsonbody.Object, name, text string) resource.Quantity {
	amount, err := resource.ParseQuantity(text)
	switch {
	case err != nil:
		o.Fail(problem.QuoteName(name), "invalid Kubernetes quantity %s: expected a value such as %s",
			problem.Quote(text), exampleQuantities(name))
	case amount.Sign() < 0:
		o.Fail(problem.QuoteName(name), "%s is negative", problem.Quote(text))
	}
	return amount
}

func exampleQuantities(name string) string {
	if strings.HasSuffix(name, "cpu") {
		return "500m or 4"
	}
	return "4, 512Mi or 16Gi"
}

// amountRemarks warns about quantities in the cloud's plan (its rolled-out settings) that are
// probably mistakes.
func amountRemarks(k *fsmpb.LogicalCloud) []string {
	s := fsm.PlannedSettings(k)
	list := wire.AmountWarnings("defaultRequests", s.GetDefaultRequests())
	list = append(list, wire.AmountWarnings("defaultLimits", s.GetDefaultLimits())...)
	for _, q := range k.GetPlan().GetQuotas() {
		list = append(list, wire.AmountWarnings("quota "+metadataName(q), q.GetHard())...)
	}
	return list
}

// exceeds reports whether amount is greater than limit. It returns false if either is missing or
// invalid.
func exceeds(amount, limit string) bool {
	a, badAmount := resource.ParseQuantity(amount)
	l, badLimit := resource.ParseQuantity(limit)
	return badAmount == nil && badLimit == nil && a.Cmp(l) > 0
}

// defaultsRemarks warns about quotas in the cloud's plan that would make Kubernetes reject a pod
// without its own resource requests and limits.
func defaultsRemarks(k *fsmpb.LogicalCloud) (list []string) {
	s := fsm.PlannedSettings(k)
	computeQuotas := []string{"cpu", "memory", "requests.cpu", "requests.memory", "limits.cpu", "limits.memory"}
	for _, q := range k.GetPlan().GetQuotas() {
		var missing []string
		for _, name := range computeQuotas {
			resourceName := name[strings.Index(name, ".")+1:]
			value := s.GetDefaultLimits()[resourceName]
			if request, ok := s.GetDefaultRequests()[resourceName]; ok && !strings.HasPrefix(name, "limits.") {
				value = request
			}
			switch hard, limited := q.GetHard()[name]; {
			case limited && value == "":
				missing = append(missing, name)
			case exceeds(value, hard):
				list = append(
					list,
					fmt.Sprintf("quota %s rejects pods that use the default value %s, which exceeds %s=%s",
						metadataName(q), value, name, hard),
				)
			}
		}
		if len(missing) > 0 {
			list = append(list, fmt.Sprintf("quota %s rejects pods that do not specify %s, unless the namespace has "+
				"a LimitRange: give the cloud defaultLimits or defaultRequests (--default-limits, "+
				"--default-requests)", metadataName(q), strings.Join(missing, ", ")))
		}
	}
	return list
}
