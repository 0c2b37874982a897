package attention

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Alerts are off by default, so status must show all that a critical one reports. An alert that
// reads the attention list cannot differ from it. For any other, each metric needs an item that
// names the same cause.
func TestEveryCriticalAlertHasAnItem(t *testing.T) {
	t.Parallel()
	shownBy := map[string]*Kind{
		// Only Prometheus knows that it cannot scrape.
		"KeystewardScrapeFails keysteward_leader":                 nil,
		"KeystewardScrapeFails up":                                nil,
		"KeystewardScrapeFails ALERTS":                            nil,
		"KeystewardNoLeader keysteward_attention":                 NoLeader,
		"KeystewardSealed keysteward_sealed":                      MemberSealed,
		"KeystewardSealed keysteward_key_encryption_keys_failing": MemberKEK,
		"KeystewardRestoreOpen keysteward_restore_open":           RestoreUnconfirmed,
		"KeystewardDiskTooLow keysteward_disk_low":                MemberDisk,
		"KeystewardDiskHangs keysteward_disk_hangs":               MemberDisk,
	}
	isCritical := regexp.MustCompile(`severity: *["']?critical`)
	metric := regexp.MustCompile(`\b(\w+)\{|\b(keysteward_\w+)`)
	causes := make(map[string]bool)
	for _, row := range strings.Split(read(t, "cluster/deploy/chart/templates/monitoring.yaml"), "- alert: ")[1:] {
		if !isCritical.MatchString(row) || strings.Contains(row, "others:") {
			continue
		}
		alert, _, _ := strings.Cut(row, "\n")
		rule, _, _ := strings.Cut(row, "annotations:")
		require.Regexp(t, metric, rule)
		for _, match := range metric.FindAllStringSubmatch(rule, -1) {
			causes[alert+" "+match[1]+match[2]] = true
		}
	}
	require.Equal(t, slices.Sorted(maps.Keys(shownBy)), slices.Sorted(maps.Keys(causes)),
		"raise an item for each cause, and list it here")
	for cause, k := range shownBy {
		if k != nil {
			require.Contains(t, k.Alert()+" "+strings.Join(k.Notes(), " "),
				strings.Fields(cause)[0], "%s does not name the alert", k.Code())
		}
	}
}
