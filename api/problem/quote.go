package problem

import (
	"fmt"
	"strconv"
	"strings"
)

// maxQuoted is the length in bytes up to which errors repeat a value. A longer value may be a token or key in the wrong
// place, and errors are copied into logs and tickets.
const maxQuoted = 48

// Quote quotes a value for an error message. For a long value it gives only the length.
func Quote(value string) string {
	if len(value) > maxQuoted {
		return fmt.Sprintf("a value of %d bytes", len(value))
	}
	return strconv.Quote(value)
}

// QuoteName returns an unknown name for an error message, without quotation marks. For a long name it gives only the length.
func QuoteName(name string) string {
	if len(name) > maxQuoted {
		return fmt.Sprintf("a name of %d bytes", len(name))
	}
	return name
}

// Shorten limits the length of a name in an error.
func Shorten(name string) string {
	const most = 64
	if len(name) <= most {
		return name
	}
	return strings.ToValidUTF8(name[:most], "") + "…"
}
