package kit

import (
	"math/big"
	"strings"
	"time"
	"unicode"

	"github.com/keysteward/keysteward/node/format"
)

func YesNo(yes bool) string {
	if yes {
		return "yes"
	}
	return "no"
}

// OneLine joins lines and replaces characters that could control a terminal. Use it for any text that comes from a server.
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

// Decimal formats an integer divided by 10^places, for example to show wei as ETH. It takes the integer as text, as servers
// send it, and returns invalid text unchanged.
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

func Each[T, U any](list []T, of func(T) U) []U {
	result := make([]U, len(list))
	for i, one := range list {
		result[i] = of(one)
	}
	return result
}
