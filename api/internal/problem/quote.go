package problem

import (
	"fmt"
	"strconv"
	"strings"
)

// maxQuoted is the length in bytes of the longest value that an error message quotes. A longer
// value may be a token or key in the wrong place, and errors are copied into logs and tickets.
const maxQuoted = 48

// Quote quotes a value for an error message. For a long value it gives only the length.
func Quote(value string) string {
	if len(value) > maxQuoted {
		return fmt.Sprintf("a value of %d bytes", len(value))
	}
	return strconv.Quote(value)
}

// QuoteName prepares a field or parameter name from the request for an error message. It adds no
// quotation marks. For a long name it gives only the length.
func QuoteName(name string) string {
	if len(name) > maxQuoted {
		return fmt.Sprintf("a name of %d bytes", len(name))
	}
	return name
}

// Shorten limits the length of a name in an error.
func Shorten(name string) string {
	const limit = 64
	if len(name) <= limit {
		return name
	}
	return strings.ToValidUTF8(name[:limit], "") + "…"
}
