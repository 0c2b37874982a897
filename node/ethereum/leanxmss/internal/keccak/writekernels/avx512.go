package main

// avx512 keeps each lane in the register with its number, and the parities of the columns in the
// next five. It needs only AVX-512F.
var avx512 = instructionSet{
	name: "AVX512", width: 8, prefix: "Z", registers: 32, registerBytes: 64,
	move: "VMOVDQU64", or: "VPORQ", xor: "VPXORQ",
	permute: permuteAVX512, shared: sharedAVX512,
}

const (
	// These are truth tables of VPTERNLOGQ. With the operands c, b, a, it sets a to a^b^c, or to
	// a^(^b&c).
	xorOfThree = "$0x96"
	chi        = "$0xd2"

	firstSpare, secondSpare = "Z30", "Z31"
)

func permuteAVX512(a *assembler, in input, out []lane) {
	for i, l := range in {
		if v := a.register(i); l == (lane{}) {
			a.op(a.xor, v, v, v)
		} else {
			a.op(a.move, l.at(0), v)
		}
	}
	constants := roundConstants()
	isLastLeft := a.prepareRounds(a.table("roundConstants", 0, constants[:]), 8, out)
	a.call("roundsAVX512")
	if isLastLeft {
		a.call("lastRowAVX512")
	}
	for i, l := range out {
		a.op(a.move, a.register(i), l.at(0))
	}
}

func sharedAVX512(a *assembler) {
	a.subroutine("roundsAVX512", func() { a.eachRound(8, func() { roundAVX512(a) }) })
	a.subroutine("lastRowAVX512", func() {
		// The first row comes from the diagonal, which meets that row only in lane 0.
		thetaAVX512(a, func(i int) bool { return i == source[column(i, 0)] })
		for x := 1; x < rowLanes; x++ {
			a.op("VPROLQ", immediate(rotation[source[x]]), a.register(source[x]), a.register(x))
		}
		chiAVX512(a, 0)
		iotaAVX512(a)
	})
}

func roundAVX512(a *assembler) {
	thetaAVX512(a, func(int) bool { return true })
	// Pi moves all lanes but lane 0 in one cycle. Going backward, each rotation writes the register
	// that the one before has read.
	a.op(a.move, a.register(1), firstSpare)
	i := 1
	for ; source[i] != 1; i = source[i] {
		a.op("VPROLQ", immediate(rotation[source[i]]), a.register(source[i]), a.register(i))
	}
	a.op("VPROLQ", immediate(rotation[1]), firstSpare, a.register(i))
	for first := 0; first < stateLanes; first += rowLanes {
		chiAVX512(a, first)
	}
	iotaAVX512(a)
}

func iotaAVX512(a *assembler) {
	a.op("VPXORQ.BCST", lane{base: roundConstant}.at(0), a.register(0), a.register(0))
}

func thetaAVX512(a *assembler, isNeeded func(i int) bool) {
	parity := func(x int) string { return a.register(stateLanes + x) }
	for x := range rowLanes {
		a.op(a.move, a.register(x), parity(x))
		a.op("VPTERNLOGQ", xorOfThree, a.register(x+5), a.register(x+10), parity(x))
		a.op("VPTERNLOGQ", xorOfThree, a.register(x+15), a.register(x+20), parity(x))
	}
	for x := range rowLanes {
		a.op("VPROLQ", "$1", parity(column(x, 1)), firstSpare)
		for i := x; i < stateLanes; i += rowLanes {
			if isNeeded(i) {
				a.op("VPTERNLOGQ", xorOfThree, firstSpare, parity(column(x, -1)), a.register(i))
			}
		}
	}
}

// chiAVX512 works in place on the row that begins with the lane first. The row's last two lanes
// need the old values of its first two.
func chiAVX512(a *assembler, first int) {
	old := []string{firstSpare, secondSpare, a.register(first + 2), a.register(first + 3), a.register(first + 4)}
	a.op(a.move, a.register(first), old[0])
	a.op(a.move, a.register(first+1), old[1])
	for x := range rowLanes {
		a.op("VPTERNLOGQ", chi, old[column(x, 2)], old[column(x, 1)], a.register(first+x))
	}
}
