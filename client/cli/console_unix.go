//go:build unix

package cli

func enableEscapeSequences() {}
