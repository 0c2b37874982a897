package kit

import (
	"math/big"
	"strings"
	"time"
	"unicode"
)

func YesNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

// OneLine joins lines and replaces characters that could control a terminal. Use it for texts of
// servers.
func OneLine(text string) string {
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return ' '
	}, strings.Join(lines, "; "))
}

// Decimal places when wei are shown in other units.
const ethDigits, GweiDigits = 18, 9

func InETH(wei string) string { return Decimal(wei, ethDigits) }

// Decimal converts wei to a unit with this many decimal places, without trailing zeros. It returns
// an invalid number unchanged.
func Decimal(wei string, places int) string {
	n, ok := new(big.Int).SetString(wei, 10)
	if !ok {
		return wei
	}
	digits := new(big.Int).Abs(n).String()
	digits = strings.Repeat("0", max(0, places+1-len(digits))) + digits
	whole, rest := digits[:len(digits)-places], strings.TrimRight(digits[len(digits)-places:], "0")
	if rest != "" {
		whole += "." + rest
	}
	if n.Sign() < 0 {
		return "-" + whole
	}
	return whole
}

// TimeText returns an empty text for the zero time.
func TimeText(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

func Each[T, U any](list []T, of func(T) U) []U {
	result := make([]U, len(list))
	for i, one := range list {
		result[i] = of(one)
	}
	return result
}
