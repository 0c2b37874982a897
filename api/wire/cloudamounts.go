package wire

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// minPlausibleBytes is the smallest amount of memory or storage that is plausible without a unit.
const minPlausibleBytes = 1 << 20

var (
	quantity        = regexp.MustCompile(`^\+?([0-9.]{1,30})([a-zA-Z]{0,2})$`)
	resourceInBytes = regexp.MustCompile(
		`(^|^limits\.|(^|/)requests\.)(memory|storage|ephemeral-storage|hugepages-\w+)$`)
	resourceInCores = regexp.MustCompile(`^((requests|limits)\.)?cpu$`)
	fractions       = map[string]float64{"": 1, "m": 1e3, "u": 1e6, "n": 1e9}
)

// AmountWarnings returns a warning for each quantity that is almost certainly a mistake, such as
// 512m (millibytes) of memory. Each warning begins with where, which names the quota or the
// defaults. Kubernetes accepts such quantities. The servers accept them too, because stored clouds
// can already contain them.
func AmountWarnings(where string, amounts map[string]string) (warnings []string) {
	for _, name := range slices.Sorted(maps.Keys(amounts)) {
		if warning := amountWarning(name, amounts[name]); warning != "" {
			warnings = append(warnings, where+": "+warning)
		}
	}
	return warnings
}

func amountWarning(resource, amount string) string {
	parts := quantity.FindStringSubmatch(amount)
	if parts == nil {
		return ""
	}
	digits := parts[1]
	number, _ := strconv.ParseFloat(digits, 64)
	divisor, isSmallUnit := fractions[parts[2]]
	switch {
	case number == 0:
	case resourceInBytes.MatchString(resource) && isSmallUnit && number/divisor < minPlausibleBytes:
		bytes := strconv.FormatFloat(number/divisor, 'f', -1, 64)
		return fmt.Sprintf("%s: %s means %s bytes: write %sMi for mebibytes, or %[4]sGi for gibibytes",
			resource, amount, bytes, digits)
	case resourceInCores.MatchString(resource) && strings.ContainsAny(parts[2], "iMGTPE"):
		return fmt.Sprintf("%s: %s has a unit of memory: write %sm for thousandths of a core, or %[3]s for cores",
			resource, amount, digits)
	}
	return ""
}
