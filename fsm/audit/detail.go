package audit

import (
	"regexp"
	"strconv"
	"strings"
)

// The files detail*.go define the formats of [Record.Detail] that programs parse. Each format has
// its writer beside its parser. Details are hashed, so a writer's output never changes. The state
// machine keeps only the first 1,024 bytes of a detail.

// Time is a Unix time in milliseconds, as part of any detail.
type Time int64

const timeUnit = " ms"

var timeForm = regexp.MustCompile(`\b\d{13}` + timeUnit + `\b`)

// String returns the stored form.
func (t Time) String() string { return strconv.FormatInt(int64(t), 10) + timeUnit }

// ReplaceTimes replaces each [Time] in a detail. It recognizes a time by its 13 digits, so shorter
// durations stay.
func ReplaceTimes(detail string, with func(Time) string) string {
	return timeForm.ReplaceAllStringFunc(detail, func(text string) string {
		ms, _ := strconv.ParseInt(strings.TrimSuffix(text, timeUnit), 10, 64)
		return with(Time(ms))
	})
}
