package page

import (
	"fmt"
	"html/template"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/keysteward/keysteward/api/internal/searchtext"
	"github.com/keysteward/keysteward/api/page/internal/address"
	"github.com/keysteward/keysteward/api/page/static"
	"github.com/keysteward/keysteward/node/format"
)

var templateFuncs = template.FuncMap{
	"static":      func(name string) string { return "/static/" + name + "?" + static.Version() },
	"number":      groupDigits,
	"count":       countWithNoun,
	"short":       abbreviate,
	"capital":     capitalize,
	"size":        formatBytes,
	"eth":         func(wei string) string { return formatDecimal(wei, format.ETHDigits, false) },
	"owed":        func(wei string) string { return formatDecimal(wei, format.ETHDigits, true) },
	"gwei":        func(wei string) string { return formatDecimal(wei, format.GweiDigits, false) },
	"time":        func(t time.Time) template.HTML { return timeElement(t, "") },
	"exact":       func(t time.Time) template.HTML { return timeElement(t, " data-seconds") },
	"date":        writtenTime,
	"seconds":     func(n int64) time.Duration { return time.Duration(n) * time.Second },
	"age":         func(ms int64) time.Duration { return (time.Duration(ms) * time.Millisecond).Round(time.Second) },
	"join":        strings.Join,
	"list":        func(s ...string) []string { return s },
	"words":       codeToWords,
	"keyLink":     keyLink,
	"podLink":     podLink,
	"podAddress":  address.Pod,
	"poolAddress": address.Pool,
	"add":         func(a, b int64) int64 { return a + b },
	"member":      memberStatus,
	"health":      healthStatus,
	"verdict":     verdictShape,
	"results":     resultsOf,
	"state":       stateLabel,
	"parts":       splitCopyable,
}

// statusLabel is a label with an icon. Shape selects the icon: "" for healthy, "off" for not in
// use, or one of "wait", "paused", "unknown", "lead", "warn" and "bad".
type statusLabel struct{ Shape, Word string }

// groupDigits formats a non-negative integer with thousands separators.
func groupDigits(n any) string {
	digits := fmt.Sprint(n)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

func countWithNoun(n any, one, many string) string {
	if text := groupDigits(n); text != "1" {
		return text + " " + many
	}
	return "1 " + one
}

// formatDecimal divides amount by 10^places and formats the result with two decimals. Set roundUp
// for an amount that must be paid.
func formatDecimal(amount string, places int, roundUp bool) string {
	n, valid := new(big.Int).SetString(amount, 10)
	if !valid {
		return ""
	}
	whole, fraction, _ := strings.Cut(format.Hundredths(n, places, roundUp), ".")
	if n.Sign() > 0 && whole+fraction == "000" {
		return "< 0.01"
	}
	return groupDigits(whole) + "." + fraction
}

// formatBillions formats n divided by 10^9, which converts gwei to ETH and wei to gwei. It returns
// "" for 0.
func formatBillions(n uint64) string {
	if n == 0 {
		return ""
	}
	return formatDecimal(strconv.FormatUint(n, 10), format.GweiDigits, false)
}

func formatBytes(n int64) string {
	value := float64(n) / 1000
	units := []string{"kB", "MB", "GB", "TB"}
	for value >= 1000 && len(units) > 1 {
		value /= 1000
		units = units[1:]
	}
	return fmt.Sprintf("%.1f %s", value, units[0])
}

// abbreviate keeps only the start and the end of a public key, hash or address.
func abbreviate(value string) string {
	if len(value) < 20 {
		return value
	}
	return value[:len("0x")+searchtext.ShownDigits] + "…" + value[len(value)-searchtext.ShownDigits:]
}

func capitalize(text string) string {
	_, n := utf8.DecodeRuneInString(text)
	return strings.ToUpper(text[:n]) + text[n:]
}

var wordEnd = regexp.MustCompile(`([a-z])(?:-|([A-Z]))`)

// codeToWords turns a code such as daily-limit or InstantiateFailed into words: "Daily limit",
// "Instantiate failed".
func codeToWords(code string) string {
	return capitalize(strings.ToLower(wordEnd.ReplaceAllString(code, "$1 $2")))
}

// timeElement returns an HTML time element in UTC. The page's script converts it to local time.
func timeElement(t time.Time, attribute string) template.HTML {
	if t.IsZero() {
		return ""
	}
	t = t.UTC()
	//nolint:gosec // no user text
	return template.HTML(`<time datetime="` + t.Format(time.RFC3339) + `"` + attribute +
		`>` + t.Format("2006-01-02 15:04 MST") + `</time>`)
}

// writtenTime formats a time for a place that cannot hold an element. The page's script finds it,
// and converts it to local time.
func writtenTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 MST") }

// textPart is a piece of text, optionally followed by a value that can be copied.
type textPart struct{ Text, Value string }

var longHex = regexp.MustCompile(`0x[0-9a-fA-F]{40,}`)

// splitCopyable splits a text at each public key, hash and address, so that the page can offer to
// copy these values.
func splitCopyable(text string) (all []textPart) {
	from := 0
	for _, at := range longHex.FindAllStringIndex(text, -1) {
		all = append(all, textPart{text[from:at[0]], text[at[0]:at[1]]})
		from = at[1]
	}
	return append(all, textPart{Text: text[from:]})
}
