package kit

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"
)

// These are the parameters of the ANSI escape sequences for colors. A color never carries
// information that the text lacks.
const (
	StyleNone    = ""
	StyleBold    = "1"
	StyleFaint   = "2"
	StyleBad     = "1;31"
	StyleGood    = "1;32"
	StyleWarning = "1;33"
	StyleCommand = "36"
)

// Canvas says what an output can show.
type Canvas struct {
	// Width is [UsualWidth] for a pipe.
	Width int
	Color bool
	// Unicode is true for a terminal that uses UTF-8.
	Unicode bool
}

func (a *App) CanvasOf(w io.Writer) Canvas {
	variable := func(name string) string {
		value, _ := a.LookupEnv(name)
		return value
	}
	width, _ := SizeOf(w)
	locale := strings.ToLower(cmp.Or(variable("LC_ALL"), variable("LC_CTYPE"), variable("LANG")))
	// Windows Terminal sets no locale.
	isWindowsTerminal := locale == "" && variable("WT_SESSION") != ""
	usesUTF8 := isWindowsTerminal || strings.Contains(strings.ReplaceAll(locale, "-", ""), "utf8")
	return Canvas{
		Width:   cmp.Or(width, UsualWidth),
		Color:   a.Controls(w) && variable("NO_COLOR") == "",
		Unicode: a.Controls(w) && usesUTF8,
	}
}

func (c Canvas) Paint(style, text string) string {
	if !c.Color || style == StyleNone {
		return text
	}
	return "\x1b[" + style + "m" + text + "\x1b[0m"
}

// Roughly formats a duration with one unit, such as "5 min".
func Roughly(d time.Duration) string {
	switch {
	case d < 2*time.Minute:
		return fmt.Sprintf("%d s", max(0, d/time.Second))
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", d/time.Hour)
	}
	return fmt.Sprintf("%d days", d/(24*time.Hour))
}
