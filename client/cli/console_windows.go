package cli

import "golang.org/x/sys/windows"

// enableEscapeSequences makes a console interpret the sequences for colors and progress, which it
// would otherwise print.
func enableEscapeSequences() {
	for _, stream := range []windows.Handle{windows.Stdout, windows.Stderr} {
		var mode uint32
		if windows.GetConsoleMode(stream, &mode) == nil {
			_ = windows.SetConsoleMode(stream, mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING)
		}
	}
}
