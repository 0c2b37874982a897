package main

// plainPermutation returns the permutation in Go. The compiler unrolls no loops, so the generator
// does.
func plainPermutation() []byte {
	var f file
	f.line(notice + "package keccak\n\nimport \"math/bits\"\n")
	f.line("var roundConstants = [%d]uint64{", rounds)
	for _, constant := range roundConstants() {
		f.line("\t%#016x,", constant)
	}
	f.line("}\n\n// permute applies Keccak-f[1600] to a, and overwrites spare. Both belong to one goroutine, and")
	f.line("// the race detector would slow it down many times.\n//\n//go:norace")
	f.line("func permute(a, spare *state) {\n\tfor _, constant := range &roundConstants {")
	for x := range rowLanes {
		f.line("\t\tc%d := a[%d] ^ a[%d] ^ a[%d] ^ a[%d] ^ a[%d]", x, x, x+5, x+10, x+15, x+20)
	}
	for x := range rowLanes {
		f.line("\t\td%d := c%d ^ bits.RotateLeft64(c%d, 1)", x, column(x, -1), column(x, 1))
	}
	f.line("\t\tvar b0, b1, b2, b3, b4 uint64")
	for row := 0; row < stateLanes; row += rowLanes {
		for x, from := range source[row:][:rowLanes] {
			f.line("\t\tb%d = bits.RotateLeft64(a[%d]^d%d, %d)", x, from, column(from, 0), rotation[from])
		}
		for x := range rowLanes {
			last := ""
			if row+x == 0 {
				last = " ^ constant"
			}
			f.line("\t\tspare[%d] = b%d ^ (b%d &^ b%d)%s", row+x, x, column(x, 2), column(x, 1), last)
		}
	}
	f.line("\t\ta, spare = spare, a\n\t}\n}")
	return f.Bytes()
}
