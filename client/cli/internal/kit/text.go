package kit

import (
	"math/big"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/rivo/uniseg"

	"github.com/keysteward/keysteward/node/format"
)

func YesNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

// OneLine joins lines and replaces characters that could control a terminal. Use it for any text
// that comes from a server.
func OneLine(text string) string {
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, strings.Join(lines, "; "))
}

func InETH(wei string) string { return Decimal(wei, format.ETHDigits) }

// Decimal formats an integer divided by 10^places, for example to show wei as ETH. It takes the
// integer as text, as servers send it, and returns invalid text unchanged.
func Decimal(wei string, places int) string {
	n, ok := new(big.Int).SetString(wei, 10)
	if !ok {
		return wei
	}
	return format.Decimal(n, places)
}

// TimeText formats t in UTC as in RFC 3339. It returns an empty text for the zero time.
func TimeText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// Each maps a list: it returns the result of the function for each element.
func Each[T, U any](list []T, of func(T) U) []U {
	result := make([]U, len(list))
	for i, one := range list {
		result[i] = of(one)
	}
	return result
}

// Wrap splits a text at spaces into lines of at most width columns; 0 is no limit. Longer words
// stay whole.
func Wrap(text string, width int) []string {
	if width <= 0 || uniseg.StringWidth(text) <= width {
		return []string{text}
	}
	lines := []string{""}
	for word := range strings.FieldsSeq(text) {
		switch line := &lines[len(lines)-1]; {
		case *line == "":
			*line = word
		case uniseg.StringWidth(*line+" "+word) <= width:
			*line += " " + word
		default:
			lines = append(lines, word)
		}
	}
	return lines
}

// wrapAnywhere splits a text into lines of at most width columns. Unlike Wrap, it also splits words
// that are too long, preferably after punctuation.
func wrapAnywhere(text string, width int) (lines []string) {
	for _, line := range Wrap(text, width) {
		for line != "" {
			part := firstColumns(line, width)
			if i := strings.LastIndexAny(part, "/,.=-"); part != line && i >= len(part)/3 {
				part = part[:i+1]
			}
			lines = append(lines, part)
			line = line[len(part):]
		}
	}
	return lines
}

// firstColumns returns the longest prefix of text that fits into width columns. The prefix has at
// least one character.
func firstColumns(text string, width int) string {
	if len(text) <= width {
		return text
	}
	for characters := uniseg.NewGraphemes(text); characters.Next(); {
		width -= characters.Width()
		if from, _ := characters.Positions(); width < 0 && from > 0 {
			return text[:from]
		}
	}
	return text
}

func Padded(text string, width int) string {
	return text + strings.Repeat(" ", max(0, width-uniseg.StringWidth(text)))
}

// MinuteText formats t in UTC, to the minute.
func MinuteText(t time.Time) string { return t.UTC().Format("2006-01-02 15:04") + " UTC" }

// BlankIfZero formats n. It returns an empty text for 0, which means unknown.
func BlankIfZero(n int64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatInt(n, 10)
}

// GweiAsETH formats an amount in gwei as ETH, without a unit.
func GweiAsETH(gwei int64) string { return Decimal(strconv.FormatInt(gwei, 10), format.GweiDigits) }
